import KVBasics
import KVRaftMessages
import KVShardMap
import KVWire

/// When this replica has last heard from each other member. Followers send each other nothing
/// else, so a cut between them would otherwise only show when their leader has failed. Times are
/// monotonic nanoseconds.
struct LinkWatch: Sendable {
  /// The time between two ``WireMessage/alive(hears:_:faults:)``.
  private static let pause = 1_000 * nanosecondsPerMillisecond

  /// For how long a message shows that a link works.
  private static let recentTime = 2_000 * nanosecondsPerMillisecond
  /// How long another replica must have had better links before it gets the leadership. A restart
  /// or a long command gives that impression for a shorter time.
  private static let handoverDelay = 3_000 * nanosecondsPerMillisecond
  /// Requests wait during each attempt, and the other replica may be unable to lead.
  private static let handoverPause = 30_000 * nanosecondsPerMillisecond

  private var heardAt: [ReplicaID: UInt64] = [:]
  /// Whom each member has said that it hears, and when.
  private var reports: [ReplicaID: (hears: [ReplicaID], wish: LeaderWish, at: UInt64)] = [:]
  /// The faults that each member has named at that time.
  private var faults: [ReplicaID: ReplicaFaults] = [:]
  private var better: (replica: ReplicaID, since: UInt64)?
  private var nextHandover: UInt64 = 0
  /// When to send the next ones.
  private(set) var deadline = UInt64.max

  /// Watches these replicas from now on, and no others.
  mutating func follow(_ replicas: [ReplicaID], now: UInt64) {
    heardAt = Dictionary(uniqueKeysWithValues: replicas.map { ($0, heardAt[$0] ?? now) })
    reports = reports.filter { replicas.contains($0.key) }
    faults = faults.filter { replicas.contains($0.key) }
    deadline = replicas.isEmpty ? .max : min(deadline, now)
  }

  mutating func heard(_ replica: ReplicaID, now: UInt64) {
    if heardAt[replica] != nil { heardAt[replica] = now }
  }

  /// Takes a member's ``WireMessage/alive(hears:_:faults:)``.
  mutating func take(_ hears: [ReplicaID], _ wish: LeaderWish, from replica: ReplicaID, now: UInt64)
  {
    guard heardAt[replica] != nil else { return }
    (heardAt[replica], reports[replica]) = (now, (hears, wish, now))
  }

  /// Takes the faults of the same message.
  mutating func take(_ named: ReplicaFaults, from replica: ReplicaID) {
    if heardAt[replica] != nil { faults[replica] = named }
  }

  /// The fault of a replica, as `witness` has lately told it.
  func fault(of replica: ReplicaID, toldBy witness: ReplicaID, now: UInt64) -> ReplicaFault? {
    guard let report = reports[witness], now < report.at + Self.recentTime else { return nil }
    return faults[witness]?[replica]
  }

  /// Whether a member has said that the leader should stay.
  var isLeaderKept: Bool { reports.values.contains { $0.wish == .keepLeader } }

  /// Whether a member is willing to lead, and hears all that the leader does.
  func mayLead(_ replica: ReplicaID, insteadOf own: ReplicaID, now: UInt64) -> Bool {
    guard let report = reports[replica], report.wish == .mayLead, now < report.at + Self.recentTime
    else { return false }
    return Set(heardLately(now: now) + [own]).isSubset(of: report.hears + [replica])
  }

  /// In ascending order.
  func heardLately(now: UInt64) -> [ReplicaID] {
    heardAt.filter { now < $0.value + Self.recentTime }.keys.sorted()
  }

  /// A follower that is cut off from its leader can neither wake blocked clients nor catch up. So
  /// the leader asks this once a second.
  /// - Returns: a candidate that reaches all the members that the leader does, and more.
  mutating func betterLeader(than own: ReplicaID, among candidates: [ReplicaID], now: UInt64)
    -> ReplicaID?
  {
    // Nobody reaches more than a leader whom all hear.
    let isHeardByAll =
      reports.count == heardAt.count
      && reports.values.allSatisfy { now < $0.at + Self.recentTime && $0.hears.contains(own) }
    if candidates.isEmpty || isHeardByAll {
      better = nil
      return nil
    }
    let recent = reports.filter { now < $0.value.at + Self.recentTime }.mapValues(\.hears)
    let reached = Set(heardLately(now: now).filter { recent[$0]?.contains(own) ?? true } + [own])
    let found = candidates.first { candidate in
      let links = (recent[candidate] ?? []).filter { recent[$0]?.contains(candidate) ?? true }
      return reached.contains(candidate) && reached.isStrictSubset(of: links + [candidate])
    }
    better = found.map { ($0, better?.replica == $0 ? better?.since ?? now : now) }
    guard let since = better?.since, now >= max(since + Self.handoverDelay, nextHandover) else {
      return nil
    }
    nextHandover = now + Self.handoverPause
    return found
  }

  /// Another replica leads, so the last handover, if any, has not failed.
  mutating func noteOtherLeader() { nextHandover = 0 }

  mutating func sent(now: UInt64) { deadline = now + Self.pause }

  /// This replica could hear nothing for so long.
  mutating func wasBusy(for duration: UInt64) { heardAt = heardAt.mapValues { $0 + duration } }

  /// In ascending order of the replicas.
  func report(now: UInt64) -> [NodeStatus.Peer] {
    let heard = heardLately(now: now)
    return heardAt.sorted { $0.key < $1.key }.map { replica, time in
      var peer = NodeStatus.Peer(
        replica: replica, silentMilliseconds: (now - min(now, time)) / nanosecondsPerMillisecond)
      if let report = reports[replica], now < report.at + Self.recentTime {
        peer.misses = heard.filter { $0 != replica && !report.hears.contains($0) }
      }
      return peer
    }
  }
}
