import KVBasics
import KVShardMap
import KVWire

/// Information from other nodes while the controllers do not answer.
///
/// Each replica knows the controllers' addresses and its group's configuration. So a clerk can find
/// the controllers through any node, and can work while they have no majority. That configuration
/// may be outdated, but groups refuse requests for shards that they do not own and name the owner.
/// The clerk uses it only after ``ClerkSettings/patience``, and keeps asking the controllers.
struct Search: Sendable {
  /// The newest configuration from another node.
  var found: Configuration?
  /// Nodes with an open request.
  var asked: Set<String> = []
  /// When to ask other nodes next, in monotonic nanoseconds.
  var nextAt: UInt64?
  /// When to ask the controllers again to confirm it, in monotonic nanoseconds.
  var confirmsAt: UInt64 = 0
}

extension Clerk {
  /// The time of the controllers' first unanswered request, in monotonic nanoseconds; `nil`: there
  /// is none.
  package var controllersOweSince: UInt64? { refreshing.owedSince }

  /// The controllers' addresses as one of them reported, or else as given.
  package var knownControllers: [String] {
    refreshing.named.isEmpty ? controllers : refreshing.named
  }

  /// The number of the newest configuration that was suggested or found.
  package var suggestedNumber: ConfigNumber { refreshing.search.found?.number ?? .zero }

  /// Suggests a configuration for the case that no controller answers.
  package mutating func suggest(_ configuration: Configuration) {
    guard configuration.number > suggestedNumber else { return }
    refreshing.search.found = configuration
  }

  /// The newest known configuration from any source.
  package var lastKnownConfiguration: Configuration? {
    guard let found = refreshing.search.found, let configuration else {
      return configuration ?? refreshing.search.found
    }
    return found.number > configuration.number ? found : configuration
  }

  /// Whether the controllers had enough time to answer.
  var isOverdue: Bool {
    refreshing.owedSince.map { now.monotonic >= $0 + settings.patience } ?? false
  }

  /// Schedules requests to other nodes in case the controllers do not answer.
  mutating func scheduleSearch() {
    guard refreshing.search.nextAt == nil else { return }
    let next = now.monotonic + settings.patience / 2
    refreshing.search.nextAt = next
    timers.push(.search, at: next)
  }

  mutating func search() {
    refreshing.search.nextAt = nil
    guard refreshing.operation != nil, userCount > 0 else { return }
    useFound()
    for address in controllers + seeds { look(at: address) }
    scheduleSearch()
  }

  /// The current configuration came from another node. Asks the controllers from time to time, as
  /// part of the callers' operations: these may be too short for a delayed request.
  mutating func confirm() {
    guard now.monotonic >= refreshing.search.confirmsAt else { return }
    refreshing.search.confirmsAt = now.monotonic + settings.patience / 2
    refresh()
  }

  /// Asks one node.
  mutating func look(at address: String) {
    guard refreshing.search.asked.insert(address).inserted else { return }
    _ = start(Pending(.look(address), deadline: now.monotonic + settings.attemptTimeout))
  }

  mutating func learn(_ status: NodeStatus) {
    let isController = status.group == .none
    addControllers(isController ? status.replicas.map(\.peer) : status.controllers.addresses)
    if let configuration = status.controllers.configuration {
      suggest(configuration)
      useFound()
    } else if !isController, let leader = status.replicas.first(where: { $0.id == status.leader }),
      leader.id != status.replica, !leader.peer.isEmpty
    {
      // This node keeps asking the controllers, and reports if they do not answer.
      look(at: leader.peer)
    }
  }

  /// Adds controllers, and removes nodes that turned out to be replicas of a group.
  private mutating func addControllers(_ addresses: [String]) {
    let new = addresses.filter { !$0.isEmpty && !controllers.contains($0) }
    guard !new.isEmpty, controllers.count + new.count <= Self.controllersMax else { return }
    controllers =
      new
      + controllers.filter { address in
        guard let index = endpointIndex[address], let welcome = endpoints[index].welcome else {
          return true
        }
        return welcome.group == .none
      }
  }

  private static var controllersMax: Int { 64 }

  /// Uses the configuration from other nodes if the controllers do not answer.
  private mutating func useFound() {
    guard isOverdue, let found = refreshing.search.found,
      found.number > configuration?.number ?? .zero
    else { return }
    adopt(found, from: [])
    refreshing.isUnconfirmed = true
  }
}
