import KVBasics
import KVClerk
import KVMachines
import KVShardMap
import KVWire

/// Collects the state of a cluster: the newest configuration from the controllers, then the status
/// of the endpoints, of all replicas in that configuration and of the nodes that these name. If no
/// controller answers, it uses the newest configuration that any node knows.
///
/// The caller sends ``nextQuestions()`` in parallel and passes each outcome to ``hear(_:to:)``
/// until ``isComplete``.
package struct ClusterSurvey: Sendable {
  private var controllers: [String]
  package private(set) var configuration: Configuration?
  /// Why the controllers gave no configuration.
  private var problem: String?
  /// The newest configuration that the caller knows.
  private let suggestion: Configuration?
  /// By the address that was asked.
  package private(set) var statuses: [String: NodeStatus] = [:]
  /// Why connections to nodes that run were not accepted. The caller adds failures of TLS.
  package var refusals: [String] = []
  private var asksForConfiguration: Bool
  private var asked: Set<String> = []
  /// The replicas of the machines. A configuration names only voters, which may all be lost.
  private var supervised: [String] = []
  /// A replica that has not heard of the controllers yet lists its supervisor among them.
  private var supervisors: Set<String> = []
  /// What supervisors and their replicas name while no controller answers. No configuration or
  /// membership that survived may know of a replica that joined last.
  private var neighbors: Set<String> = []
  /// Questions without an answer yet.
  private var open: Set<ClerkOperation> = []

  /// - Parameters:
  ///   - controllers: addresses of controllers or of any other nodes.
  ///   - configuration: the groups to ask; `nil`: asks the controllers for the newest.
  ///   - suggestion: the caller's newest configuration, used if no controller answers.
  package init(
    controllers: [String], configuration: Configuration? = nil, suggestion: Configuration? = nil
  ) {
    self.controllers = controllers
    self.suggestion = suggestion
    self.configuration = configuration
    asksForConfiguration = configuration == nil
  }

  package var isComplete: Bool { open.isEmpty && !asksForConfiguration && unasked.isEmpty }

  /// The questions to send now; empty while earlier ones are open.
  package mutating func nextQuestions() -> [ClerkOperation] {
    guard open.isEmpty else { return [] }
    var questions: [ClerkOperation] = [.query(nil)]
    if !asksForConfiguration {
      let addresses = unasked
      asked.formUnion(addresses)
      questions = addresses.sorted().map { .status(address: $0) }
    }
    asksForConfiguration = false
    open = Set(questions)
    return questions
  }

  /// Records the outcome of a question. A node that fails to answer counts as silent.
  package mutating func hear(_ outcome: ClerkOutcome, to question: ClerkOperation) {
    guard open.remove(question) != nil else { return }
    switch (question, outcome) {
    case (.query, .reply(.configuration(let newest, _, _))): configuration = newest
    case (.query, .failed(let error)):
      problem = error.message
      learn(suggestion)
    case (.status(let address), .reply(.status(let status))):
      statuses[address] = status
      if !status.machines.isEmpty, let overview = try? MachineOverview(encoded: status.machines) {
        supervised = overview.machines.flatMap(\.replicas).map(\.address)
      }
      guard problem != nil else { return }
      learn(status.controllers.configuration)
      neighbors.formUnion(status.neighbors)
    // A supervisor has no status, and names a node.
    case (.status(let address), .failed(let error)):
      if let code = error.reason, code.isDenial || code == .tlsRequired {
        refusals.append(error.message)
      }
      guard let node = error.hint else { return }
      supervisors.insert(address)
      if problem != nil { neighbors.insert(node) }
      guard controllers.contains(address) else { return }
      controllers = controllers.filter { $0 != address && $0 != node } + [node]
    default: break
    }
  }

  private mutating func learn(_ known: Configuration?) {
    guard let known, known.number > configuration?.number ?? .zero else { return }
    configuration = known
  }

  package var view: ClusterView {
    var view = ClusterView(configuration, problem, controllers: knownControllers, statuses)
    if view.groups.contains(where: { !$0.silent.isEmpty }) { view.refusal = refusals.min() }
    view.runningHosts = Set(supervisors.map(\.hostPart))
    return view
  }

  /// The controllers' addresses as the groups report them, or else as given, without those of other
  /// nodes.
  private var knownControllers: [String] {
    func isController(_ address: String) -> Bool? { statuses[address].map { $0.group == .none } }
    var named = Set(statuses.values.flatMap(\.controllers.addresses)).subtracting(supervisors)
    // A replica of version 0.4 may name its own supervisor on loopback, which is in no certificate.
    let remote = named.filter { Endpoint($0)?.isLoopback != true }
    if !remote.isEmpty { named = remote }
    let given = controllers.filter { isController($0) ?? named.isEmpty }
    return given + named.subtracting(given).filter { isController($0) ?? true }.sorted()
  }

  private var unasked: Set<String> {
    let replicas = configuration?.allGroups.flatMap(\.1.replicas) ?? []
    return Set(controllers + knownControllers + replicas.map(\.peer) + supervised)
      .union(neighbors).union(Self.unheard(of: statuses)).subtracting(asked)
  }

  /// Addresses of replicas that other nodes name and that did not answer at any address.
  private static func unheard(of statuses: [String: NodeStatus]) -> Set<String> {
    let known = Set(statuses.values.map(\.replica))
    return Set(
      statuses.values.flatMap(\.replicas).filter { !known.contains($0.id) }.map(\.peer))
  }
}
