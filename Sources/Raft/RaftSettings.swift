import KVBasics

/// The settings for the consensus of one group. A tick takes ``RaftSettings/tickMilliseconds``.
package struct RaftSettings: Sendable {
  package static let tickMilliseconds: UInt64 = 10
  package static let tickNanoseconds = tickMilliseconds * nanosecondsPerMillisecond

  /// Ticks between heartbeats: 100 ms, so ten per second.
  package var heartbeatTicks = 10
  /// Ticks without a leader before an election, chosen at random for each one.
  package var electionTicks = 50...100
  /// The most bytes of entries in one AppendEntries; a single entry may be larger.
  package var appendBytesMax = 1 << 20
  /// The most AppendEntries on their way to one follower.
  package var appendsInFlightMax = 64
  /// The most bytes of entries on their way to one follower.
  package var bytesInFlightMax = 8 << 20
  /// The most bytes of proposals that are not committed. Above that, ``RaftNode/refusal(bytes:)``
  /// reports it.
  package var uncommittedBytesMax = 64 << 20
  /// How many entries stay in memory although nobody needs them, and in the log although a snapshot
  /// contains them: they are for followers that are slightly behind.
  package var retainedEntries = 4_096
  package var retainedBytesMax = 1 << 20
  /// The most bytes of durable entries that stay in memory because they must still be applied, or
  /// sent to a follower.
  package var neededBytesMax = 10 << 20
  /// For how many ticks a leader keeps the log for a follower that does not answer: 10 minutes.
  package var absenceTicksMax = 60_000
  /// After this many ticks without progress, a follower no longer counts as catching up: 10 s.
  package var catchUpPatienceTicks = 1_000
  /// The most entries that a learner may lack to be promoted. They must also be sent or in
  /// memory, have no more than ``bytesInFlightMax`` bytes, and not contain the newest membership.
  package var promotionLagMax: UInt64 = 4_096
  /// After this many ticks without progress of its disk, a leader transfers the leadership: 1 s.
  package var diskPatienceTicks = 100
  /// The most bytes of committed entries in one ``Ready``; a single entry may be larger.
  package var committedBytesMax = 4 << 10
  /// Whether leaders answer reads without asking other replicas, while a quorum has recently
  /// promised to elect no other leader. Only replicas with the same setting make such promises, and
  /// only those count that are at least as long as the leader's own shortest election timeout.
  package var leaseReads = false
  /// By how many percent one replica's clock may run faster than another's, so that reads under a
  /// lease are still linearizable.
  package var clockDriftPercentMax: UInt64 = 25
  /// Whether a replica without any term or entry starts an election only if every voter of its
  /// first membership grants it, which shows that all are equally new. Otherwise replicas with new
  /// folders, each of which the group refuses, could form a quorum of the initial membership, and
  /// start the group again without its data.
  package var firstElectionNeedsAll = false
  /// Up to how many terms a replica skips, at random, in elections before it has heard of a leader.
  /// If its disk was restored as a whole, it could otherwise win a term again in which it has led
  /// before: its entries would replace others of the same term and index without a trace.
  package var termsSkippedMax = 0
  package var bugs: PlantedBugs = []

  package init() {}

  /// How long a leader may rely on a voter's promise, counted from the message that the voter
  /// answered, in nanoseconds of the leader's clock. This is the shortest election timeout on the
  /// fastest clock, minus one tick, because the voter's first tick may come at once.
  package var leaseNanoseconds: UInt64 {
    let ticks = UInt64(max(electionTicks.lowerBound - 1, 0))
    let promise = ticks * Self.tickMilliseconds * nanosecondsPerMillisecond
    if bugs.contains(.leaseOutlivesClockDrift) { return promise }
    return promise / (100 + clockDriftPercentMax) * 100
  }

  /// For how long a replica elects no other leader after a leader's message, by its own clock.
  var promiseMilliseconds: UInt64 {
    UInt64(max(electionTicks.lowerBound, 0)) * Self.tickMilliseconds
  }
}
