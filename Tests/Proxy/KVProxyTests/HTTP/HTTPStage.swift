import KVBalancing
import KVLinks
import KVProxy

@testable import KVHTTPProxy

typealias HTTPStage = ProxyStage<HTTPProxy>

/// For workers that one thread runs in turn.
final class PlainOccupancy: SharedOccupancy, @unchecked Sendable {
  private var value = Occupancy()

  func access<Result: Sendable>(_ body: (inout Occupancy) -> Result) -> Result { body(&value) }
}

extension HTTPStage {
  static let get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
  static let ok = "HTTP/1.1 200 OK\r\nDate: x\r\nContent-Length: 2\r\n\r\nok"

  init(
    _ backends: String..., worker: Int = 0, sharing occupancy: PlainOccupancy = PlainOccupancy(),
    change: (inout HTTPProxySettings) -> Void = { _ in }
  ) {
    var settings = HTTPProxySettings(pools: [
      PoolSettings(name: "web", backends: backends.map { Backend($0) })
    ])
    settings.forwarding.sendsVia = false
    settings.recordsRequests = true
    change(&settings)
    self.init(HTTPProxy(settings, worker: worker, sharing: occupancy, seed: 0))
  }

  mutating func send(_ text: String, on id: ConnectionID, pieces: Int = .max) {
    send(Array(text.utf8), on: id, pieces: pieces)
  }

  /// A new client with one request.
  mutating func ask(_ text: String) -> ConnectionID {
    let id = connect()
    send(text, on: id)
    return id
  }

  /// The backend takes the connection that was opened last, and gives what it got on it.
  mutating func accept() -> (id: ConnectionID, request: String) {
    let id = letIn()
    return (id, text(on: id))
  }

  /// What was sent on a connection since the last call.
  mutating func text(on id: ConnectionID) -> String { String(decoding: take(id), as: UTF8.self) }

  func hasEnded(_ id: ConnectionID) -> Bool { closed.contains(id) || finished.contains(id) }
}
