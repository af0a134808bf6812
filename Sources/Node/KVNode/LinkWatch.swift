import KVBasics
import KVRaftMessages
import KVWire

/// When this replica has last heard from each other member. Followers send each other nothing
/// else, so a cut between them would otherwise only show when their leader has failed. Times are
/// monotonic nanoseconds.
struct LinkWatch: Sendable {
  /// The time between two ``WireMessage/alive``.
  private static let pause = 1_000 * nanosecondsPerMillisecond

  private var heardAt: [ReplicaID: UInt64] = [:]
  /// When to send the next ones.
  private(set) var deadline = UInt64.max

  /// Watches these replicas from now on, and no others.
  mutating func follow(_ replicas: [ReplicaID], now: UInt64) {
    heardAt = Dictionary(uniqueKeysWithValues: replicas.map { ($0, heardAt[$0] ?? now) })
    deadline = replicas.isEmpty ? .max : min(deadline, now)
  }

  mutating func heard(_ replica: ReplicaID, now: UInt64) {
    if heardAt[replica] != nil { heardAt[replica] = now }
  }

  mutating func sent(now: UInt64) { deadline = now + Self.pause }

  /// This replica could hear nothing for so long.
  mutating func wasBusy(for duration: UInt64) { heardAt = heardAt.mapValues { $0 + duration } }

  /// In ascending order of the replicas.
  func report(now: UInt64) -> [NodeStatus.Peer] {
    heardAt.sorted { $0.key < $1.key }.map {
      NodeStatus.Peer(
        replica: $0.key, silentMilliseconds: (now - min(now, $0.value)) / nanosecondsPerMillisecond)
    }
  }
}
