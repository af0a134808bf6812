import KVAccess
import KVBasics
import KVLinks
import KVMachines
import KVPorts
import KVServices
import KVShardMap
import KVWire

/// The port of a supervisor. It answers the greetings of other supervisors, and sends clerks on to
/// the controllers, so its address is an endpoint that stays valid wherever those move. Logins are
/// those of a node. Times are monotonic nanoseconds.
struct SupervisorPort: Sendable {
  private struct Caller: Sendable {
    let from: String
    var identity = CallerIdentity()
    var decoder = FrameDecoder(limits: .greeting)
    /// `nil` before its hello.
    var isSupervisor: Bool?
    /// The node password that it would send after a restart.
    var nextPassword: [UInt8]?
    var closeAt: UInt64
  }

  private static let helloTime = 5 * second
  private static let idleTime = 60 * second
  /// Far more than a greeting or a request for the controllers has.
  static let requestBytesMax = 256 << 10

  var settings: NodeSettings
  private var callers: [ConnectionID: Caller] = [:]
  private var hints = 0
  /// The address of the last other member that has greeted this machine.
  private var lastMember: String?
  private var refusals = RareLine()
  /// The owner takes these.
  var effects: [LinkEffect] = []
  var results: [SupervisorInput] = []
  var events: [LogEvent] = []

  init(_ settings: NodeSettings) { self.settings = settings }

  mutating func take(_ input: LinkInput, _ supervisor: MachineSupervisor, now: Moment) {
    switch input {
    case .accepted(let connection, let from):
      callers[connection] = Caller(from: from, closeAt: now.monotonic + Self.helloTime)
    case .certified(let connection, let name): callers[connection]?.identity.certifiedName = name
    case .received(let connection, let bytes):
      callers[connection]?.decoder.append(bytes)
      do {
        while let message = try callers[connection]?.decoder.next() {
          take(message, on: connection, supervisor, now: now)
        }
      } catch {
        close(connection, Reason(error.description))
      }
      if callers[connection]?.decoder.bufferedBytes ?? 0 > Self.requestBytesMax {
        close(connection, "the request is too long for a supervisor")
      }
    case .finished(let connection), .congested(let connection, true): close(connection, nil)
    case .closed(let connection, _, _): callers[connection] = nil
    default: break
    }
  }

  private mutating func take(
    _ message: WireMessage, on connection: ConnectionID, _ supervisor: MachineSupervisor,
    now: Moment
  ) {
    switch (callers[connection]?.isSupervisor, message) {
    case (nil, .hello(let hello)): greet(hello, on: connection, supervisor, now: now)
    case (let isSupervisor?, .request(let request)):
      // The settings may have changed since its hello.
      guard mayCall(connection, isSupervisor: isSupervisor) else { return refuse(connection, now) }
      callers[connection]?.closeAt = now.monotonic + Self.idleTime
      let body =
        isSupervisor
        ? answer(request.body, on: connection, supervisor) : hint(for: request.body, supervisor)
      effects.append(
        .send(connection, FrameCodec.encode(.reply(Reply(id: request.id, body: body)))))
    default: close(connection, "this message is not allowed here")
    }
  }

  private func mayCall(_ connection: ConnectionID, isSupervisor: Bool) -> Bool {
    guard let login = callers[connection]?.identity.login(under: settings) else { return false }
    return !isSupervisor || login.right == .administer
  }

  private mutating func greet(
    _ hello: Hello, on connection: ConnectionID, _ supervisor: MachineSupervisor, now: Moment
  ) {
    let isSupervisor = hello.cluster == .ofSupervisors
    callers[connection]?.identity.take(hello, settings, now: now.wall)
    guard mayCall(connection, isSupervisor: isSupervisor) else {
      return refuse(connection, now, hasPassword: hello.credentials != nil)
    }
    guard hello.replica == nil, hello.target.isEmpty else {
      return close(connection, "this is the port of a supervisor, not that of a replica")
    }
    if !isSupervisor, let obstacle = supervisor.obstacle {
      return close(connection, Reason(obstacle))
    }
    let cluster = isSupervisor ? .ofSupervisors : supervisor.cluster?.id ?? .ofSupervisors
    callers[connection]?.isSupervisor = isSupervisor
    callers[connection]?.nextPassword = hello.credentials?.nextPassword
    callers[connection]?.decoder.limits = .conversation
    callers[connection]?.closeAt = now.monotonic + Self.idleTime
    let id = supervisor.introduction.machine.id.rawValue
    let welcome = Welcome(
      version: 1, cluster: cluster, group: .none, identity: GroupIdentity(rawValue: id),
      replica: ReplicaID(rawValue: id), level: settings.level)
    effects.append(.send(connection, FrameCodec.encode(.welcome(welcome))))
  }

  private mutating func answer(
    _ request: Request.Body, on connection: ConnectionID, _ supervisor: MachineSupervisor
  ) -> Reply.Body {
    guard case .machines(let document) = request, let other = try? Introduction(encoded: document)
    else { return .refused(.invalid("this is not a greeting")) }
    results.append(.greeted(by: other))
    var own = supervisor.introduction
    if other.cluster?.id == own.cluster?.id, other.machine.id != own.machine.id {
      lastMember = other.machine.address
    }
    // A socket for all addresses names IPv4 callers in the form of IPv6.
    let host = callers[connection]?.from.hostPart ?? ""
    own.callerHost =
      host.hasPrefix("[::ffff:") && host.contains(".") ? String(host.dropFirst(8).dropLast()) : host
    if let next = callers[connection]?.nextPassword, settings.access.requiresLogin {
      own.refusesPassword = !settings.access.accepts(nodePassword: next)
    }
    return .machines(own.encoded())
  }

  private mutating func hint(for request: Request.Body, _ supervisor: MachineSupervisor)
    -> Reply.Body
  {
    // That one answers even if all other machines are lost.
    if case .status = request, let own = supervisor.runningReplica {
      return .refused(.wrongLeader(hint: own))
    }
    // A replica that is about to start must not be overlooked in a recovery.
    if case .status = request, !supervisor.introduction.hasControllers,
      let next = supervisor.storedReplica ?? lastMember
    {
      return .refused(.wrongLeader(hint: next))
    }
    let controllers = supervisor.cluster?.controllers ?? []
    hints += 1
    return .refused(
      .wrongLeader(hint: controllers.isEmpty ? nil : controllers[hints % controllers.count]))
  }

  private mutating func refuse(_ connection: ConnectionID, _ now: Moment, hasPassword: Bool = true)
  {
    let reason =
      hasPassword
      ? Reason("wrong user or password", .loginWrong)
      : Reason("this machine asks for a log-in, and got none", .loginRequired)
    if let from = callers[connection]?.from, let omitted = refusals.admit(at: now.monotonic) {
      events.append(LogEvent(.warning, "refused \(from): \(reason)\(omitted)", audit: .refusal))
    }
    close(connection, reason)
  }

  mutating func expire(now: UInt64) {
    let expired = callers.filter { now >= $0.value.closeAt }
    for connection in expired.keys.sorted() {
      close(connection, nil)
    }
  }

  private mutating func close(_ connection: ConnectionID, _ reason: Reason?) {
    guard callers.removeValue(forKey: connection) != nil else { return }
    if let reason { effects.append(.send(connection, FrameCodec.encode(.goodbye(reason: reason)))) }
    effects.append(.close(connection))
  }
}
