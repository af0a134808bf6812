import KVAccess
import KVBasics
import KVLinks
import KVMachines
import KVWire

extension ClusterID {
  /// Supervisors name this in their hellos and welcomes, because they may have no cluster yet. No
  /// node accepts it.
  static let ofSupervisors = ClusterID(rawValue: .max)
}

/// The connections on which a supervisor greets others. Times are monotonic nanoseconds.
struct Greetings: Sendable {
  private struct Link: Sendable {
    let address: String
    var decoder = FrameDecoder(limits: .greeting)
    var isOpen = false
    /// When the open greeting was ordered; `nil`: there is none.
    var askedAt: UInt64?
    var usedAt: UInt64
  }

  private static let timeout = 3 * second
  private static let idleTime = 10 * second

  private let portKind: PortKind
  private(set) var credentials: Credentials?
  private var links: [ConnectionID: Link] = [:]
  private var lastNumber: UInt64 = 0
  /// The owner takes these.
  var effects: [LinkEffect] = []
  var results: [SupervisorInput] = []

  init(portKind: PortKind) { self.portKind = portKind }

  /// Closes the connections of an earlier login, so that the next answers are about the new one.
  mutating func logIn(with new: Credentials?) {
    guard new != credentials else { return }
    effects += links.keys.sorted().map { .close($0) }
    (credentials, links) = (new, [:])
  }

  mutating func greet(_ address: String, as own: Introduction, now: UInt64) {
    if let (connection, link) = links.first(where: { $0.value.address == address }) {
      guard link.askedAt == nil else { return }
      links[connection]?.askedAt = now
      links[connection]?.usedAt = now
      return send(own, on: connection)
    }
    lastNumber += 1
    let connection = ConnectionID(portKind, lastNumber)
    links[connection] = Link(address: address, askedAt: now, usedAt: now)
    let hello = Hello(
      versions: 1...1, cluster: .ofSupervisors, replica: nil, credentials: credentials)
    effects += [.connect(connection, address), .send(connection, FrameCodec.encode(.hello(hello)))]
  }

  private mutating func send(_ own: Introduction, on connection: ConnectionID) {
    let request = Request(id: 1, body: .machines(own.encoded()))
    effects.append(.send(connection, FrameCodec.encode(.request(request))))
  }

  mutating func take(_ input: LinkInput, as own: Introduction) {
    switch input {
    case .received(let connection, let bytes):
      links[connection]?.decoder.append(bytes)
      do {
        while let message = try links[connection]?.decoder.next() {
          try take(message, on: connection, as: own)
        }
      } catch {
        fail(connection, "its answer cannot be read: \(error)")
      }
    case .finished(let connection): fail(connection, "it has closed the connection")
    case .closed(let connection, let reason, _): fail(connection, reason, isClosed: true)
    default: break
    }
  }

  private mutating func take(
    _ message: WireMessage, on connection: ConnectionID, as own: Introduction
  )
    throws(DocumentError)
  {
    guard let link = links[connection] else { return }
    switch message {
    case .welcome(let welcome) where !link.isOpen && welcome.cluster == .ofSupervisors:
      links[connection]?.isOpen = true
      links[connection]?.decoder.limits = .conversation
      send(own, on: connection)
    case .reply(let reply) where link.isOpen:
      guard case .machines(let document) = reply.body else { fallthrough }
      results.append(.answered(address: link.address, try Introduction(encoded: document)))
      links[connection]?.askedAt = nil
    case .welcome, .reply: fail(connection, "it is not a supervisor")
    case .goodbye(let reason) where reason.code?.isDenial == true:
      fail(connection, reason.text, isDenied: true)
    case .goodbye(let reason) where reason.code == .otherCluster:
      fail(connection, "this is the port of a replica, not that of 'shardkv-server start'")
    case .goodbye(let reason): fail(connection, reason.text)
    default: fail(connection, "it has sent an unexpected message")
    }
  }

  mutating func expire(now: UInt64) {
    for (connection, link) in links.sorted(by: { $0.key < $1.key }) {
      if now >= link.askedAt.map({ $0 + Self.timeout }) ?? link.usedAt + Self.idleTime {
        fail(connection, "no answer")
      }
    }
  }

  private mutating func fail(
    _ connection: ConnectionID, _ reason: String, isClosed: Bool = false, isDenied: Bool = false
  ) {
    guard let link = links.removeValue(forKey: connection) else { return }
    if !isClosed { effects.append(.close(connection)) }
    guard link.askedAt != nil else { return }
    results.append(.unreachable(address: link.address, reason: reason, isDenied: isDenied))
  }
}
