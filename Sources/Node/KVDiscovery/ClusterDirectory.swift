import KVBasics
import KVClerk
import KVJournal
import KVPorts
import KVRaftMessages
import KVRedisCommands
import KVShardMap
import KVWire

/// The owners of all slots and their addresses, for Redis clients. The map is made from the
/// configuration, from this node's knowledge of its own group, and from reports of the other
/// groups' leaders.
package struct ClusterDirectory: Sendable {
  /// The sources of a ``ClusterMap``: while they are equal, so is the map.
  private struct Sources: Hashable, Sendable {
    var configuration: ConfigNumber
    var membership: UInt64
    var leader: ReplicaID?
    /// The revision of ``GroupLeaders``.
    var leaders: UInt64
    var olderGroups: Int
  }

  private let anchor = Anchor()
  private let identity: ReplicaIdentity
  /// The time between two requests to another group, in nanoseconds.
  private let pause: UInt64
  private var leaders = GroupLeaders()
  /// The members of this node's own group.
  private var members: [ReplicaAddress]
  private var membership: UInt64?
  private var leader: ReplicaID?
  private var mapOf: Sources?
  /// The groups that have last reported a feature level without transactions over several groups.
  private var olderGroups: Set<GroupID> = []
  /// Whether the other groups must be asked.
  private var asksOthers = false
  private var isRoundDue = false

  /// `pause` is the time between two requests to another group, in nanoseconds.
  package init(_ identity: ReplicaIdentity, pause: UInt64) {
    self.identity = identity
    self.pause = pause
    members = identity.members
  }

  private var own: ReplicaAddress? {
    members.first { $0.id == identity.replica }
      ?? identity.members.first { $0.id == identity.replica }
  }

  /// The address of this node for Redis clients; empty: none.
  package var ownAddress: String { own?.redis ?? "" }

  /// The address of this node for other nodes; empty: unknown.
  package var ownPeerAddress: String { own?.peer ?? "" }

  /// In all these groups, at least how many replicas besides the leader have every acknowledged
  /// write; `nil`: not all of their leaders have answered.
  package func followersOfMajority(in groups: [GroupID]) -> Int? {
    let known = groups.compactMap { leaders.followersOfMajority(in: $0) }
    return known.count < groups.count ? nil : known.min() ?? 0
  }

  /// Whether a member is known to be below feature level 5.
  package func knowsOlderGroup(in configuration: borrowing Configuration) -> Bool {
    !olderGroups.isEmpty && olderGroups.contains { configuration.groups[$0] != nil }
  }

  /// The health of a replica in this node's own group.
  package func health(of replica: ReplicaID) -> ClusterMap.Health {
    leaders.health(of: replica, in: identity.group)
  }

  /// The addresses of all other nodes with data, as far as they are known.
  package func otherNodes(_ configuration: Configuration) -> [String] {
    var seen: Set<ReplicaID> = [identity.replica]
    var addresses: [String] = []
    for replica in members + configuration.groupIDs.flatMap({ replicas(of: $0, configuration) })
    where seen.insert(replica.id).inserted && !replica.peer.isEmpty {
      addresses.append(replica.peer)
    }
    return addresses
  }

  /// The addresses of the other replicas of this group.
  package var otherMembers: [String] {
    members.filter { $0.id != identity.replica && !$0.peer.isEmpty }.map(\.peer)
  }

  /// The same without the nodes of this group.
  package func nodesOfOtherGroups(_ configuration: Configuration) -> [String] {
    let own = Set(members.map(\.peer))
    return otherNodes(configuration).filter { !own.contains($0) }
  }

  /// The replicas of a group, as its leader reports them or as they are registered.
  private func replicas(of group: GroupID, _ configuration: Configuration) -> [ReplicaAddress] {
    leaders.replicas(of: group) ?? configuration.groups[group]?.replicas ?? []
  }

  // Learning.

  /// Whether the other groups must be asked although this node has no client. This happens half as
  /// often.
  package func isWatchDue(_ now: UInt64) -> Bool { now >= leaders.nextRound.addingClamped(pause) }

  /// Notes who leads this group.
  /// - Parameter isUsed: whether anybody needs the map. The members are always needed, because
  ///   answers to other nodes name this node's address.
  /// - Returns: whether it needs ``learn(_:_:)`` before it can continue.
  package mutating func note(_ replica: ReplicaState, isUsed: Bool) -> Bool {
    if isUsed { leader = replica.leader }
    isRoundDue = isUsed && replica.now.monotonic >= leaders.nextRound && !replica.isDraining
    return isRoundDue || membership != replica.membershipRevision
  }

  /// Takes the state of this node, and begins a round of requests if one is due.
  package mutating func learn(_ report: ServerReport, _ replica: ReplicaState) {
    members = report.status.replicas
    membership = replica.membershipRevision
    let now = replica.now.monotonic
    guard isRoundDue else { return }
    leaders.beginRound(now, pause: pause)
    asksOthers = true
    if replica.isLeader {
      leaders.hear(
        from: identity.replica, of: identity.group, report.followers,
        firstIndex: report.status.firstIndex,
        voters: [report.status.voters, report.status.outgoing], now: now)
    } else if !members.contains(where: { $0.id == leader }) {
      leaders.noteUnled(identity.group, since: now)
    }
    leaders.judge(now)
  }

  /// Asks the groups for their leaders and the state of their replicas, and this group's leader for
  /// the latter, unless only the others matter.
  package mutating func ask(
    _ clerk: inout Clerk, _ configuration: Configuration, _ now: Moment, onlyOthers: Bool = false
  ) {
    guard asksOthers else { return }
    asksOthers = false
    if !onlyOthers, leader != identity.replica, let own = members.first(where: { $0.id == leader }),
      !leaders.isAsked(identity.group)
    {
      ask(own, of: identity.group, &clerk, now)
    }
    let others = configuration.groupIDs.filter { $0 != identity.group }
    for group in leaders.groupsToAsk(of: others) {
      let replicas = replicas(of: group, configuration)
      guard let replica = leaders.replica(to: group, among: replicas) else { continue }
      ask(replica, of: group, &clerk, now)
    }
  }

  private mutating func ask(
    _ replica: ReplicaAddress, of group: GroupID, _ clerk: inout Clerk, _ now: Moment
  ) {
    let question = clerk.submit(
      .status(address: replica.peer), for: .directory, deadline: now.monotonic + 2 * pause, now: now
    )
    leaders.asked(replica.id, of: group, as: question, now: now.monotonic)
  }

  /// Takes the result of a request.
  package mutating func answered(_ question: OperationID, _ outcome: ClerkOutcome, now: UInt64) {
    var status: NodeStatus?
    if case .reply(.status(let answer)) = outcome { status = answer }
    if let status, status.role == .leader {
      if !status.level.allowsCrossGroupTransactions {
        olderGroups.insert(status.group)
      } else {
        olderGroups.remove(status.group)
      }
    }
    leaders.finished(question, status, now: now)
    leaders.judge(now)
  }

  // The map.

  /// Whether the latest map is still right for the configuration with this number.
  @inline(__always)
  package func isCurrent(at number: ConfigNumber) -> Bool { sources(number) == mapOf }

  @inline(__always)
  private func sources(_ number: ConfigNumber) -> Sources {
    Sources(
      configuration: number, membership: membership ?? 0, leader: leader, leaders: leaders.revision,
      olderGroups: olderGroups.count)
  }

  /// Returns the map for the present facts.
  package mutating func refresh(_ configuration: Configuration) -> ClusterMap {
    mapOf = sources(configuration.number)
    return makeMap(configuration)
  }

  private func makeMap(_ configuration: Configuration) -> ClusterMap {
    var slots: [GroupID: [ClosedRange<Int>]] = [:]
    var epochs: [GroupID: UInt64] = [:]
    for index in configuration.shards.indices {
      let assignment = configuration.shards[index]
      let range = configuration.layout.slots(of: ShardID(index))
      guard assignment.owner != .none, !range.isEmpty else { continue }
      let added = range.lowerBound...range.upperBound - 1
      if let last = slots[assignment.owner]?.last, last.upperBound + 1 == added.lowerBound {
        slots[assignment.owner]?.removeLast()
        slots[assignment.owner]?.append(last.lowerBound...added.upperBound)
      } else {
        slots[assignment.owner, default: []].append(added)
      }
      epochs[assignment.owner] = max(
        epochs[assignment.owner] ?? 0, assignment.since.rawValue)
    }
    let groups = configuration.groupIDs.map { group in
      makeGroup(group, configuration, slots: slots[group] ?? [], epoch: epochs[group] ?? 0)
    }
    return ClusterMap(
      groups: groups, epoch: configuration.number.rawValue, own: Self.nodeID(identity.replica))
  }

  private func makeGroup(
    _ group: GroupID, _ configuration: Configuration, slots: [ClosedRange<Int>], epoch: UInt64
  ) -> ClusterMap.Group {
    let isOwn =
      group == identity.group && configuration.groups[group]?.identity == identity.groupIdentity
    let replicas = isOwn ? members : replicas(of: group, configuration)
    // While a group has no leader, its slots still belong to the last one, which may have failed.
    let leaderID = (isOwn ? leader : nil) ?? leaders.leader(of: group)
    var nodes: [ClusterMap.Node] = []
    var place: Int?
    for replica in replicas {
      guard let redis = Endpoint(replica.redis) else { continue }
      if replica.id == leaderID { place = nodes.count }
      var node = ClusterMap.Node(
        id: Self.nodeID(replica.id), host: redis.host, port: redis.port,
        peerPort: Endpoint(replica.peer)?.port ?? 0)
      // A replica hears from its own leader by Raft, even while requests to others take long.
      if !isOwn || replica.id != leader { node.health = leaders.health(of: replica.id, in: group) }
      nodes.append(node)
    }
    // Any replica of another group redirects a client to its leader.
    if !isOwn, place == nil, !nodes.isEmpty {
      place = nodes.firstIndex { $0.health == .online } ?? 0
    }
    return ClusterMap.Group(slots: slots, nodes: nodes, leader: place, epoch: epoch)
  }

  /// The id of a replica in Redis' form with 40 digits. Replica ids are never reused.
  private static func nodeID(_ replica: ReplicaID) -> String {
    let digits = "\(replica)"
    return String((digits + digits + digits).prefix(40))
  }
}
