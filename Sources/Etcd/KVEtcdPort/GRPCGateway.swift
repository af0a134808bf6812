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
    case health
  }

  private static let methods: [[UInt8]: EtcdMethod] = Dictionary(
    uniqueKeysWithValues: EtcdMethod.allCases.compactMap { method in
      method.grpcName.map { (Array("/etcdserverpb.\($0)".utf8), method) }
    })

  /// The health check of gRPC itself, for load balancers. Like `/livez` it needs no login.
  private static let healthPath: [UInt8] = Array("/grpc.health.v1.Health/Check".utf8)
  /// The field `status` with the value SERVING. A node that stops takes no more calls.
  private static let serving: [UInt8] = [0x08, 1]
  /// The only field of that request names a service. As in etcd, only the whole node has a state.
  private static let unknownService: GRPCStatus = GRPCStatus(code: 5, "unknown service")
  /// Go's client gives a watch up at etcd's own text, which etcd only sends to clients that ask for
  /// it with `hasleader`. At this one it continues, perhaps at another node.
  private static let watchAgain: EtcdError = EtcdError(
    .unavailable, "shardkv: this node reaches no leader: watch again")

  var port: GRPCPort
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
        case .health:
          if message.isEmpty { _ = port.send(Self.serving, to: call) }
          port.finish(call, message.isEmpty ? .ok : Self.unknownService)
          purposes[call] = nil
        case nil: break
        }
      case .requestsEnded(let call):
        if case .call(let id) = purposes[call] { etcd.front.endRequests(of: id) }
      case .drained(let call):
        if case .call(let id) = purposes[call] { etcd.front.setCongested(id, false) }
      case .canceled(let call):
        guard case .call(let id) = purposes.removeValue(forKey: call) else { continue }
        etcd.cancel(id)
        calls[id] = nil
      }
    }
  }

  private mutating func begin(
    _ call: GRPCCallID, _ request: HTTP2Request, of client: ClientState, _ etcd: inout EtcdCalls,
    now: UInt64
  ) throws(EtcdError) {
    let method: EtcdMethod? = Self.methods[request.path]
    if method == .authenticate || method == nil && request.path == Self.healthPath {
      purposes[call] = method == nil ? .health : .authenticate(from: client.from)
      return
    }
    let token = request["token"] ?? request["authorization"]
    let login: Login = try etcd.access.etcdLogin(
      token: token, certifiedName: client.certifiedName,
      isRemote: !isOfThisMachine(client.host), now: now)
    guard let method else { throw .notServed }
    let id: CallID = try etcd.begin(
      method, by: login, certifiedName: token == nil ? client.certifiedName : nil,
      isOpenEnded: method.isStreaming)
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

  /// - Returns: `false` if this is the output of another gateway's call.
  mutating func send(_ output: EtcdFront.Output, _ etcd: inout EtcdCalls) -> Bool {
    switch output {
    case .message(let id, let message):
      guard let call = calls[id]?.call else { return false }
      if port.send(message, to: call) { etcd.front.setCongested(id, true) }
    case .end(let id, let error):
      guard let (call, outlivesLeader) = calls.removeValue(forKey: id) else { return false }
      purposes[call] = nil
      let reason: EtcdError? = outlivesLeader && error == .noLeader ? Self.watchAgain : error
      port.finish(call, reason?.grpcStatus ?? .ok)
    }
    return true
  }
}

extension EtcdError {
  fileprivate var grpcStatus: GRPCStatus { GRPCStatus(code: code.rawValue, message) }
}
