import Access
import Admin
import Basics
import Clerk
import EtcdFront
import EtcdMessages
import Links
import Ports

/// etcd's JSON gateway: each HTTP request is one call of the ``EtcdFront``. The responses of a
/// streaming call are lines, each in a chunk of its own.
struct EtcdGateway: Sendable {
  typealias Port = HTTPPort<Resource>

  private struct Call: Sendable {
    let requester: Requester
    let method: EtcdMethod
    let login: Login
    let name: NamespaceName
    /// Whether the head of its response was sent.
    var hasBegun: Bool = false
  }

  private(set) var front: EtcdFront
  private var calls: [CallID: Call] = [:]
  private var byConnection: [ConnectionID: CallID] = [:]
  /// Whether ``advance(_:_:)`` has something to do. It is stored, because each turn asks.
  private(set) var hasWork: Bool = false
  /// What the port was told about the front's memory, in bytes.
  private var countedBytes: Int = 0
  private var isDrained: Bool = false

  init(_ front: EtcdFront) { self.front = front }

  mutating func execute(
    _ route: EtcdRoute, _ request: Port.Request, _ access: AccessRules, _ port: inout Port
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
        let login: AuthenticateRequest = try AuthenticateRequest(
          protobuf: try Self.messages(of: .authenticate, request.body)[0])
        var response: AuthenticateResponse = AuthenticateResponse()
        response.header = front.header(revision: 0)
        response.token = try access.token(login.name, login.password, now: port.now.wall)
        try Self.respond(response.protobuf, of: .authenticate, to: request.requester, &port)
      case .call(let method, let login):
        if method == .watch, port.isDraining { throw .stopped }
        let call: Call = Call(
          requester: request.requester, method: method, login: login,
          name: access.namespace(of: login))
        begin(call, try Self.messages(of: method, request.body))
      }
    } catch {
      if error == .wrongPassword || error == .invalidToken { port.noteWrongPassword(request.from) }
      port.respond(.success(error.response), to: request.requester)
    }
  }

  /// A call that is not streaming has exactly one.
  private static func messages(of method: EtcdMethod, _ body: [UInt8]) throws(EtcdError)
    -> [[UInt8]]
  {
    let messages: [[UInt8]] = try JSONRequests.messages(method.signature.request, in: body)
    if method.isStreaming { return messages }
    guard messages.count <= 1 else { throw .malformed("the body has several documents") }
    return [messages.first ?? []]
  }

  private mutating func begin(_ call: Call, _ messages: [[UInt8]]) {
    let id: CallID = front.begin(call.method, in: call.name, mayWrite: call.login.right >= .write)
    (calls[id], byConnection[call.requester.connection], hasWork) = (call, id, true)
    for message in messages { front.receive(message, for: id) }
    front.endRequests(of: id)
  }

  /// Takes an event of a connection, after the port has.
  mutating func note(_ link: LinkInput, _ port: inout Port) {
    guard let id = byConnection[link.connection], let call = calls[id] else { return }
    hasWork = true
    switch link {
    case .congested(_, let isCongested): front.setCongested(id, isCongested)
    // That is all that shows when a client has closed its connection.
    case .finished where call.method == .watch: port.abandon(call.requester)
    default: break
    }
    guard !port.isWaiting(call.requester) else { return }
    front.cancel(id)
    forget(id)
  }

  private mutating func forget(_ id: CallID) {
    guard let connection = calls.removeValue(forKey: id)?.requester.connection else { return }
    if byConnection[connection] == id { byConnection[connection] = nil }
  }

  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    front.answered(operation, outcome)
    hasWork = true
  }

  /// Ends the watches of users who are gone, or have another namespace.
  mutating func change(_ access: AccessRules) {
    endWatches(with: .invalidToken) {
      !access.knows($0.login) || access.namespace(of: $0.login) != $0.name
    }
  }

  /// Ends all watches, so that their clients continue at another node.
  mutating func drain() {
    if !isDrained { endWatches(with: .stopped) { _ in true } }
    isDrained = true
  }

  private mutating func endWatches(with error: EtcdError, where isOver: (Call) -> Bool) {
    for (id, call) in calls.sorted(by: { $0.key < $1.key }) where call.method == .watch {
      if isOver(call) { front.end(id, with: error) }
    }
    hasWork = true
  }

  /// Sends as many responses as one turn allows, and what the calls need from leaders.
  mutating func advance(_ port: inout Port, _ clerk: inout Clerk) {
    while port.sendsMore, let output = front.next() { send(output, &port) }
    front.advance(&clerk, now: port.now)
    port.heldBytes += min(front.heldBytes, Self.countedBytesMax) - countedBytes
    (countedBytes, hasWork) = (min(front.heldBytes, Self.countedBytesMax), front.hasWork)
  }

  /// With more, the port would refuse the requests of all other clients.
  private static let countedBytesMax: Int = 96 << 20

  private mutating func send(_ output: EtcdFront.Output, _ port: inout Port) {
    switch output {
    case .message(let id, let message):
      guard let call = calls[id] else { return }
      do {
        try send(message, of: call, &port)
        calls[id]?.hasBegun = true
      } catch {
        front.cancel(id)
        send(.end(id, error), &port)
      }
    case .end(let id, let error):
      guard let call = calls[id] else { return }
      forget(id)
      if !call.hasBegun {
        port.respond(.success(error?.response ?? .json([])), to: call.requester)
      } else if call.method.isStreaming {
        if let error { port.stream(error.line, to: call.requester) }
        port.endStream(to: call.requester)
      }
    }
  }

  private func send(_ message: [UInt8], of call: Call, _ port: inout Port) throws(EtcdError) {
    guard call.method.isStreaming else {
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
