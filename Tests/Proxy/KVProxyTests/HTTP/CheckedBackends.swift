import KVBalancing
import KVHTTPProxy
import KVLinks
import KVPorts
import KVProxy

/// Backends in virtual time that are checked, and what the checks say of them.
struct CheckedBackends {
  enum Behaviour {
    /// Sends that at once, then closes if asked to.
    case answers(String, thenCloses: Bool = true)
    case refuses
    /// Accepts the connection and says nothing.
    case isSilent
    /// Does not even accept it.
    case isGone

    static func status(_ status: Int) -> Behaviour {
      .answers("HTTP/1.1 \(status) \r\nContent-Length: 2\r\n\r\nok")
    }
  }

  struct Request: Equatable {
    var time: UInt64
    var address: BackendAddress
    var path: String
  }

  static let second: UInt64 = 1_000_000_000
  private(set) var now = 100 * second
  var checks = HealthChecks<PageQuestion>()
  /// By address; those that are not named answer 200.
  var behaviours: [BackendAddress: Behaviour] = [:]
  private(set) var requests: [Request] = []
  private(set) var orders: [BackendOrder] = []
  private(set) var events: [LogEvent] = []
  private(set) var open: [ConnectionID: BackendAddress] = [:]

  mutating func update(_ pools: [PoolSettings]) {
    checks.update(pools, now: now)
    execute()
  }

  mutating func handle(_ order: BackendOrder) {
    checks.handle(order, now: now)
    execute()
  }

  /// Lets time pass, in nanoseconds.
  mutating func run(_ time: UInt64) {
    let end = now + time
    while checks.deadline <= end {
      now = max(now, checks.deadline)
      checks.turn(now: now)
      execute()
    }
    now = end
  }

  mutating func takeNews() -> (orders: [BackendOrder], events: [String]) {
    defer { (orders, events) = ([], []) }
    return (orders, events.map { "\($0.level): \($0.message)" })
  }

  private mutating func execute() {
    while true {
      var effects = WorkerEffects()
      checks.flush(into: &effects)
      orders += effects.orders
      events += effects.events
      if effects.links.isEmpty { return }
      for link in effects.links { execute(link) }
    }
  }

  private mutating func execute(_ link: LinkEffect) {
    switch link {
    case .connect(let connection, let address): open[connection] = BackendAddress(address)
    case .send(let connection, let bytes):
      guard let address = open[connection] else { return }
      let path = String(decoding: bytes, as: UTF8.self).split(separator: " ")[1]
      requests.append(Request(time: now, address: address, path: String(path)))
      answer(connection, behaviours[address] ?? .status(200))
    case .close(let connection), .abort(let connection): open[connection] = nil
    case .finish, .pause, .resume: break
    }
  }

  private mutating func answer(_ connection: ConnectionID, _ behaviour: Behaviour) {
    switch behaviour {
    case .isGone: return
    case .refuses: close(connection, "cannot connect: Connection refused")
    case .isSilent: checks.handle(.connected(connection))
    case .answers(let text, let closes):
      checks.handle(.connected(connection))
      var rest = Array(text.utf8)[...]
      while !rest.isEmpty {
        let piece = rest.prefix(1 + text.utf8.count / 50)
        checks.handle(.received(connection, Array(piece)))
        rest = rest.dropFirst(piece.count)
      }
      if closes { close(connection, "closed by the other side") }
    }
  }

  private mutating func close(_ connection: ConnectionID, _ reason: String) {
    open[connection] = nil
    checks.handle(.closed(connection, reason: reason))
  }
}
