import KVAdmin
import KVBalancing
import KVBasics
import KVHTTP
import KVLinks
import KVPorts
import KVProxy

@testable import KVProxyAdmin

/// An admin port in simulated time, with two workers that are played by the test.
struct Port {
  var admin: ProxyAdmin
  var now = Moment(monotonic: 1_000_000_000, wall: 784_111_777_000)
  /// What each worker knows of the backends.
  var pools: [String: BackendPool] = [
    "web": pool("10.0.0.1:80", "10.0.0.2:80"), "api": pool("10.0.0.2:80", "[::1]:80"),
  ]
  var counts = BackendCounts()
  /// Workers that hang give no report.
  var hangs = false
  private(set) var orders: [ProxyAdmin.Order] = []
  private(set) var events: [LogEvent] = []
  private(set) var closed: Set<ConnectionID> = []
  private var output: [ConnectionID: [UInt8]] = [:]
  private var connections: UInt64 = 0

  static func pool(_ addresses: String...) -> BackendPool {
    var pool = BackendPool()
    pool.update(addresses.map { Backend($0, weight: 2) })
    return pool
  }

  init(_ change: (inout ProxyAdminSettings) -> Void = { _ in }) {
    var settings = ProxyAdminSettings()
    change(&settings)
    admin = ProxyAdmin(
      settings,
      ProxyFacts(
        mode: "http", startedAt: now.wall - 90_500, settings: Array(#"{"settings":[]}"#.utf8)))
  }

  /// What one of both workers says.
  var report: WorkerReport {
    var report = WorkerReport()
    (report.clients, report.requests) = (3, 1)
    report.refusals = [503: 2]
    for (name, pool) in pools.sorted(by: { $0.key > $1.key }) {
      report.backends += pool.peers.map { peer in
        var backend = BackendReport(
          pool: name, peer: peer, isBackup: false,
          isAvailable: pool.isAvailable(peer.address, now: now.monotonic))
        backend.counts = counts
        return backend
      }
    }
    return report
  }

  mutating func turn(_ inputs: [LinkInput] = []) {
    admin.beginTurn(now)
    for input in inputs { admin.handle(input) }
    while let order = admin.next() {
      orders.append(order)
      switch order {
      case .report: if !hangs { admin.informed([report, report]) }
      case .change(.enabled(let address, let isEnabled)):
        for name in pools.keys.sorted() { pools[name]?.setEnabled(address, isEnabled) }
      case .change(.weight(let address, let weight)):
        for (name, pool) in pools.sorted(by: { $0.key < $1.key }) {
          pools[name]?.update(
            pool.peers.map {
              Backend($0.address, weight: $0.address == address ? weight : UInt16($0.weight))
            })
        }
      case .change: break
      }
    }
    var links: [LinkEffect] = []
    admin.flush(into: &links, &events)
    for link in links {
      switch link {
      case .send(let connection, let bytes): output[connection, default: []] += bytes
      case .close(let connection), .abort(let connection): closed.insert(connection)
      case .connect, .finish, .pause, .resume: break
      }
    }
  }

  mutating func pass(milliseconds: UInt64) {
    now.monotonic += milliseconds * nanosecondsPerMillisecond
    now.wall += milliseconds
    turn()
  }

  /// Sends one request on a connection of its own.
  mutating func send(
    _ line: String, _ fields: [String] = [], body: String = "", from: String = "127.0.0.1:5000"
  ) -> ConnectionID {
    connections += 1
    let connection = ConnectionID(.http, connections)
    let host = fields.contains { $0.hasPrefix("Host:") } ? [] : ["Host: 127.0.0.1:9900"]
    let length = body.isEmpty ? [] : ["Content-Length: \(body.utf8.count)"]
    let head = ["\(line) HTTP/1.1"] + host + fields + length
    let request = head.joined(separator: "\r\n") + "\r\n\r\n" + body
    turn([.accepted(connection, from: from), .received(connection, Array(request.utf8))])
    return connection
  }

  /// The response that came on a connection; status 999: there was none.
  mutating func response(on connection: ConnectionID, isForHEAD: Bool = false) -> Answer {
    var parser = HTTPResponseParser()
    parser.isForHEAD = isForHEAD
    parser.append(output.removeValue(forKey: connection) ?? [])
    var answer = Answer()
    while let part = try? parser.next() {
      switch part {
      case .head(let head): answer.head = head
      case .body(let bytes): answer.body += bytes
      case .end: return answer
      }
    }
    return answer
  }

  mutating func ask(
    _ line: String, _ fields: String..., body: String = "", from: String = "127.0.0.1:5000"
  ) -> Answer {
    let connection = send(line, fields, body: body, from: from)
    return response(on: connection, isForHEAD: line.hasPrefix("HEAD"))
  }
}

struct Answer {
  var head = HTTPResponseHead(status: 999)
  var body: [UInt8] = []

  var status: Int { head.status }
  var text: String { String(decoding: body, as: UTF8.self) }
  subscript(name: String) -> String? { head.fields[name] }
}
