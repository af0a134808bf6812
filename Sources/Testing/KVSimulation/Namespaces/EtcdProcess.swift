import KVBasics
import KVClerk
import KVEtcdMessages
import KVEtcdPort
import KVLinks
import KVNode

/// The front of etcd's API on a host of its own, whose calls end in closures.
final class EtcdProcess: SimulatedProcess {
  var front: EtcdFront
  private var clerk: Clerk
  private var receivers: [CallID: (EtcdFront.Output) -> Void] = [:]
  private(set) var nextDeadline: UInt64?
  private var wake: () -> Void = {}

  init(_ cluster: SimulatedCluster, seed: UInt64) {
    var settings: EtcdFront.Settings = .init(tag: 0)
    settings.bugs = cluster.settings.bugs
    front = EtcdFront(settings, seed: seed)
    clerk = Clerk(
      settings: ClerkSettings(), controllers: cluster.plan.controllerAddresses,
      cluster: cluster.plan.cluster, portKind: PortKind(rawValue: 0), seed: seed)
    let host: SimulatedHost = cluster.simulator.addHost(name: "front\(seed % 1_000)", address: nil)
    cluster.simulator.start(host, with: self)
    wake = { [unowned simulator = cluster.simulator] in simulator.wake(host) }
  }

  /// Begins a call whose outputs go to `receiver`.
  func begin(
    _ method: EtcdMethod, in name: NamespaceName, _ receiver: @escaping (EtcdFront.Output) -> Void
  ) -> CallID {
    let id: CallID = front.begin(method, in: name)
    receivers[id] = receiver
    return id
  }

  /// Does something with the front, which continues in the next turn.
  func use(_ body: (inout EtcdFront) -> Void) {
    body(&front)
    wake()
  }

  /// A call with one request and one response.
  func call<Response: ProtobufMessage>(
    _ method: EtcdMethod, in name: NamespaceName, _ request: some ProtobufMessage,
    then: @escaping (Result<Response, EtcdError>) -> Void
  ) {
    var (parts, length): ([UInt8], Int?) = ([], nil)
    let id: CallID = begin(method, in: name) { output in
      switch output {
      case .message(_, let bytes):
        then(Result { () throws(EtcdError) in try .init(protobuf: bytes) })
      case .part(_, let bytes, let announced):
        (parts, length) = (parts + bytes, length ?? announced)
        if parts.count == length {
          then(Result { () throws(EtcdError) in try .init(protobuf: parts) })
        }
      case .end(_, let error?): then(.failure(error))
      case .end: break
      }
    }
    use { front in
      front.receive(request.protobuf, for: id)
      front.endRequests(of: id)
    }
  }

  func turn(_ now: Moment, _ inputs: [NodeInput]) -> NodeEffects {
    let result: ClerkEffects = clerk.turn(
      now, inputs.compactMap { if case .link(let link) = $0 { link } else { nil } })
    for (operation, outcome, _) in result.finished { front.answered(operation, outcome) }
    // As a port does, it takes only some outputs in a turn.
    for _ in 0..<3 {
      guard let output = front.next() else { break }
      switch output {
      case .message(let id, _), .part(let id, _, _): receivers[id]?(output)
      case .end(let id, _): receivers.removeValue(forKey: id)?(output)
      }
    }
    front.advance(&clerk, now: now)
    nextDeadline = front.hasWork ? now.monotonic + 100_000 : clerk.nextDeadline
    var effects: NodeEffects = NodeEffects()
    effects.links = result.links
    return effects
  }
}
