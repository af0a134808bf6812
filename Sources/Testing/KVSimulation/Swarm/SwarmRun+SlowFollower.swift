import KVBasics
import KVClerk
import KVRaftMessages
import KVShardMap

extension SwarmOptions {
  /// By a generator of its own, so that the seed's other choices do not depend on it.
  static func drawSlowFollower(seed: UInt64) -> Bool {
    var generator = SeededGenerator(seed: seed ^ 0x5107_F011_03E2)
    return generator.chance(0.7)
  }

  /// Whether a few writes make snapshots that are frequent and have many sections.
  var hasSlowSnapshots: Bool { sectionBytes <= 2 << 10 && snapshotBytes <= 16 << 10 }
}

/// A follower that needs longer for a snapshot than its leader needs for the next one.
extension SwarmRun {
  /// How long everything that the follower sends is delayed, in nanoseconds.
  private static let followerDelay: UInt64 = 40_000_000
  /// How many snapshots would be due while one is sent.
  private static let snapshotsPerTransfer: UInt64 = 3

  /// Stops a follower until it needs a snapshot, and starts it behind a slow link. It must catch up
  /// although the writes never pause.
  func slowFollower() {
    for (group, shards) in heldShards() {
      guard let shard = shards.first, let leader = cluster.leader(of: group),
        let voters = leader.node?.membership.voters
      else { continue }
      let others = cluster.replicas(of: group).filter {
        voters.contains($0.member.id) && $0.host.isUp && $0.host.index != leader.host.index
      }
      guard others.count >= 2, others.count == voters.count - 1 else { continue }
      // A replica in doubt does not count, so the group would not survive the stop of another.
      wait("the end of all doubts in group \(group)", nil) { [self] in
        !others.contains(where: cluster.isInDoubt)
      }
      if slow(others[0], of: group, writing: shard) { return }
      let groups = cluster.plan.groups.dropFirst().map(\.id)
      wait("rest after a late move", nil) { [self] in cluster.disagreement(among: groups) == nil }
      if simulator.failure == nil { slowFollower() }
      return
    }
  }

  /// - Returns: `false` if the shard has moved away before the group has got a snapshot. The
  ///   controllers follow a change of weights only after a while.
  private func slow(
    _ follower: SimulatedCluster.Replica, of group: GroupID, writing shard: ShardID
  ) -> Bool {
    let writer = SteadyWriter(cluster, shard: shard)
    var leader: (any SimulatedNode)? { cluster.leader(of: group)?.node }
    simulator.trace("\(follower.host.name) is down, and will be slow")
    simulator.crash(follower.host, losesUnsynced: false, silently: false)
    let had = leader?.observation.lastIndex ?? .zero
    var stateBytes: UInt64 = 0
    var hasMoved = false
    writer.begin()
    defer { writer.end() }
    wait("a snapshot that \(follower.host.name) needs", nil) {
      stateBytes = leader?.snapshotBytes ?? 0
      hasMoved = leader?.shardReports().contains { $0.shard == shard && $0.isOwned } == false
      return hasMoved
        || stateBytes >= SteadyWriter.allBytes
          && leader?.observation.firstIndex ?? .zero > had.next
    }
    if hasMoved {
      simulator.start(follower.host)
      return false
    }

    let transfer = (stateBytes / UInt64(options.sectionBytes) + 1) * Self.followerDelay
    let interval = max(
      options.snapshotBytes, UInt64(Double(stateBytes) * cluster.settings.snapshotFactor))
    writer.pace(bytes: Self.snapshotsPerTransfer * interval, per: transfer)
    simulator.changeNetwork { $0.setExtraLatency(Int(Self.followerDelay), of: follower.host.index) }
    simulator.start(follower.host)
    // The leader is always a little ahead, so the goal is where it was at the previous look.
    var goal: LogIndex?
    wait(
      "the slow follower \(follower.host.name) to catch up while a client writes", nil,
      patience: Self.recoveryTime + 6 * transfer
    ) {
      defer { goal = leader?.observation.commitIndex }
      return goal.map { follower.node?.observation.appliedIndex ?? .zero >= $0 } ?? false
    }
    simulator.changeNetwork { $0.setExtraLatency(0, of: follower.host.index) }
    if simulator.failure == nil { counters[.slowFollowers] += 1 }
    return true
  }
}

/// Overwrites some keys of one shard in turn, at a rate that does not depend on the answers.
private final class SteadyWriter {
  private static let keyCount = 32
  private static let valueBytes = 800
  /// The size of the values of all keys.
  static let allBytes = UInt64(keyCount * valueBytes)

  private unowned let cluster: SimulatedCluster
  private let client: SimulatedCluster.Client
  private let keys: [[UInt8]]
  /// The time between two writes, in nanoseconds.
  private var pause: UInt64 = 10_000_000
  private var isWriting = false
  private var count = 0

  init(_ cluster: SimulatedCluster, shard: ShardID) {
    self.cluster = cluster
    client = cluster.addClient()
    // Shards by the first byte need all first bytes.
    let names = (0..<1 << 16).lazy.map {
      [UInt8($0 & 0xFF), UInt8($0 >> 8)] + Array("steady".utf8)
    }
    let layout = cluster.plan.layout
    keys = Array(names.filter { layout.shard(of: $0) == shard }.prefix(Self.keyCount))
  }

  func begin() {
    isWriting = true
    write()
  }

  func end() { isWriting = false }

  /// Writes so many bytes in each `duration` of nanoseconds.
  func pace(bytes: UInt64, per duration: UInt64) {
    pause = duration * UInt64(Self.valueBytes) / bytes
  }

  private func write() {
    guard isWriting else { return }
    count += 1
    let value = [UInt8](repeating: UInt8(truncatingIfNeeded: count), count: Self.valueBytes)
    cluster.submit(
      .write(key: keys[count % keys.count], .put(value: value)), by: client,
      timeout: SwarmRun.recoveryTime
    ) { _ in }
    cluster.simulator.after(pause) { [self] in write() }
  }
}
