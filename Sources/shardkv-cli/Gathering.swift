import KVBasics
import KVClerk
import KVClient
import KVClusterView
import KVShardMap
import KVTransfers

extension App {
  /// How long to wait for the controllers before asking other nodes, in nanoseconds.
  static let controllersPatience: UInt64 = 2_000_000_000

  /// Asks the controllers for the newest configuration, and all nodes for their status. If no
  /// controller answers, the configuration comes from another node.
  func clusterView(needsConfiguration: Bool) throws(Failure) -> ClusterView {
    var survey = ClusterSurvey(controllers: endpoints)
    for question in survey.nextQuestions() {
      let outcome = clients.run(question, timeout: min(timeout, Self.controllersPatience))
      switch outcome {
      case .reply(.configuration): break
      case .reply(let body): throw unexpected(body)
      case .failed(let error):
        if clients.lack != nil { throw Self.failure(error, .unavailable) }
      }
      survey.hear(outcome, to: question)
    }
    survey.finish(clients, patience: min(timeout, 1_500_000_000))
    if needsConfiguration, survey.configuration == nil {
      // The controllers may just be slow.
      return clusterView(of: try configuration(), endpoints, patience: timeout)
    }
    if survey.configuration == nil, survey.statuses.isEmpty {
      let found = clients.isInContact ? strangers() : []
      let reason = clients.problem ?? found.joined(separator: "; ")
      let advice =
        clients.turnedAway != nil || !survey.refusals.isEmpty
        ? ""
        : "\nIs the cluster running? 'shardkv-server start' runs it on this machine; "
          + "--endpoints selects another one."
      throw Failure(
        .unavailable,
        "no answer from \(endpoints.joined(separator: ", "))"
          + (reason.isEmpty ? "" : " (\(reason))") + advice, because: clients.turnedAway?.code)
    }
    return survey.view
  }

  /// Asks the endpoints, the replicas in the configuration, and the nodes that these name.
  ///
  /// - Parameter patience: the timeout for each round of requests, in nanoseconds.
  func clusterView(
    of configuration: Configuration, _ endpoints: [String], patience: UInt64
  ) -> ClusterView {
    var survey = ClusterSurvey(controllers: endpoints, configuration: configuration)
    survey.finish(clients, patience: patience)
    return survey.view
  }

  /// The newest configuration of any other node, because no controller answers. Tells the user once
  /// how old it is.
  func lastConfiguration(_ silence: ClerkError) -> Configuration? {
    var survey = ClusterSurvey(controllers: endpoints)
    for question in survey.nextQuestions() { survey.hear(.failed(silence), to: question) }
    survey.finish(clients, patience: min(timeout, 1_500_000_000))
    if !clients.hasToldOfSilence, let sentence = survey.view.lastKnown {
      clients.hasToldOfSilence = true
      Console.message(sentence)
    }
    return survey.configuration
  }
}

extension ClusterSurvey {
  /// Sends requests until the survey is complete. `patience` is the timeout for each round, in
  /// nanoseconds.
  fileprivate mutating func finish(_ clients: Clients, patience: UInt64) {
    while !isComplete {
      let questions = nextQuestions()
      for (question, outcome) in zip(questions, clients.runAll(questions, timeout: patience)) {
        hear(outcome, to: question)
      }
    }
    refusals += clients.takeFailedHandshakes()
  }
}
