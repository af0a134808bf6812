import KVBasics
import KVClerk
import KVRaftMessages
import KVRedisCommands
import KVRedisPort
import KVShardMap
import KVStoreRequests

/// Tells the leaders of their keys which clients wait at this node, for their ``WaitingLines``.
/// Each leader gets one report at a time, with the changes since the last one. A report without
/// changes finds a new leader, which asks for all. Times are monotonic nanoseconds.
struct WaitReporter: Sendable {
  /// What decides where the reports go.
  struct View: Equatable, Sendable {
    var configuration = ConfigNumber.zero
    /// The leader of this node's group.
    var leader: ReplicaID?
    var isLeader = false
    /// Whether the node's group is upgraded.
    var reports = false
  }

  private struct Link: Sendable {
    let shard: ShardID
    var waiters: Set<UInt64> = []
    /// The number of the next report.
    var number: UInt64 = 0
    /// The waiters that it must mention, unless its number is 0.
    var changed = Queue<UInt64>()
    var isUnderWay = false
    /// When the next one leaves without changes.
    var nextAt: UInt64 = 0
    var sentAt: UInt64 = 0
    /// Whether the first report was sent again because it was slow.
    var hasRepeated = false

    var dueAt: UInt64 { isUnderWay ? .max : changed.isEmpty ? nextAt : 0 }
  }

  private static let pause = 1_000 * nanosecondsPerMillisecond
  /// The same after the refusal of a group that is not upgraded.
  private static let longPause = 30_000 * nanosecondsPerMillisecond
  private static let timeout = 2_000 * nanosecondsPerMillisecond
  /// A first report that takes longer may have searched for the leader, and its ages are too low by
  /// that time.
  private static let firstReportTime = 10 * nanosecondsPerMillisecond
  private static let reportBytesMax = 256 << 10

  private(set) var view = View()
  private var waits: [UInt64: (command: KeyedCommand, since: UInt64)] = [:]
  private var links: [GroupID: Link] = [:]
  private var operations: [OperationID: GroupID] = [:]
  /// When ``send(_:_:)`` has something to do.
  private(set) var deadline = UInt64.max

  var isEmpty: Bool { waits.isEmpty }

  /// The groups whose leaders have taken a report.
  var groupsWithOrder: Set<GroupID> { Set(links.filter { $0.value.number > 0 }.keys) }

  /// All waiting clients, in their order.
  var all: [WaitChange] {
    waits.sorted { $0.key < $1.key }.map { .waits($0, $1.command, since: $1.since) }
  }

  /// Begins again with all clients.
  /// - Parameter own: the group whose leader needs no reports, because this node is it.
  mutating func follow(
    _ view: View, _ configuration: Configuration, own: GroupID, _ clerk: inout Clerk
  ) {
    // An old report that arrived late would replace a new one.
    for operation in operations.keys.sorted() { clerk.cancel(operation) }
    (self.view, links, operations, deadline) = (view, [:], [:], .max)
    for change in all { take(change, configuration, own: own) }
  }

  mutating func take(_ change: WaitChange, _ configuration: Configuration, own: GroupID) {
    switch change {
    case .waits(let waiter, let command, let since):
      waits[waiter] = (command, since)
      guard view.reports else { return }
      var groups: Set<GroupID> = view.isLeader || view.leader == nil ? [.none, own] : [.none]
      for shard in command.awaitedKeys.map(configuration.layout.shard(of:)) {
        let group = configuration.owner(of: shard)
        guard groups.insert(group).inserted else { continue }
        links[group, default: Link(shard: shard)].waiters.insert(waiter)
        note(waiter, for: group)
      }
    case .ended(let waiter):
      waits[waiter] = nil
      for group in Array(links.keys) where links[group]?.waiters.remove(waiter) != nil {
        note(waiter, for: group)
      }
    }
  }

  private mutating func note(_ waiter: UInt64, for group: GroupID) {
    if links[group]?.number != 0 || links[group]?.isUnderWay == true {
      links[group]?.changed.append(waiter)
    }
    deadline = min(deadline, links[group]?.dueAt ?? .max)
  }

  mutating func send(_ clerk: inout Clerk, _ now: Moment) {
    for group in links.keys.sorted() where links[group]?.dueAt ?? .max <= now.monotonic {
      guard var link = links.removeValue(forKey: group),
        !link.waiters.isEmpty || !link.changed.isEmpty
      else { continue }
      let work = report(&link, now: now.monotonic).encoded()
      let operation = clerk.submit(
        .redis(link.shard, work: work, isWrite: false), for: .waitReports,
        deadline: now.monotonic + Self.timeout, now: now)
      clerk.exemptFromLimit(operation)
      (link.isUnderWay, link.sentAt) = (true, now.monotonic)
      (operations[operation], links[group]) = (group, link)
    }
    deadline = links.values.map(\.dueAt).min() ?? .max
  }

  private func report(_ link: inout Link, now: UInt64) -> WaitReport {
    if link.number == 0 { for waiter in link.waiters.sorted() { link.changed.append(waiter) } }
    var (report, bytes) = (WaitReport(number: link.number), 0)
    while bytes < Self.reportBytesMax, let waiter = link.changed.popFirst() {
      bytes += 16
      guard let (command, since) = waits[waiter] else {
        report.ended.append(waiter)
        continue
      }
      bytes += command.arguments.argumentBytes
      report.begun.append(.init(waiter: waiter, age: now - since, command: command.arguments))
    }
    return report
  }

  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome, now: UInt64) {
    guard let group = operations.removeValue(forKey: operation),
      var link = links.removeValue(forKey: group)
    else { return }
    (link.isUnderWay, link.nextAt) = (false, now + Self.pause)
    if case .reply(.redis(let bytes)) = outcome, case .count(1)? = try? StoreResult(encoded: bytes)
    {
      if link.number == 0, !link.hasRepeated, now > link.sentAt + Self.firstReportTime {
        (link.hasRepeated, link.nextAt, link.changed) = (true, now, Queue())
      } else {
        link.number += 1
      }
    } else {
      if link.number > 0 { link.nextAt = now }
      if case .failed(let error) = outcome, error.code == .invalid {
        link.nextAt = now + Self.longPause
      }
      (link.number, link.changed, link.hasRepeated) = (0, Queue(), false)
    }
    links[group] = link
    deadline = min(deadline, link.dueAt)
  }
}
