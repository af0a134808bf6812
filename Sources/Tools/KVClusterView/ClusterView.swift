import KVShardMap
import KVWire

/// The combined status of all nodes of a cluster.
package struct ClusterView: Sendable {
  package var configuration: Configuration?
  /// Why the configuration is missing or comes from another node than a controller.
  package var problem: String?
  /// Why a node that runs gave no status, such as a wrong password. Silent replicas may then be
  /// healthy.
  var refusal: String?
  /// The hosts whose supervisors have answered.
  var runningHosts: Set<String> = []
  /// The controllers first, then the groups in ascending order.
  package var groups: [GroupView]
  package var moves: [Move]
  /// Shards that no group serves now.
  package var gaps: [Gap]

  /// A shard that is moving to another group, or being copied for that.
  package struct Move: Hashable, Sendable {
    package var shard: ShardID
    package var from: GroupID
    package var to: GroupID
    /// `Waiting`, `Copying`, `Pulling`, `GCing` or `BePulling`.
    package var state: String
    /// Progress of the copy that is made while `from` still serves the shard.
    package var copy: NodeStatus.CopyReport?
    /// Why the copy does not start.
    package var obstacle: String?
  }

  /// Shards without service that have the same owner and wait for the same source.
  package struct Gap: Hashable, Sendable {
    package var shards: [Int]
    /// ``GroupID/none``: they have no owner.
    package var owner: GroupID
    package var source: GroupID
  }

  package init(
    _ configuration: Configuration?, _ problem: String?, controllers: [String],
    _ statuses: [String: NodeStatus]
  ) {
    self.configuration = configuration
    self.problem = problem
    groups = [GroupView(group: .none, isMember: true, addresses: controllers, statuses)]
    for (group, record, word) in configuration?.allGroups ?? [] {
      groups.append(
        GroupView(
          group: group, isMember: word == "member", addresses: record.replicas.map(\.peer),
          statuses))
    }
    // Without controllers, no node may be able to tell of the groups that came last.
    if problem != nil || configuration == nil {
      let last = groups.map(\.group).max() ?? .none
      let later = statuses.values.filter {
        configuration?.hasOutlived($0.group, lastStamp: $0.lastStamp) != true
      }
      for group in Set(later.map(\.group)).sorted() where group > last {
        groups.append(GroupView(group: group, isMember: true, addresses: [], statuses))
      }
    }
    moves = []
    gaps = []
    moves = findMoves()
    gaps = findGaps()
  }

  /// Milliseconds since a controller last confirmed the configuration to a group; `nil`: it comes
  /// from a controller, or no group knows.
  package var configurationAge: UInt64? {
    guard problem != nil else { return nil }
    return groups.lazy.compactMap { view in
      view.leader.flatMap { leader in
        leader.configuration == configuration?.number ? leader.controllers.silentMilliseconds : nil
      }
    }.min()
  }

  package func view(of group: GroupID) -> GroupView? { groups.first { $0.group == group } }

  private func findGaps() -> [Gap] {
    var found: [Gap] = []
    let served = Dictionary(groups.dropFirst().map { ($0.group, $0.served) }) { first, _ in first }
    for (index, shard) in (configuration?.shards ?? []).enumerated() {
      // The old owner may serve a shard until the new one starts to fetch it.
      let isServed = [shard.owner, shard.source].contains { group in
        served[group]?.contains(ShardID(index)) == true
      }
      if isServed { continue }
      let place = found.firstIndex { $0.owner == shard.owner && $0.source == shard.source }
      if let place {
        found[place].shards.append(index)
      } else {
        found.append(Gap(shards: [index], owner: shard.owner, source: shard.source))
      }
    }
    return found
  }

  private func findMoves() -> [Move] {
    guard let configuration else { return [] }
    var found: [ShardID: Move] = [:]
    for view in groups where view.group != .none {
      for report in view.freshest?.shards ?? []
      where report.shard.index < configuration.shards.count {
        let assignment = configuration.shards[report.shard.index]
        switch report.status {
        // `copies(of:)` lists these.
        case .settled, .copying: break
        case .pulling, .gcing:
          found[report.shard] = Move(
            shard: report.shard, from: assignment.source, to: view.group,
            state: report.status.name)
        case .bePulling:
          if found[report.shard] != nil { break }
          found[report.shard] = Move(
            shard: report.shard, from: view.group, to: assignment.owner,
            state: report.status.name)
        }
      }
    }
    for (index, assignment) in configuration.shards.enumerated() {
      let shard = ShardID(index)
      guard found[shard] == nil, let owner = groups.first(where: { $0.group == assignment.owner }),
        owner.group != .none, owner.unapplied == nil, let status = owner.freshest,
        status.configuration < assignment.since
      else { continue }
      found[shard] = Move(
        shard: shard, from: assignment.source, to: assignment.owner, state: "Waiting")
    }
    for move in copies(of: configuration) where found[move.shard] == nil {
      found[move.shard] = move
    }
    return found.values.sorted { $0.shard < $1.shard }
  }

  /// Without groups that left and hold no data.
  package var present: [GroupView] {
    groups.filter { view in
      if view.isMember || view.freshest?.shards.isEmpty == false { return true }
      let isSource = moves.contains { $0.from == view.group }
      return isSource
        || configuration?.shards.contains { $0.owner == .none && $0.source == view.group } == true
    }
  }
}

extension Configuration {
  /// Members, then former members that still hold data.
  package var allGroups: [(GroupID, GroupRecord, String)] {
    groups.sorted { $0.key < $1.key }.map { ($0.key, $0.value, "member") }
      + departed.sorted { $0.key < $1.key }.map { ($0.key, $0.value, "left") }
  }
}
