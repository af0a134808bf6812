import KVBasics
import KVClerk
import KVShardMap

/// Upgrades the servers of a cluster one by one during a run, and then confirms the upgrade, so
/// that groups use the newest features.
final class SwarmUpgrader: SwarmUser {
  private let restart: (SimulatedHost) -> Void
  /// The servers that still run the old program.
  private var old: [SimulatedHost] = []
  private var unconfirmed: [GroupID]

  /// The feature level of the old program.
  private static let oldLevel = FeatureLevel.three

  /// - Parameter restart: ends a server's process and starts it again later.
  init(
    _ cluster: SimulatedCluster, _ options: SwarmOptions, generator: SeededGenerator,
    restart: @escaping (SimulatedHost) -> Void
  ) {
    self.restart = restart
    unconfirmed = cluster.plan.groups.dropFirst().map(\.id)
    super.init(cluster, options, generator: generator)
    for replica in cluster.replicas where self.generator.chance(0.7) {
      cluster.programLevels[replica.host.index] = Self.oldLevel
      old.append(replica.host)
    }
  }

  func begin() {
    pause(options.upgradePause) { [unowned self] in next() }
  }

  private func next() {
    guard old.isEmpty else {
      let host = old.remove(at: generator.next(in: 0..<old.count))
      cluster.programLevels[host.index] = .newest
      restart(host)
      return begin()
    }
    guard let group = unconfirmed.first else { return }
    ask(.query(nil)) { [unowned self] outcome in
      guard case .reply(.configuration(let configuration, _, _)) = outcome,
        let record = configuration.record(of: group)
      else { return begin() }
      ask(.membership(group, record, .raise(to: .newest))) { [unowned self] outcome in
        if case .reply(.done) = outcome {
          counters[.upgradedGroups] += 1
          unconfirmed.removeFirst()
        } else {
          // It may be the turn of another group while this one has no leader.
          unconfirmed.append(unconfirmed.removeFirst())
        }
        begin()
      }
    }
  }
}
