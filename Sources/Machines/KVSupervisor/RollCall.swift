import KVBasics
import KVLinks
import KVMachines
import KVServices
import KVShardMap
import KVWire

/// Listens at the port of a stopped machine for the members that greet it.
///
/// Machines may have joined while this one was down, so its folder does not name them, and they may
/// have newer data and whole groups. They do know this machine: see ``GreetingRound``. Nobody gets
/// an answer, so listening changes nothing in the cluster.
package struct RollCall: Sendable {
  private struct Caller: Sendable {
    let host: String
    var identity = CallerIdentity()
    var decoder = FrameDecoder(limits: .greeting)
    var isWelcome = false
  }

  /// How long to listen, in nanoseconds. Each member calls twice in that time.
  package static let duration = 5 * second / 2
  /// The first byte of a TLS handshake (RFC 8446, section 5.1).
  private static let handshakeRecord: UInt8 = 22

  private let cluster: ClusterID
  private let settings: NodeSettings
  private var callers: [ConnectionID: Caller] = [:]
  /// The members that have called, by their addresses.
  package private(set) var members: [String: Introduction] = [:]
  /// Why a supervisor that has called may be missing from the ``members``; `nil`: none is.
  package private(set) var problem: String?

  /// - Parameter settings: those of the machine's nodes, for their logins.
  package init(cluster: ClusterID, _ settings: NodeSettings) {
    (self.cluster, self.settings) = (cluster, settings)
  }

  package mutating func take(_ input: LinkInput, now: Moment) -> [LinkEffect] {
    switch input {
    case .accepted(let connection, let from): callers[connection] = Caller(host: from.hostPart)
    case .certified(let connection, let name): callers[connection]?.identity.certifiedName = name
    case .received(let connection, let bytes): return take(bytes, on: connection, now: now)
    case .closed(let connection, _, _): callers[connection] = nil
    default: break
    }
    return []
  }

  private mutating func take(_ bytes: [UInt8], on connection: ConnectionID, now: Moment)
    -> [LinkEffect]
  {
    guard var caller = callers.removeValue(forKey: connection) else { return [] }
    caller.decoder.append(bytes)
    var effects: [LinkEffect] = []
    switch Result(catching: { try caller.decoder.next() }) {
    case .success(nil) where caller.decoder.bufferedBytes <= SupervisorPort.requestBytesMax: break
    case .success(.hello(let hello)) where hello.cluster == .ofSupervisors:
      caller.identity.take(hello, settings, now: now.wall)
      guard caller.identity.login(under: settings)?.right == .administer else {
        problem = "\(caller.host) has another node password"
        return [.close(connection)]
      }
      (caller.isWelcome, caller.decoder.limits) = (true, .conversation)
      let welcome = Welcome(
        version: 1, cluster: .ofSupervisors, group: .none, identity: GroupIdentity(rawValue: 1),
        replica: ReplicaID(rawValue: 1), level: settings.level)
      effects = [.send(connection, FrameCodec.encode(.welcome(welcome)))]
    case .success(.request(let request)) where caller.isWelcome:
      note(request.body)
      return [.close(connection)]
    case .failure where bytes.first == Self.handshakeRecord:
      problem = "\(caller.host) uses TLS"
      return [.close(connection)]
    default: return [.close(connection)]
    }
    callers[connection] = caller
    return effects
  }

  private mutating func note(_ request: Request.Body) {
    guard case .machines(let document) = request, let other = try? Introduction(encoded: document),
      other.cluster?.id == cluster, Endpoint(other.machine.address) != nil,
      members.count < Machine.countMax
    else { return }
    members[other.machine.address] = other
  }
}
