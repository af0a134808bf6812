import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVEventLoop
import KVJournal
import KVMachines
import KVReplicaRecovery
import KVShardMap
import KVStorage
import KVWire

/// `recover` for the folder of a stopped machine. After its start, the controllers do the rest.
/// - Parameter retired: the name of a retired folder from which its group is to continue.
func recoverMachine(
  at path: String, retired: String? = nil, _ command: ParsedCommand, _ inquiry: ReplicaInquiry
) throws {
  var recovery = try MachineRecovery(at: path, retired: retired, inquiry)
  guard recovery.isNeeded else {
    throw unchanged(
      path, (["no group can be recovered here."] + recovery.notes).joined(separator: "\n"))
  }
  EventLog.put(lines(recovery.consequences), on: STDOUT_FILENO)
  guard try isConfirmed(command, typing: recovery.host, "this machine's host") else { return }
  try recovery.carryOut()
  EventLog.put(
    "\(path) is recovered. Start this machine, and then new ones with it in their --join "
      + "(SHARDKV_JOIN). If 'shardkv-cli status' still names a group without a majority, follow "
      + "its advice.\n",
    on: STDOUT_FILENO)
}

/// What a recovery would do with each replica of a machine, by the answers of the other replicas.
private struct MachineRecovery {
  private let folder: MachineFolder
  private var file: MachineFile
  private let cluster: KnownCluster
  /// The replicas whose groups have lost their majorities, by the names of their folders.
  private var survivors: [(folder: String, replica: ReplicaRecovery)] = []
  /// The replicas that an interrupted command has recovered without telling the machine's file.
  private var unrecorded: [(folder: String, replica: ReplicaRecovery.Result)] = []
  /// The retired replica that the operator has chosen, and the present name of its folder.
  private var chosen: (retired: RetiredReplica, folder: String)?
  /// See ``RollCall/members``.
  private var callers: [String: Introduction] = [:]
  /// Whether no controller is left anywhere.
  private var rebuildsControllers = false
  /// The groups that need no other machine to be recovered before the controllers.
  private var settledGroups: Set<GroupID> = [.none]
  /// The feature levels of the groups that this machine has.
  private var levels: [FeatureLevel] = []
  /// The hosts of the other machines that have answered or called, in ascending order.
  private var compared: [String] = []
  /// Why the other replicas stay as they are, in sentences.
  private(set) var notes: [String] = []

  init(at path: String, retired: String?, _ inquiry: ReplicaInquiry) throws {
    folder = try MachineFolder(path)
    file = try MachineFolder.look(at: path, adopts: false).file
    guard let cluster = file.cluster else {
      throw unchanged(path, "this machine has not joined a cluster")
    }
    self.cluster = cluster
    if let retired { try choose(retired) }
    guard !file.replicas.isEmpty else {
      let kept = file.retired.filter { $0.folder != nil }.map(\.keptFolder).joined(separator: ", ")
      throw unchanged(
        path,
        "this machine has no replicas, so recover another one"
          + (kept.isEmpty
            ? ""
            : ". If none is left, run this command with a retired folder: \(kept)"))
    }
    callers = try inquiry.membersThatGreet(file, in: cluster.id)
    let found = try inquiry.search(from: file.otherMachines + callers.keys.sorted(), in: cluster.id)
    let (nodes, starting) = (found.nodes, found.starting)
    compared = Set((Array(nodes.keys) + callers.keys).map(\.hostPart)).sorted()
    // After its start, the machine tells them of the recovery.
    for machine in found.machines where compared.contains(machine.hostPart) {
      file.add(machine: machine)
    }
    let usable = try file.replicas.filter { try examine($0, inquiry, nodes) }
    guard !usable.isEmpty else {
      let reason = "no replica of this machine has usable data, so recover another one."
      throw unchanged(path, ([reason] + notes).joined(separator: "\n"))
    }
    if !usable.contains(where: { $0.replica.group == .none }) {
      try searchControllers(inquiry, nodes)
    }
    if recoversControllers { prepareControllers(nodes, isForced: inquiry.isForced) }
    let silent =
      survivors.flatMap { $0.replica.check.silent + starting }
      + (rebuildsControllers ? cluster.controllers + starting : [])
    let groups = survivors.map(\.replica.identity.group) + (rebuildsControllers ? [.none] : [])
    let unclear = found.machines.filter { address in
      callers[address]?.storedReplicas?.contains {
        groups.contains($0.group) && nodes[$0.address.peer] == nil
      } ?? true
    }
    try inquiry.requireDown(hostsOf: silent, among: unclear, in: cluster.id)
  }

  var isNeeded: Bool { !survivors.isEmpty || !unrecorded.isEmpty || rebuildsControllers }
  private var recoversControllers: Bool {
    rebuildsControllers || survivors.contains { $0.replica.identity.group == .none }
  }
  var host: String { file.address.hostPart }

  /// Lists a retired replica again, with a port that no other one has.
  private mutating func choose(_ name: String) throws(Failure) {
    let path = "\(folder.path)/\(name)"
    guard let retired = file.retired.first(where: { $0.keptFolder == name }),
      let present = folder.name(of: retired)
    else { throw unchanged(path, "the machine has no such retired folder") }
    let replica = try ReplicaRecovery(at: "\(folder.path)/\(present)", isRetired: true)
    let (group, identity) = (replica.identity.group, replica.identity.groupIdentity)
    guard group != .none else {
      throw unchanged(
        path, "the groups know more than a retired controller: recover \(folder.path)")
    }
    guard replica.check.position.0.recoveries >= cluster.recoveries.count(of: identity) else {
      throw unchanged(path, "group \(group) has been recovered from another replica since")
    }
    let taken = Set(file.replicas.map(\.replica.address.peer))
    let machine = Machine(
      id: file.id, address: file.address, zone: "", memory: 0, cores: 1, level: .newest)
    guard let address = machine.address(for: retired.id, of: group, avoiding: taken) else {
      throw unchanged(path, "the machine has no free port for another replica")
    }
    chosen = (retired, present)
    file.replicas.append(
      LocalReplica(
        PlacedReplica(group: group, identity: identity, address: address), folder: present,
        membership: nil, isAdopted: false))
  }

  /// - Returns: whether the folder has data of its group.
  private mutating func examine(
    _ local: LocalReplica, _ inquiry: ReplicaInquiry, _ nodes: [String: NodeStatus]
  ) throws -> Bool {
    let path = "\(folder.path)/\(local.folder)"
    func note(_ reason: String) { notes.append("\(local.folder) stays as it is: \(reason).") }
    guard folder.has(local) else {
      note("its folder is missing")
      return false
    }
    try MachineFolder.requireStopped(local.folder, in: folder.path)
    var replica: ReplicaRecovery
    do throws(Failure) {
      replica = try ReplicaRecovery(at: path, isRetired: local.folder == chosen?.folder)
    } catch {
      guard error.code == .damagedData else { throw error }
      note(error.message)
      return false
    }
    if replica.check.level > .zero { levels.append(replica.check.level) }
    if let result = replica.earlierResult, !cluster.recoveries.includes(result.count) {
      unrecorded.append((local.folder, result))
      settledGroups.insert(local.replica.group)
      return true
    }
    if let problem = replica.check.problem {
      note(problem)
      if replica.check.isOnlyReplica { settledGroups.insert(local.replica.group) }
      return replica.check.isOnlyReplica
    }
    let newest = ControllerCheck.newestConfiguration(of: nodes)
    if newest?.hasOutlived(local.replica.group, lastStamp: replica.check.lastStamp) == true {
      note("its group has left the cluster")
      return true
    }
    if local.folder == chosen?.folder, let newest,
      newest.record(of: local.replica.group)?.identity != local.replica.identity
    {
      note("its group is no member of the cluster")
      return true
    }
    try replica.askOthers(inquiry, nodes: nodes)
    for (machine, caller) in callers.sorted(by: { $0.key < $1.key }) where !inquiry.isForced {
      for kept in caller.keptFolders where kept.identity == local.replica.identity {
        for id in kept.replicas {
          let place = "\(RetiredReplica.keptFolder(of: id)) on \(machine.hostPart)"
          replica.hear(ofRetired: id, number: kept.number, place: place)
        }
      }
    }
    if !replica.check.isOutdated { settledGroups.insert(local.replica.group) }
    if let obstacle = replica.obstacle(isForced: inquiry.isForced) {
      note(obstacle)
      return true
    }
    // A machine has two replicas of a group while one replaces the other.
    let same = survivors.firstIndex { $0.replica.identity.group == local.replica.group }
    if let same, survivors[same].replica.check.position >= replica.check.position {
      note("\(survivors[same].folder) has all its data")
    } else {
      if let same { survivors.remove(at: same) }
      survivors.append((local.folder, replica))
    }
    return true
  }

  /// The controllers may have moved to any machine since this one has last heard of them. The
  /// usual ports are asked too, because `nodes` lacks the replicas of a supervisor that has ended.
  private mutating func searchControllers(_ inquiry: ReplicaInquiry, _ nodes: [String: NodeStatus])
    throws
  {
    let ports = file.machines.compactMap { address in
      Endpoint(address).map { "\(address.hostPart):\(MachinePorts(base: Int($0.port)).controller)" }
    }
    let known = try inquiry.statuses(at: cluster.controllers + ports, in: cluster.id)
    let found = known.merging(nodes) { first, _ in first }.filter {
      $0.value.group == .none && $0.value.cluster == cluster.id && $0.value.lastIndex > .zero
    }
    rebuildsControllers = found.isEmpty
    guard !found.values.contains(where: { $0.role == .leader }),
      let best = found.sorted(by: { $0.key < $1.key }).max(by: {
        $0.value.logPosition < $1.value.logPosition
      })
    else { return }
    notes.append(
      "The controllers have no leader. If their majority is lost for good, also run this command "
        + "on \(best.key.hostPart), which has one of them.")
  }

  private mutating func prepareControllers(_ nodes: [String: NodeStatus], isForced: Bool) {
    let own = survivors.first { $0.replica.identity.group == .none }?.replica.check
    let check = ControllerCheck(nodes, settled: settledGroups, lastStamp: own?.lastStamp ?? 0)
    guard !isForced, let (group, address) = check.pending else {
      return file.foundConfiguration = check.configuration
    }
    survivors.removeAll { $0.replica.identity.group == .none }
    rebuildsControllers = false
    notes.append(
      "The controllers are not recovered yet, because group \(group) has no leader, and may "
        + "know configurations that they lack. First recover and start \(address.hostPart), and "
        + "then follow 'shardkv-cli status'. If its replica cannot be used, add --force.")
  }

  var consequences: [String] {
    var lines = [
      "\(folder.path) is machine \(host) of cluster \(cluster.id).",
      compared.isEmpty
        ? "No other machine answers."
        : "Other machines that answer: \(compared.joined(separator: ", ")).",
      "If further machines are left, start them first, or name them with --join. Otherwise their "
        + "newer data is lost"
        + (recoversControllers ? ", with all groups that only they know." : "."),
    ]
    for (name, replica) in survivors { lines += ["", "\(name):"] + replica.consequences }
    for (name, _) in unrecorded {
      lines += ["", "\(name) is already recovered, and the machine's file will record that."]
    }
    if rebuildsControllers {
      lines += [
        "",
        "No controller answers, so they are given up for good, and this machine gets a new one.",
        "Lost: changes of the configuration that no group knows.",
        "Shards that were moving stay where they are, until you run 'shardkv-cli rebalance'.",
      ]
    }
    return lines + (notes.isEmpty ? [] : [""] + notes) + [
      "",
      "Machines with replicas that are given up are removed from the cluster, unless they answer "
        + "within a minute. Make sure that they are down, and not only cut off.",
    ]
  }

  /// If this is interrupted, the same command does the rest.
  mutating func carryOut() throws {
    // The file lists a retired replica again only when it is recovered.
    let unlisted = file.replicas.first { $0.folder == chosen?.folder }
    file.replicas.removeAll { $0 == unlisted }
    if recoversControllers { try save() }
    for (name, result) in unrecorded { try record(result, in: name) }
    for (name, replica) in survivors {
      let place = name == unlisted?.folder ? unlisted?.replica.address : nil
      try record(replica.carryOut(at: place), in: name)
    }
    if rebuildsControllers { try createController() }
  }

  private mutating func record(_ result: ReplicaRecovery.Result, in name: String) throws(Failure) {
    var name = name
    if let (retired, present) = chosen, present == name, let original = retired.folder {
      try inputOutput { () throws(StorageError) in try folder.putBack(retired) }
      let replica = PlacedReplica(
        group: result.identity.group, identity: result.identity.groupIdentity,
        address: result.address)
      file.replicas.append(
        LocalReplica(replica, folder: original, membership: nil, isAdopted: false))
      file.forgetFolder(of: retired.id)
      name = original
    }
    guard let place = file.replicas.firstIndex(where: { $0.folder == name }) else { return }
    file.replicas[place].replica.address.id = result.identity.replica
    file.replicas[place].membership = GroupRecord.number(
      ofMembershipAt: 0, recoveries: result.recoveries)
    note(result.count)
    if result.identity.group == .none {
      file.cluster?.controllers = [file.replicas[place].replica.address.peer]
    }
    try save()
  }

  private mutating func createController() throws {
    let port = Endpoint(file.address).map { Int($0.port) } ?? MachinePorts.usualBase
    let address = ReplicaAddress(
      id: ReplicaID(rawValue: .random(in: 1 ... .max)),
      peer: "\(host):\(MachinePorts(base: port).controller)")
    let replica = PlacedReplica(
      group: .none, identity: GroupIdentity(rawValue: .random(in: 1 ... .max)), address: address)
    try inputOutput { () throws(StorageError) in
      try folder.create(
        NewReplica(replica, firstMembers: [address], membership: 0), as: replica.folderName,
        in: cluster, rebuild: Rebuild(level: levels.min()))
    }
    file.replicas.append(
      LocalReplica(replica, folder: replica.folderName, membership: 0, isAdopted: false))
    let rebuilds = (cluster.recoveries.controllers?.rebuilds ?? 0) + 1
    note(.init(group: .none, identity: replica.identity, recoveries: 0, rebuilds: rebuilds))
    file.cluster?.controllers = [address.peer]
    try save()
  }

  private mutating func note(_ count: Recoveries.Count) {
    // Controllers that both sides share choose between two recoveries of a group by themselves.
    let recovery = ControllerRecovery(time: Loop.now().wall, machine: file.id)
    if count.group == .none { file.cluster?.recoveries.lineage.append(recovery) }
    file.cluster?.recoveries.add(count)
    let machines = file.machines
    file.cluster?.recoveries.add(formerMachines: machines)
  }

  private func save() throws(Failure) {
    try inputOutput { () throws(StorageError) in try folder.save(file) }
  }
}

extension ReplicaRecovery.Result {
  fileprivate var count: Recoveries.Count {
    .init(group: identity.group, identity: identity.groupIdentity, recoveries: recoveries)
  }
}
