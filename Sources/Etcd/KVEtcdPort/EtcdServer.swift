import KVAccess
import KVAdmin
import KVClerk
import KVGRPC
import KVLinks
import KVPorts

/// etcd's API at the HTTP port: connects its two gateways to the calls. Connections that begin as
/// HTTP/2 are taken from the port, and served here.
package struct EtcdServer<Resource: HTTPResource>: Sendable {
  package typealias Port = HTTPPort<Resource>

  /// With more, the port would refuse the requests of all other clients.
  private static var countedBytesMax: Int { 96 << 20 }

  private var calls: EtcdCalls
  private var json = JSONGateway<Resource>()
  private var grpc: GRPCGateway
  /// Those of a node with plenty of memory.
  private let limits: GRPCLimits
  /// Long requests wait for their windows while so many bytes of requests are in progress.
  private var uploadBytesMax = 32 << 20
  private var hasExcessOutput = false
  /// What the port was told about the front's memory, in bytes.
  private var countedBytes: Int = 0

  // These are stored, because each turn of the node asks for them.

  /// Whether ``advance(_:_:)`` has something to do.
  package private(set) var hasWork: Bool = false
  /// When it has even without an event, in monotonic nanoseconds.
  package private(set) var deadline: UInt64 = .max
  /// Whether clients of gRPC are connected, or were until this turn.
  package private(set) var servesGRPC: Bool = false

  package init(
    _ front: EtcdFront, _ access: EtcdAccess, _ limits: GRPCLimits, clients: ClientLimits
  ) {
    self.limits = limits
    calls = EtcdCalls(front, access)
    grpc = GRPCGateway(GRPCPort(limits, clients: clients))
  }

  package var counts: (calls: UInt64, watchers: Int) {
    (calls.front.callCount, calls.front.watcherCount)
  }
  /// Whether a client of gRPC waits for an answer.
  package var isBusy: Bool { grpc.port.isBusy }
  /// Whether what the port sends may be for a stream of HTTP/2, which takes another turn.
  package var hasPlainStreams: Bool { servesGRPC && !grpc.plain.isEmpty }
  /// About how many bytes of memory the clients of gRPC take.
  package var requestBytes: Int { servesGRPC ? grpc.port.heldBytes : 0 }

  /// Gives an event of a connection to the port that serves it.
  package mutating func handle(_ link: LinkInput, _ port: inout Port) {
    let now: UInt64 = port.now.monotonic
    if servesGRPC, grpc.port.serves(link.connection) {
      grpc.port.handle(link, now: now)
      hasWork = true
    } else if case .received(let connection, let bytes) = link,
      let (state, all, isAtSharedPort, isSpare) = port.releaseHTTP2(connection, bytes)
    {
      var arrival = HTTP2Arrival()
      (arrival.isAtSharedPort, arrival.isSpare) = (isAtSharedPort, isSpare)
      grpc.port.adopt(state, all, arrival, now: now)
      port.releasedCount = grpc.port.connectionCount
      (hasWork, servesGRPC) = (true, true)
    } else {
      port.releasedCount = grpc.port.connectionCount
      port.handle(link)
      if json.note(link, &calls, &port) { hasWork = true }
    }
  }

  package mutating func execute(_ route: EtcdRoute, _ request: Port.Request, _ port: inout Port) {
    json.execute(route, request, &calls, &port)
    hasWork = true
  }

  package mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    calls.front.answered(operation, outcome)
    hasWork = true
  }

  package mutating func change(_ access: EtcdAccess) {
    calls.change(access)
    hasWork = true
  }

  /// The refused requests since the last call, with the addresses of their clients.
  package mutating func takeDenials() -> [(Denial, from: String)] {
    exchange(&calls.front.denials, with: [])
  }

  /// Fits requests in progress, and what may wait for slow readers, to the node's memory.
  package mutating func limitMemory(to allowance: RequestAllowance) {
    let share: Int = min(allowance.inputMax, 32 << 20)
    // The longest answer that is made in one step must fit.
    let unsent: Int = min(limits.unsentBytesMax, max(36 << 20, 8 * share))
    grpc.port.limits.unsentBytesMax = unsent
    grpc.port.limits.congestionBytes.all = min(limits.congestionBytes.all, unsent / 8)
    uploadBytesMax = max(1 << 20, share)
    let requests = max(8 * uploadBytesMax, 3 * limits.messageBytesMax)
    grpc.port.limits.partialBytesMax = min(limits.partialBytesMax, requests)
    calls.front.operationBytesMax = requests
    calls.front.ranges.activeMax = max(2, share >> 20)
    hasExcessOutput = allowance.hasExcessOutput
  }

  /// Sends clients to other nodes.
  package mutating func drain(now: UInt64) {
    if calls.isDraining { return }
    calls.drain()
    grpc.drain(now: now)
    hasWork = true
  }

  /// Takes requests and sends responses as far as one turn allows, and sends what the calls need
  /// from leaders.
  package mutating func advance(_ port: inout Port, _ clerk: inout Clerk) {
    grpc.receive(&calls, &port)
    grpc.plain.respond(&grpc.port, now: port.now.monotonic)
    for link in exchange(&grpc.plain.inputs, with: []) { handle(link, &port) }
    while let connection = grpc.plain.shared.popLast() { port.markAsShared(connection) }
    if hasExcessOutput { json.closeCongestedStreams(&calls, &port) }
    while port.sendsMore, grpc.port.sendsMore, let output = calls.next() {
      if !grpc.send(output, &calls, now: port.now.monotonic) { json.send(output, &calls, &port) }
    }
    let now = port.now.monotonic
    grpc.port.admitUploads(room: uploadBytesMax - calls.front.operationBytes, now: now)
    grpc.port.write(now: now)
    if calls.front.holdsEvents { grpc.pace(&calls, now: now) }
    calls.front.advance(&clerk, now: port.now)
    let held: Int = min(calls.front.heldBytes, Self.countedBytesMax)
    port.heldBytes += held - countedBytes
    countedBytes = held
    deadline = min(min(grpc.port.deadline, grpc.pacing.deadline), calls.front.ranges.deadline)
    hasWork = calls.front.hasWork || grpc.port.hasWork
  }

  /// Returns what must be done on the connections of gRPC, and the new log lines.
  package mutating func flush(
    into links: inout [LinkEffect], _ events: inout [LogEvent], now: UInt64
  ) {
    if grpc.plain.takeEffects(from: &links) { hasWork = true }
    grpc.port.flush(into: &links, &events, now: now)
    servesGRPC = grpc.port.clientCount > 0 || !grpc.plain.isEmpty
  }
}
