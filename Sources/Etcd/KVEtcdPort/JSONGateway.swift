import KVAdmin
import KVBasics
import KVEtcdMessages
import KVJSON
import KVLinks
import KVPorts

/// etcd's JSON gateway: each HTTP request is one call of the ``EtcdFront``. The responses of a
/// streaming call are lines, each in a chunk of its own.
struct JSONGateway<Resource: HTTPResource>: Sendable {
  typealias Port = HTTPPort<Resource>

  private struct Call: Sendable {
    let requester: Requester
    let method: EtcdMethod
    /// Whether the head of its response was sent.
    var hasBegun: Bool = false
    /// The last field so far of a response that comes in parts.
    var lastField: FieldDescription?
  }

  private var calls: [CallID: Call] = [:]
  private var byConnection: [ConnectionID: CallID] = [:]
  /// The streaming calls whose clients have not read their responses.
  private var congested: Set<CallID> = []

  mutating func execute(
    _ route: EtcdRoute, _ request: Port.Request, _ etcd: inout EtcdCalls, _ port: inout Port
  ) {
    do throws(EtcdError) {
      switch route {
      case .version:
        let versions: JSON = .fields([
          "etcdserver": .string(EtcdFront.version),
          "etcdcluster": .string(EtcdFront.clusterVersion),
        ])
        port.respond(.success(.json(Array(versions.text.utf8))), to: request.requester)
      case .refused(let error): throw error
      case .authenticate:
        let response: [UInt8] = try etcd.authenticate(
          try Self.messages(of: .authenticate, request.body, etcd.front.limits)[0],
          now: port.now.wall)
        try Self.respond(response, of: .authenticate, to: request.requester, &port)
      case .call(let method, let admitted):
        // The settings may have changed while the body arrived.
        guard let login = etcd.access.accounts.renewed(admitted) else { throw .invalidToken }
        let messages: [[UInt8]] = try Self.messages(of: method, request.body, etcd.front.limits)
        let id: CallID = try etcd.begin(
          method, by: login, from: request.from, isOpenEnded: method.waits)
        add(Call(requester: request.requester, method: method), as: id, messages, &etcd)
      case .publicMemberList:
        let id: CallID = try etcd.front.beginPublicMemberList()
        add(Call(requester: request.requester, method: .memberList), as: id, [[]], &etcd)
      }
    } catch {
      if error.isWrongPassword { port.noteWrongPassword(request.from) }
      port.respond(.success(error.response), to: request.requester)
    }
  }

  private mutating func add(
    _ call: Call, as id: CallID, _ messages: [[UInt8]], _ etcd: inout EtcdCalls
  ) {
    (calls[id], byConnection[call.requester.connection]) = (call, id)
    for message in messages { etcd.front.receive(message, for: id) }
    etcd.front.endRequests(of: id)
  }

  /// A call that is not streaming has exactly one.
  private static func messages(of method: EtcdMethod, _ body: [UInt8], _ limits: EtcdRequestLimits)
    throws(EtcdError) -> [[UInt8]]
  {
    let messages: [[UInt8]] = try JSONRequests.messages(method.signature.request, in: body, limits)
    if method.isStreaming { return messages }
    guard messages.count <= 1 else { throw .malformed("the body has several documents") }
    return [messages.first ?? []]
  }

  /// Takes an event of a connection, after the port has.
  /// - Returns: whether the connection has a call.
  mutating func note(_ link: LinkInput, _ etcd: inout EtcdCalls, _ port: inout Port) -> Bool {
    guard let id = byConnection[link.connection], let call = calls[id] else { return false }
    switch link {
    case .congested(_, let isCongested):
      etcd.front.setCongested(id, isCongested)
      if isCongested, call.method.hasManyResponses {
        congested.insert(id)
      } else {
        congested.remove(id)
      }
    // That is all that shows when a client has closed its connection.
    case .finished where call.method.waits: port.abandon(call.requester)
    default: break
    }
    if !port.isWaiting(call.requester) {
      etcd.cancel(id)
      forget(id)
    }
    return true
  }

  /// Frees the responses that wait for slow clients of streams. Each gets only one more after its
  /// socket is full, but that can be a large event for each of thousands.
  mutating func closeCongestedStreams(_ etcd: inout EtcdCalls, _ port: inout Port) {
    for id in congested.sorted() {
      if let call = calls[id] { port.abandon(call.requester) }
      etcd.cancel(id)
      forget(id)
    }
  }

  private mutating func forget(_ id: CallID) {
    if !congested.isEmpty { congested.remove(id) }
    guard let connection = calls.removeValue(forKey: id)?.requester.connection else { return }
    if byConnection[connection] == id { byConnection[connection] = nil }
  }

  /// Does nothing with the output of another gateway's call.
  mutating func send(_ output: EtcdFront.Output, _ etcd: inout EtcdCalls, _ port: inout Port) {
    switch output {
    case .message(let id, let message):
      guard let call = calls[id] else { return }
      do {
        try send(message, of: call, &port)
        calls[id]?.hasBegun = true
      } catch {
        etcd.cancel(id)
        send(.end(id, error), &etcd, &port)
      }
    case .part(let id, let fields, _):
      guard var call = calls[id] else { return }
      do {
        var text: [UInt8] = call.hasBegun ? [] : [0x7B]
        try JSONResponses.append(
          fields: ProtobufReader(fields), call.method.signature.response.schema,
          after: &call.lastField, to: &text)
        port.stream(text, to: call.requester)
        call.hasBegun = true
        calls[id] = call
      } catch {
        etcd.cancel(id)
        send(.end(id, error), &etcd, &port)
      }
    case .end(let id, let error):
      guard let call = calls[id] else { return }
      forget(id)
      if !call.hasBegun {
        port.respond(.success(error?.response ?? .json([])), to: call.requester)
      } else if call.lastField != nil {
        // Nothing else can tell the client that a part is missing.
        if error != nil { return port.abandon(call.requester) }
        var text: [UInt8] = []
        JSONResponses.end(after: call.lastField, &text)
        port.stream(text, to: call.requester)
        port.endStream(to: call.requester)
      } else if call.method.hasManyResponses {
        if let error { port.stream(error.line, to: call.requester) }
        port.endStream(to: call.requester)
      }
    }
  }

  private func send(_ message: [UInt8], of call: Call, _ port: inout Port) throws(EtcdError) {
    guard call.method.hasManyResponses else {
      return try Self.respond(message, of: call.method, to: call.requester, &port)
    }
    var line: [UInt8] = Array("{\"result\":".utf8)
    try JSONResponses.append(message, of: call.method.signature.response, to: &line)
    port.stream(line + "}\n".utf8, to: call.requester)
  }

  private static func respond(
    _ message: [UInt8], of method: EtcdMethod, to requester: Requester, _ port: inout Port
  ) throws(EtcdError) {
    var text: [UInt8] = []
    try JSONResponses.append(message, of: method.signature.response, to: &text)
    port.respond(.success(.json(text)), to: requester)
  }
}
