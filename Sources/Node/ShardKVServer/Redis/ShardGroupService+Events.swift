import Clerk
import Fronts
import RedisCommands
import RedisFront
import ShardKV
import ShardMap
import StoreRequests

/// Keyspace notifications. Each replica tells its own clients what it has applied. The leader tells
/// the nodes of other groups, unless clients ask each node, as in a Redis Cluster.
extension ShardGroupService {
  /// Call this after something was applied.
  mutating func tellEvents() {
    // As in Redis, replicas do not count what their leader has done.
    let counts = machine.takeKeyCounts()
    if traffic != nil { redis.count(counts) }
    redis.learn(machine.evictionPolicies)
    // Clients may have changed them, or a snapshot has brought others.
    if machine.notifications != orders.notifications.letters {
      orders.notifications.letters = machine.notifications
      let set = machine.notifications.flatMap { KeyNotifications($0) }
      orders.notifications.inForce = set ?? settings.redis.notifications
      redis.learn(orders.notifications.inForce)
    }
    defer { machine.listsEvents = needsEvents }
    guard machine.listsEvents else {
      // Clients have begun to track keys since the last entry.
      if redis.tracksKeys { redis.invalidateAll() }
      return
    }
    let notifications = orders.notifications.inForce
    let events = machine.takeEvents()
    if redis.tracksKeys { redis.invalidate(events) }
    if events.contains(where: { $0.kind == .flushed }) { checkAllAwaited() }
    if redis.hasBlocked { for event in events { wakeClients(waitingFor: event.key) } }
    if !orders.supply.held.isEmpty { answerSupply(of: events.map(\.key)) }
    guard notifications.areSent else { return }
    let messages = events.flatMap { notifications.messages(for: $0) }
    guard !messages.isEmpty else { return }
    redis.deliver(messages)
    // Only a leader measures its traffic.
    guard settings.redis.routing == .proxy, traffic != nil,
      machine.configuration.groupIDs.count > 1
    else { return }
    orders.events.add(.publish(messages), .counts(messages.map { _ in 0 }), for: nil)
  }

  private var needsEvents: Bool {
    orders.notifications.inForce.areSent || redis.hasBlocked || redis.tracksKeys
      || !orders.supply.held.isEmpty
  }

  package mutating func noteSnapshotInstalled() {
    machine.listsEvents = needsEvents
    if redis.tracksKeys { redis.invalidateAll() }
    checkAllAwaited()
  }

  /// Sends what others must hear.
  mutating func sendEvents(_ clerk: inout Clerk, _ replica: ReplicaState) {
    guard orders.events.isWaiting else { return }
    let nodes = directory.nodesOfOtherGroups(machine.configuration)
    _ = orders.events.send(to: nodes, &clerk, replica.now)
  }
}
