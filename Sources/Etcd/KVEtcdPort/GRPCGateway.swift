import KVAccess
import KVAdmin
import KVEtcdMessages
import KVGRPC
import KVHTTP2
import KVPorts

/// etcd's services in gRPC: each call of the port is one of the ``EtcdFront``.
struct GRPCGateway: Sendable {
  private enum Purpose: Sendable {
    case call(CallID)
    case authenticate(from: String)
    case health(isWatch: Bool)
  }

  private static let methods: [[UInt8]: EtcdMethod] = Dictionary(
    uniqueKeysWithValues: EtcdMethod.allCases.compactMap { method in
      method.grpcName.map { (Array("/\($0)".utf8), method) }
    })

  /// The health check of gRPC itself, for load balancers. Like `/livez` it needs no login.
  private static let healthCalls: [[UInt8]: Purpose] = [
    Array("/grpc.health.v1.Health/Check".utf8): .health(isWatch: false),
    Array("/grpc.health.v1.Health/Watch".utf8): .health(isWatch: true),
  ]
  /// The field `status` with the values SERVING, NOT_SERVING and SERVICE_UNKNOWN.
  private static let health: (serving: [UInt8], stopping: [UInt8], unknown: [UInt8]) = (
    [8, 1], [8, 2], [8, 3]
  )
  /// As in etcd, only the whole node has a state.
  private static let unknownService: GRPCStatus = GRPCStatus(code: 5, "unknown service")
  /// Go's client gives a watch up at etcd's own text, which etcd only sends to clients that ask for
  /// it with `hasleader`. At this one it continues, perhaps at another node.
  private static let watchAgain: EtcdError = EtcdError(
    .unavailable, "shardkv: this node reaches no leader: watch again")

  var port: GRPCPort
  var plain = PlainStreams()
  private(set) var pacing = EventPacing()
  private var purposes: [GRPCCallID: Purpose] = [:]
  private var calls: [CallID: (call: GRPCCallID, outlivesLeader: Bool)] = [:]

  init(_ port: GRPCPort) { self.port = port }

  /// Passes the requests of this turn on.
  /// - Parameter http: has the time, and logs wrong passwords.
  mutating func receive(_ etcd: inout EtcdCalls, _ http: inout HTTPPort<some HTTPResource>) {
    while let event = port.next(now: http.now.monotonic) {
      switch event {
      case .began(let call, let request, let client):
        do {
          try begin(call, request, of: client, &etcd, now: http.now.wall)
        } catch {
          refuse(call, error, from: client.from, &http)
        }
      case .message(let call, let message):
        switch purposes[call] {
        case .call(let id): etcd.front.receive(message, for: id)
        case .authenticate(let from): authenticate(message, for: call, from: from, etcd, &http)
        case .health(let isWatch):
          checkHealth(message, for: call, isWatch: isWatch, isDraining: etcd.isDraining)
        case nil: break
        }
      case .requestsEnded(let call):
        if case .call(let id) = purposes[call] { etcd.front.endRequests(of: id) }
      case .plain, .content: plain.take(event, &port, now: http.now.monotonic)
      case .drained(let call):
        plain.take(event, &port, now: http.now.monotonic)
        if case .call(let id) = purposes[call] { etcd.front.setCongested(id, false) }
      case .canceled(let call):
        plain.take(event, &port, now: http.now.monotonic)
        guard case .call(let id) = purposes.removeValue(forKey: call) else { continue }
        etcd.cancel(id)
        calls[id] = nil
      }
    }
  }

  private mutating func checkHealth(
    _ message: [UInt8], for call: GRPCCallID, isWatch: Bool, isDraining: Bool
  ) {
    do {
      let isKnown = try HealthCheckRequest(protobuf: message).service.isEmpty
      tellHealth(to: call, isKnown: isKnown, isWatch: isWatch, isDraining: isDraining)
    } catch {
      purposes[call] = nil
      port.finish(call, error.grpcStatus)
    }
  }

  private mutating func tellHealth(
    to call: GRPCCallID, isKnown: Bool, isWatch: Bool, isDraining: Bool
  ) {
    let state: [UInt8] = isDraining ? Self.health.stopping : Self.health.serving
    if isKnown || isWatch { _ = port.send(isKnown ? state : Self.health.unknown, to: call) }
    if isWatch, !isDraining { return port.keepOpen(call) }
    port.finish(call, isWatch ? EtcdError.stopped.grpcStatus : isKnown ? .ok : Self.unknownService)
    purposes[call] = nil
  }

  /// Sends clients to other nodes.
  mutating func drain(now: UInt64) {
    port.drain(now: now)
    for case (let call, .health(isWatch: true)) in purposes.sorted(by: { $0.key < $1.key }) {
      tellHealth(to: call, isKnown: true, isWatch: true, isDraining: true)
    }
  }

  private mutating func begin(
    _ call: GRPCCallID, _ request: HTTP2Request, of client: ClientState, _ etcd: inout EtcdCalls,
    now: UInt64
  ) throws(EtcdError) {
    let method: EtcdMethod? = Self.methods[request.path]
    if method == .authenticate || method == nil && Self.healthCalls[request.path] != nil {
      purposes[call] = Self.healthCalls[request.path] ?? .authenticate(from: client.from)
      return
    }
    let token = request["token"] ?? request["authorization"]
    if method == .memberList, token == nil, etcd.access.accounts.asksForLogin,
      client.certifiedName.flatMap({ etcd.access.certifiedUsers[$0] }) == nil
    {
      let id: CallID = try etcd.front.beginPublicMemberList()
      (purposes[call], calls[id]) = (.call(id), (call, false))
      return
    }
    let login: Login = try etcd.access.etcdLogin(
      token: token, certifiedName: client.certifiedName,
      isRemote: !isOfThisMachine(client.host), now: now)
    guard let method else { throw .notServed }
    let id: CallID = try etcd.begin(
      method, by: login, from: client.from,
      certifiedName: token == nil ? client.certifiedName : nil,
      isOpenEnded: method.isStreaming || method.waits)
    purposes[call] = .call(id)
    calls[id] = (call, method == .watch && request["hasleader"] != Array("true".utf8))
    port.admit(call, isStreaming: method.isStreaming)
  }

  private mutating func authenticate(
    _ message: [UInt8], for call: GRPCCallID, from client: String, _ etcd: EtcdCalls,
    _ http: inout HTTPPort<some HTTPResource>
  ) {
    purposes[call] = nil
    do {
      _ = port.send(try etcd.authenticate(message, now: http.now.wall), to: call)
      port.finish(call, .ok)
    } catch {
      refuse(call, error, from: client, &http)
    }
  }

  private mutating func refuse(
    _ call: GRPCCallID, _ error: EtcdError, from client: String,
    _ http: inout HTTPPort<some HTTPResource>
  ) {
    if error.isWrongPassword { http.noteWrongPassword(client) }
    port.finish(call, error.grpcStatus)
  }

  /// Tells the front whether its events must wait.
  mutating func pace(_ etcd: inout EtcdCalls, now: UInt64) {
    etcd.front.holdsEvents = pacing.holds(port, now: now)
  }

  /// - Returns: `false` if this is the output of another gateway's call.
  mutating func send(_ output: EtcdFront.Output, _ etcd: inout EtcdCalls, now: UInt64) -> Bool {
    switch output {
    case .message(let id, let message):
      guard let call = calls[id]?.call else { return false }
      if port.send(message, to: call) { etcd.front.setCongested(id, true) }
      if message.count >= EventPacing.bytesMin {
        pacing.note(call, now: now)
        pace(&etcd, now: now)
      }
    case .part(let id, let bytes, let length):
      guard let call = calls[id]?.call else { return false }
      if length == nil
        ? port.send(more: bytes, to: call) : port.send(bytes, length: length, to: call)
      {
        etcd.front.setCongested(id, true)
      }
    case .end(let id, let error):
      guard let (call, outlivesLeader) = calls.removeValue(forKey: id) else { return false }
      purposes[call] = nil
      if error == .readsTooSlowly {
        port.abort(call, HTTP2Error(.enhanceYourCalm, "it does not read a long answer"), now: now)
        return true
      }
      let reason: EtcdError? = outlivesLeader && error == .noLeader ? Self.watchAgain : error
      port.finish(call, reason?.grpcStatus ?? .ok)
    }
    return true
  }
}

/// The request of both calls of gRPC's health service.
private struct HealthCheckRequest: ProtobufMessage {
  /// Empty: the whole node. Some clients send the empty name instead of leaving the field out.
  var service: [UInt8] = []

  mutating func code(_ fields: inout FieldCoder) { fields.bytes(1, "service", &service, as: .text) }
}

extension EtcdError {
  fileprivate var grpcStatus: GRPCStatus { GRPCStatus(code: code.rawValue, message) }
}
