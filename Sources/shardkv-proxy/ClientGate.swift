import KVBasics
import KVDaemon
import KVEventLoop
import KVLinks
import KVPorts
import KVProxy
import KVProxyOptions
import Synchronization

/// The number of clients of all workers together.
final class ClientCount: Sendable {
  private let count = Atomic<Int>(0)

  /// Returns the new sum.
  func add(_ more: Int) -> Int {
    count.wrappingAdd(more, ordering: .relaxed).newValue
  }
}

/// Enforces `max-connections` for all workers together, before anything is read from a new
/// connection.
struct ClientGate {
  var settings: ProcessSettings
  private let clients: ClientCount
  private let refusal: (Moment) -> [UInt8]
  /// This worker's part of the common count.
  private var counted = 0
  /// The loop's count of admitted connections at the last check.
  private var admitted = 0
  private var crowdLine = RareLine()

  init(_ settings: ProcessSettings, _ clients: ClientCount, refusal: @escaping (Moment) -> [UInt8])
  {
    self.settings = settings
    self.clients = clients
    self.refusal = refusal
  }

  /// Removes the connections above the limit from these inputs, and closes them.
  mutating func admit(_ links: inout [LinkInput], _ loop: Loop, _ log: EventLog) {
    let now = loop.acceptedCount
    if now != counted {
      _ = clients.add(now - counted)
      counted = now
    }
    // The count can be the same although a client came: another one may have left, or the client
    // was counted before, during its TLS handshake.
    guard loop.admittedCount != admitted else { return }
    admitted = loop.admittedCount
    var tooMany = clients.add(0) - settings.connectionsMax
    guard tooMany > 0 else { return }
    links.removeAll { link in
      guard case .accepted(let id, from: let address) = link, tooMany > 0 else { return false }
      tooMany -= 1
      loop.perform([.send(id, refusal(Loop.now())), .close(id)])
      if let more = crowdLine.admit(at: loop.wokeAt) {
        log.write(
          .warning,
          "refused \(address): all \(settings.connectionsMax) connections allowed by "
            + "max-connections are in use\(more)")
      }
      return true
    }
  }

  /// Call this when the worker accepts no more clients: its remaining ones no longer count against
  /// the limit.
  mutating func leave() {
    _ = clients.add(-counted)
    counted = 0
  }
}
