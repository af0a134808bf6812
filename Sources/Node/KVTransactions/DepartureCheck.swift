import KVBasics
import KVClerk
import KVShardCommands
import KVShardMap
import KVWire

/// Finds out whether a group that does not answer has left in good order, so that a lock or a
/// decision here need not wait for it.
///
/// A group hands over a shard only when it has no locks there, and its last shards only when it has
/// no decisions. So if it is no member and all its shards have arrived elsewhere, it has carried
/// out every decision of others, and others have carried out all of its own.
struct DepartureCheck: Sendable {
  /// Something that waits for another group.
  struct Leftover: Sendable {
    enum Kind: Sendable {
      case lock(TransactionID)
      case decision(LockStep.Confirmation)
    }

    let kind: Kind
    let group: GroupIdentity
  }

  /// The time between two checks, and for each answer, in nanoseconds.
  private static let pause = 1_000 * nanosecondsPerMillisecond

  /// They existed before the check began, so the newest configuration is not older than they are.
  private var leftovers: [Leftover] = []
  /// The request for the newest configuration.
  private var query: OperationID?
  private var configuration: Configuration?
  private var polls: [OperationID: (group: GroupID, replica: ReplicaID)] = [:]
  /// Whether the groups have been asked, and whether that has ended.
  private var progress = (hasPolled: false, hasConfirmed: false)
  /// The shards that have arrived at their owners, and those that their sources have had.
  private var arrived: Set<Int> = []
  private var reachedSource: Set<Int> = []
  /// In monotonic nanoseconds.
  private var nextCheck: UInt64 = 0

  /// When ``advance(_:now:leftovers:)`` has something to do, in monotonic nanoseconds.
  func deadline(hasLeftovers: Bool) -> UInt64 {
    if query != nil || !polls.isEmpty { return .max }
    return !leftovers.isEmpty ? 0 : hasLeftovers ? nextCheck : .max
  }

  /// Takes the next step.
  /// - Returns: what need not wait any longer.
  mutating func advance(
    _ clerk: inout Clerk, now: Moment, leftovers present: [Leftover]
  ) -> [Leftover] {
    let deadline = now.monotonic + Self.pause
    if leftovers.isEmpty {
      self = DepartureCheck()
      (leftovers, nextCheck) = (present, deadline)
      if !leftovers.isEmpty {
        query = clerk.submit(.query(nil), for: .departures, deadline: deadline, now: now)
      }
      return []
    }
    guard let configuration else { return end(at: deadline, with: []) }
    let members = Set(configuration.groups.values.map(\.identity))
    leftovers.removeAll { members.contains($0.group) }
    if !progress.hasPolled, !leftovers.isEmpty {
      progress.hasPolled = true
      poll(configuration, &clerk, now)
      return []
    }
    leftovers = leftovers.filter { hasHandedOver($0.group, in: configuration) }
    guard !progress.hasConfirmed, !leftovers.isEmpty else {
      return end(at: deadline, with: leftovers)
    }
    // A group that has joined again may hand over shards although it has decisions.
    progress.hasConfirmed = true
    query = clerk.submit(.query(nil), for: .departures, deadline: deadline, now: now)
    return []
  }

  private mutating func end(at next: UInt64, with settled: [Leftover]) -> [Leftover] {
    (leftovers, nextCheck) = ([], next)
    return settled
  }

  /// Asks all replicas, because what any of them has applied stays true.
  private mutating func poll(_ configuration: Configuration, _ clerk: inout Clerk, _ now: Moment) {
    for group in (configuration.groupIDs + configuration.departed.keys).sorted() {
      guard let record = configuration.record(of: group) else { continue }
      for replica in record.replicas where !replica.peer.isEmpty {
        let poll = clerk.submit(
          .status(address: replica.peer), for: .departures, deadline: now.monotonic + Self.pause,
          now: now)
        polls[poll] = (group, replica.id)
      }
    }
  }

  private func hasHandedOver(_ group: GroupIdentity, in configuration: Configuration) -> Bool {
    configuration.shards.indices.allSatisfy { shard in
      let source = configuration.shards[shard].source
      return source == .none || arrived.contains(shard)
        || reachedSource.contains(shard) && configuration.record(of: source)?.identity != group
    }
  }

  /// Takes the result of a request to the clerk; `false`: its check was given up.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) -> Bool {
    if let asked = polls.removeValue(forKey: operation) {
      if case .reply(.status(let status)) = outcome, status.replica == asked.replica {
        learn(status, of: asked.group)
      }
      return true
    }
    guard operation == query else { return false }
    let before = configuration?.number
    (query, configuration) = (nil, nil)
    if case .reply(.configuration(let newest, _, _)) = outcome,
      before ?? newest.number == newest.number
    {
      configuration = newest
    }
    return true
  }

  private mutating func learn(_ status: NodeStatus, of group: GroupID) {
    let missing = Set(status.shards.filter { $0.status == .pulling }.map(\.shard.index))
    for (shard, assignment) in (configuration?.shards ?? []).enumerated() {
      if assignment.owner == group, status.configuration >= assignment.since,
        !missing.contains(shard)
      {
        arrived.insert(shard)
      }
      // A group adopts the configuration in which it loses a shard only when it has that shard.
      if assignment.source == group, status.configuration >= assignment.left {
        reachedSource.insert(shard)
      }
    }
  }
}
