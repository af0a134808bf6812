import KVBasics
import KVShardMap

extension Clerk {
  /// Schedules a request for the newest configuration. All operations share one request at a time.
  /// The first is sent at once, later ones after a random pause, so that many clerks do not ask
  /// simultaneously.
  mutating func requestRefresh() {
    guard refreshing.operation == nil, !refreshing.isScheduled, userCount > 0 else { return }
    if configuration == nil, refreshing.fruitless == 0 { return refresh() }
    refreshing.isScheduled = true
    let pause = jitter(settings.refresh) << UInt64(min(refreshing.fruitless, 4))
    timers.push(.refresh, at: now.monotonic + pause)
  }

  mutating func refresh() {
    guard refreshing.operation == nil, userCount > 0 else { return }
    refreshing.fruitless += 1
    refreshing.operation = start(Pending(.refresh, deadline: .max))
    if isOverdue { search() } else { scheduleSearch() }
  }

  /// Takes the present addresses of the controllers, which are asked before the given ones.
  package mutating func learn(controllers replicas: [String]) {
    guard !replicas.isEmpty else { return }
    refreshing.named = replicas
    controllers = replicas + seeds.filter { !replicas.contains($0) }
  }

  /// Takes over a configuration from a controller, or only its addresses if it is older. The clerk
  /// keeps asking the given controllers in addition to those that the configuration names, because
  /// none of the latter may be reachable.
  mutating func adopt(_ newer: Configuration, from replicas: [String]) {
    learn(controllers: replicas)
    if let configuration {
      guard newer.layout == configuration.layout else { return }
      guard newer.number >= configuration.number else {
        return learnOlder(newer)
      }
      // The addresses may be newer although the number is the same.
      let isNews = newer.number > configuration.number
      self.configuration = newer
      if !isNews { return }
      hearsay.owners = hearsay.owners.filter { $0.value.number > newer.number }
    } else {
      configuration = newer
    }
    refreshing.fruitless = 0
    let waiting = refreshing.waiting
    refreshing.waiting = []
    for ticket in waiting where isCurrent(ticket) { enter(.ready, ticket.operation) }
    dropForgottenEndpoints()
  }

  /// Takes the leaders of the groups that the clerk has not asked yet, which saves a new client a
  /// connection to a follower of most groups. What a group itself has said is more recent.
  mutating func learn(leaders: [String], in configuration: Configuration) {
    guard !leaders.isEmpty else { return }
    let leaders = Set(leaders)
    for group in configuration.groupIDs {
      guard let record = configuration.groups[group],
        case let party = Party.group(group, record.identity), parties[party] == nil,
        let leader = record.peerAddresses.first(where: leaders.contains)
      else { continue }
      parties[party] = PartyState(seed: random.next())
      parties[party]?.preferred = leader
    }
  }

  /// Operations may alternate between two older configurations, and a group may be in only one of
  /// them.
  private mutating func learnOlder(_ older: Configuration) {
    if hearsay.records.count > 2 * Limits.groupsMax { hearsay.records = [:] }
    for (group, told) in older.departed.merging(older.groups, uniquingKeysWith: { $1 }) {
      if let known = hearsay.records[group], known.identity == told.identity,
        known.membershipIndex > told.membershipIndex
      {
        continue
      }
      hearsay.records[group] = told
    }
  }

  mutating func refreshEnded() {
    refreshing.operation = nil
    refreshing.search.nextAt = nil
    // Paused operations retry after their pause. Tickets of other operations are void.
    refreshing.waiting = refreshing.waiting.filter { isCurrent($0) }
  }
}
