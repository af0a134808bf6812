import KVBasics
import KVClerk
import KVControllerService
import KVJournal
import KVLinks
import KVNode
import KVRaftMessages
import KVServices
import KVShardMap
import KVShardService

/// A cluster in a ``Simulator``: controllers, groups and clients, with checks of all their rules.
package final class SimulatedCluster {
  package struct Replica {
    package let host: SimulatedHost
    /// The position of its group in ``ClusterPlan/groups``.
    package let group: Int
    package internal(set) var member: ReplicaAddress
    /// The replica's number in its group, counted from 1.
    package let number: Int
    package var node: (any SimulatedNode)? { host.process?.simulatedNode }
  }

  package struct Client {
    package let host: SimulatedHost
    package let process: ClerkProcess
  }

  package let simulator: Simulator
  package let plan: ClusterPlan
  package let settings: NodeSettings
  @exclusivity(unchecked) package internal(set) var replicas: [Replica] = []
  package private(set) var clients: [Client] = []
  @exclusivity(unchecked) package internal(set) var watches: [GroupWatch] = []
  package private(set) var migrations = 0
  package internal(set) var quorumChecks = 0
  /// The number of turns that took each ``RarePath``.
  @exclusivity(unchecked) package private(set) var rarePaths = Array(
    repeating: 0, count: RarePath.allCases.count)

  /// Of this number of commits, one is checked against the disks.
  package var quorumCheckInterval = 25
  /// States are compared at the applied indexes that are multiples of this number.
  package var hashInterval: UInt64 = 32

  /// Whether bits in the memory of replicas were flipped, so that their states may differ until the
  /// replicas notice it.
  package private(set) var flipsBits = false

  /// The feature levels of the hosts' programs, which apply from their next start. Other hosts have
  /// the newest level.
  package var programLevels: [Int: FeatureLevel] = [:]

  /// Where hosts find their groups: those whose replicas replace lost ones without an operator.
  var places: [Int: GroupPlaces] = [:]

  /// The position of each host's replica in ``replicas``; `nil` for the hosts of clients.
  @exclusivity(unchecked) private var replicaOfHost: [Int?] = []
  let ledger = WriteLedger()
  /// The positions of groups that may have lost committed entries and have reported it.
  var unwatched: Set<Int> = []
  /// Called with a leader that has appended a membership to its log.
  package var didChangeMembership: ((SimulatedHost) -> Void)?
  /// The index of the membership in force when each of ``replicas`` was last checked.
  @exclusivity(unchecked) var membershipSeen:
    [(life: HostLife, index: LogIndex, isCommitted: Bool)?] = []
  private var lastCommit: [LogIndex] = []
  /// When each group last lost a replica for good, in virtual nanoseconds.
  var lostAt: [Int: UInt64] = [:]
  /// The replicas that new ones are replacing without an operator, by the hosts of the new ones.
  package internal(set) var successors: [Int: ReplicaID] = [:]
  /// The number of active requests for changing the members of each group, and the time when the
  /// last one ended.
  var changesOpen: [Int: Int] = [:]
  var changeEndedAt: [Int: UInt64] = [:]
  /// The last time when an operator stopped waiting for a change that may still be made.
  var changeLostAt: [Int: UInt64] = [:]
  /// The group that serves each shard, as seen by the replica that has applied the most entries.
  var server: [GroupID]
  private var commitsSeen = 0

  package init(plan: ClusterPlan, settings: NodeSettings, seed: UInt64) {
    self.plan = plan
    var settings = settings
    settings.controllers = plan.controllerAddresses
    settings.tellsWhatIsApplied = true
    self.settings = settings
    simulator = Simulator(seed: seed)
    server = Array(repeating: .none, count: plan.layout.shardCount)
    for (position, group) in plan.groups.enumerated() {
      watches.append(makeWatch(group))
      lastCommit.append(.zero)
      for number in group.members.indices { addReplica(position, number + 1) }
    }
    simulator.didTurn = { [unowned self] host, effects in observe(host, effects) }
    simulator.missedItsRemoval = { [unowned self] in missedItsRemoval($0) }
  }

  func makeWatch(_ group: ClusterPlan.Group) -> GroupWatch {
    GroupWatch(
      group: group.id, members: Membership(voters: group.members.map(\.id)), ledger: ledger
    ) { [unowned simulator] message in
      simulator.fail(.wrongResult, "group \(group.id): \(message)")
    }
  }

  private func addReplica(_ position: Int, _ number: Int) {
    let group = plan.groups[position]
    let member = plan.member(of: group, number)
    let isController = group.id == .none
    let host = simulator.addHost(
      name: ClusterPlan.name(group.id, number), address: member.peer
    ) { [unowned simulator, unowned self] host, now in
      let seed = simulator.generator.next()
      var settings = self.settings
      settings.level = programLevels[host.index] ?? .newest
      settings.places = places[host.index]
      let note = { (text: String) in simulator.trace("\(host.name) [warning] \(text)") }
      let kind: any NodeService.Type =
        isController ? ControllerService.self : ShardGroupService.self
      return try NodeProcess(host, as: kind, settings, seed: seed, now: now, note: note)
    }
    if !member.redis.isEmpty {
      simulator.network.listenForRedis(at: member.redis, on: host.index)
    }
    let replica = Replica(host: host, group: position, member: member, number: number)
    while replicaOfHost.count < host.index { replicaOfHost.append(nil) }
    replicaOfHost.append(replicas.count)
    replicas.append(replica)
    membershipSeen.append(nil)
    format(replica, isJoiner: number > group.members.count)
  }

  /// Creates the data folder of a replica, as `init` does.
  func format(_ replica: Replica, isJoiner: Bool, isRebuilt: Bool = false) {
    let identity = plan.identity(
      of: plan.groups[replica.group], member: replica.member, folder: replica.host.folder,
      isJoiner: isJoiner)
    do {
      let effects = Journal.format(
        identity, settings: settings.journal, rebuild: isRebuilt ? Rebuild() : nil)
      for effect in effects {
        try replica.host.disk.execute(effect)
      }
    } catch {
      simulator.fail(.wrongResult, "\(replica.host.name) cannot be created: \(error)")
    }
  }

  /// Adds a replica that is to join an existing group. It is not started yet.
  package func addJoiner(to position: Int) -> Replica {
    addReplica(position, 1 + replicas.count { $0.group == position })
    let replica = replicas[replicas.count - 1]
    replica.host.disk.remembersWrites = replicas[0].host.disk.remembersWrites
    return replica
  }

  /// Deletes the folder of a replica that is down. With `remade` a new folder is created under the
  /// old id: like the first one, or with `isJoiner` for joining the existing group.
  package func loseFolder(of replica: Replica, remade: Bool, isJoiner: Bool) {
    invariant(!replica.host.isUp, "\(replica.host.name) is running while its folder is lost")
    replica.host.disk.loseEverything()
    replica.host.isWiped = true
    replica.host.folder += 1
    simulator.trace(
      "\(replica.host.name) lost its folder\(remade ? ", which is created again" : "")")
    if remade { format(replica, isJoiner: isJoiner) }
  }

  package func isReplica(_ host: Int) -> Bool {
    host < replicaOfHost.count && replicaOfHost[host] != nil
  }

  package func startAll() {
    for replica in replicas { simulator.start(replica.host) }
  }

  /// Adds a client on a machine of its own.
  package func addClient(_ clerkSettings: ClerkSettings = ClerkSettings()) -> Client {
    var clerkSettings = clerkSettings
    clerkSettings.bugs = settings.bugs
    let clerk = Clerk(
      settings: clerkSettings, controllers: plan.controllerAddresses, cluster: plan.cluster,
      portKind: PortKind(rawValue: 0), seed: simulator.generator.next())
    let client = Client(
      host: simulator.addHost(name: "client\(clients.count + 1)", address: nil),
      process: ClerkProcess(clerk))
    client.process.didSpin = { [unowned simulator, name = client.host.name] problem in
      simulator.fail(.noProgress, "\(name) \(problem)")
    }
    simulator.start(client.host, with: client.process)
    clients.append(client)
    return client
  }

  /// Submits an operation of the client. `completion` receives the result.
  package func submit(
    _ operation: ClerkOperation, by client: Client, timeout: UInt64,
    completion: @escaping (ClerkOutcome) -> Void
  ) {
    client.process.submit(operation, timeout: timeout, completion: completion)
    simulator.wake(client.host)
  }

  package func replicas(of group: GroupID) -> [Replica] {
    replicas.filter { plan.groups[$0.group].id == group }
  }

  /// Flips a bit in the memory of a running replica, in a shard group in the value of the given
  /// key.
  /// - Returns: whether the value exists.
  package func flipBit(_ bit: Int, ofValueOf key: [UInt8], in replica: Replica) -> Bool {
    guard let node = replica.node, node.flipBit(bit, ofValueOf: key) else { return false }
    flipsBits = true
    replica.host.hasFlippedBit = true
    simulator.trace("\(replica.host.name) has a bit flipped in its memory")
    return true
  }

  /// How often a group reported that it had continued from restored copies, or a replica that its
  /// group had. If two leaders had the same term, the comparison of states finds this.
  var toldOfCopies: Int {
    let paths = [RarePath.beganFromCopies, .contradicted, .statesDiffered]
    return paths.reduce(0) { $0 + rarePaths[Int($1.rawValue)] }
  }

  /// The newest configuration that any controller applied.
  package var configuration: ConfigNumber { watches[0].configuration }

  /// The replica of a group that leads in the highest term.
  package func leader(of group: GroupID) -> Replica? {
    replicas(of: group).filter { $0.node?.observation.role == .leader }.max {
      ($0.node?.observation.term ?? .zero) < ($1.node?.observation.term ?? .zero)
    }
  }

  private func observe(_ host: SimulatedHost, _ effects: NodeEffects) {
    guard host.index < replicaOfHost.count, let index = replicaOfHost[host.index],
      !host.isAbandoned, let node = replicas[index].node
    else { return }
    if effects.rarePaths.contains(.damageFound), !host.isDamaged {
      simulator.fail(.wrongResult, "\(host.name) reports a damaged file that is not damaged")
    }
    if effects.rarePaths.contains(.statesDiffered), !flipsBits, !host.mayBeContradicted {
      simulator.fail(.wrongResult, "\(host.name) found replicas with different states")
    }
    if !effects.rarePaths.isEmpty {
      for (path, kind) in RarePath.allCases.enumerated() where effects.rarePaths.contains(kind) {
        rarePaths[path] += 1
      }
    }
    let position = replicas[index].group
    if unwatched.contains(position) { return checkForgetful(node, of: plan.groups[position].id) }
    let watch = watches[position]
    let observation = node.observation
    let wasFurthest = watch.furthest
    watch.appliedClock = max(watch.appliedClock, node.appliedClock)
    let before = watch.membershipShown(by: host.index)
    host.doubts = observation.trust.doubts
    if host.isDamaged, host.sync == nil, observation.trust.cause == nil {
      simulator.noteRepaired(host)
    }
    for next in effects.memberships { noteCommitted(next, of: replicas[index]) }
    noteMembership(observation, of: index, node)
    watch.observeReads(
      effects, host: host.index, incarnation: host.incarnation, name: host.name)
    watch.observe(
      observation, life: HostLife(host), incarnation: host.incarnation,
      isSettled: host.sync == nil, name: host.name)
    for command in effects.applied { watch.applied(command, name: host.name) }
    watch.answered(effects.answered, name: host.name)
    guard !effects.applied.isEmpty else { return }
    if observation.appliedIndex.rawValue % hashInterval == 0, !flipsBits {
      watch.hash(
        node.stateHash(), at: observation.appliedIndex, host: host.index, name: host.name)
    }
    if observation.appliedIndex > wasFurthest {
      if watch.group != .none { checkServers(node, watch, isBehind: observation.isBehind) }
      commitsSeen += 1
      if commitsSeen % quorumCheckInterval == 0 {
        // A leader may commit entries both before and after it proposes another membership in one
        // turn.
        let isProposed = observation.membershipIndex > observation.commitIndex
        let former = isProposed ? before : nil
        checkQuorum(
          position, observation.commitIndex,
          of: observation.role == .leader
            ? node.membership : watch.memberships.membership(at: observation.commitIndex),
          or: observation.role == .leader ? former : nil)
      }
    }
  }

  /// Checks that at most one group serves a shard, according to the committed entries of each
  /// group.
  private func checkServers(_ node: any SimulatedNode, _ watch: GroupWatch, isBehind: Bool) {
    guard watch.takeMigration() else { return }
    var served: [Bool] = Array(repeating: false, count: server.count)
    // A recovered group does not serve clients at first. It is checked again when it does.
    watch.didMigrate = isBehind
    for report in isBehind ? [] : node.shardReports()
    where report.isOwned && report.shard.index < served.count {
      served[report.shard.index] = report.status == .settled || report.status == .gcing
    }
    for shard in served.indices {
      if served[shard] {
        if server[shard] != .none, server[shard] != watch.group {
          simulator.fail(
            .wrongResult, "groups \(server[shard]) and \(watch.group) both serve shard \(shard)")
        }
        if server[shard] != watch.group { migrations += 1 }
        server[shard] = watch.group
      } else if server[shard] == watch.group {
        server[shard] = .none
      }
    }
  }

  /// The state of every replica and of the waiting operations, one line each, for reports.
  package var summary: String {
    let waiting = clients.flatMap { client in
      client.process.report.map { "\(client.host.name): \($0)" }
    }
    return
      (replicas.map { replica in
        let shards = replica.node?.shardReports().map {
          "\($0.shard)\($0.isOwned ? "" : "(not owned)"):\($0.status.name)"
        }
        return "\(replica.host.name): \(replica.node?.summary ?? "down") "
          + (shards ?? []).joined(separator: " ")
      } + waiting).joined(separator: "\n")
  }
}
