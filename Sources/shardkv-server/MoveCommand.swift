import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVJournal
import KVMachines
import KVNode
import KVRaftMessages
import KVReplicaRecovery
import KVShardMap
import KVStorage

/// Saves new addresses for the replicas of a group in a folder.
///
/// Needed when so many replicas moved that no majority can connect. Then the group cannot check
/// that each folder is its replica's only one, so the operator must confirm that.
func move(_ command: ParsedCommand) throws {
  let path = try command.required("data")
  if MachineFolder.isMachine(path) { return try moveMachine(at: path, command) }
  guard command["hosts"] == nil else { throw UsageError("--hosts needs the folder of a machine") }
  let members = try ReplicaIdentity.members(of: try command.required("members"))
  let (folder, recovery) = try openFolder(path, JournalSettings())
  try move(folder, recovery, to: members)
}

/// Does the same for all replicas of a machine, and for its own file.
private func moveMachine(at path: String, _ command: ParsedCommand) throws {
  guard command["members"] == nil, let text = command["hosts"] else {
    throw UsageError("\(path) is the folder of a machine: give --hosts OLD=NEW,…")
  }
  let hosts = try hosts(in: text)
  let machine = try MachineFolder(path)
  let file = try MachineFolder.look(at: path, adopts: false).file
  let known = (file.machines + [file.address]).map(\.hostPart)
  // The new ones are known if the command is repeated.
  if let (old, _) = hosts.sorted(by: <).first(where: { !known.contains($0) && !known.contains($1) })
  {
    throw UsageError(
      "no machine has the host \(old): choose from \(Set(known).sorted().joined(separator: ", "))")
  }
  var moved = file
  moved.move(hosts, isWholeCluster: true)
  guard Set(moved.machines + [moved.address]).count == Set(file.machines + [file.address]).count
  else { throw UsageError("--hosts gives a machine the host of another that does not move") }
  for local in file.replicas {
    guard let (folder, recovery) = try open(local, in: machine) else { continue }
    // The group may not have learned of an earlier move yet.
    let members = recovery.boundAddresses.map(recovery.present).map { old in
      let host = old.peer.hostPart
      return ReplicaAddress(
        id: old.id, peer: (hosts[host] ?? host) + old.peer.dropFirst(host.count))
    }
    try move(folder, recovery, to: members)
  }
  try inputOutput { () throws(StorageError) in try machine.save(moved) }
}

/// `nil`: the folder is missing or damaged. The controllers replace such a replica after the move.
private func open(_ local: LocalReplica, in machine: MachineFolder) throws(Failure)
  -> (Folder, Recovery)?
{
  var reason = "its folder is missing"
  if machine.has(local) {
    try MachineFolder.requireStopped(local.folder, in: machine.path)
    do {
      return try openFolder("\(machine.path)/\(local.folder)", JournalSettings())
    } catch {
      guard error.code == .damagedData else { throw error }
      reason = error.message
    }
  }
  EventLog.put("\(local.folder) stays as it is: \(reason)\n", on: STDERR_FILENO)
  return nil
}

/// The new hosts by the old ones.
private func hosts(in text: String) throws(UsageError) -> [String: String] {
  var hosts: [String: String] = [:]
  for item in Endpoint.items(typed: text.lowercased()) {
    let sides = item.split(separator: "=").compactMap {
      try? Endpoint.address(typed: String($0), usualPort: MachinePorts.usualBase).hostPart
    }
    guard sides.count == 2, hosts.updateValue(sides[1], forKey: sides[0]) == nil else {
      throw UsageError("'\(item)' in --hosts is not OLD=NEW with a host that is named once")
    }
    if Endpoint("\(sides[1]):1")?.isEveryAddress == true {
      throw UsageError("\(sides[1]) in --hosts is no address at which others reach a machine")
    }
  }
  guard Set(hosts.values).count == hosts.count else {
    throw UsageError("--hosts gives two machines the same host")
  }
  // Otherwise a second run of the command would move a machine again.
  guard hosts.allSatisfy({ $0 == $1 || hosts[$1] == nil }) else {
    throw UsageError(
      "in --hosts, a machine gets the old host of another. Run the command twice: first with "
        + "unused names as the new hosts, and then with those as the old ones")
  }
  return hosts
}

private func move(_ folder: Folder, _ recovery: Recovery, to members: [ReplicaAddress]) throws {
  let path = folder.path
  let bound = recovery.boundAddresses
  var moves: [Relocation.Move] = []
  for member in members {
    guard let before = bound.first(where: { $0.id == member.id }) else {
      throw Failure(
        .usage,
        "replica \(member.id) does not belong to the group of \(path). The group's replicas are "
          + bound.map { "\($0.id)=\($0.peer)" }.joined(separator: " "))
    }
    let now = member.withPorts(of: before)
    if before != now { moves.append(Relocation.Move(before: before.peer, now: now)) }
  }
  if moves.isEmpty, recovery.relocation == nil {
    EventLog.put("\(path) already has these addresses; nothing was changed\n", on: STDERR_FILENO)
    return
  }
  // A replica that moved alone before and was not bound since then is known to its group again.
  let known = recovery.membership?.incarnation(of: recovery.identity.replica) ?? .unknown
  let relocation = Relocation(
    incarnation: known == .unknown ? recovery.identity.incarnation : known,
    doubts: recovery.relocation?.doubts ?? 0, moved: moves)
  try inputOutput { () throws(StorageError) in
    try folder.perform(recovery.draftRemoval + relocation.effects)
  }
  for move in moves {
    EventLog.put("replica \(move.now.id): \(move.before) -> \(move.now.peer)\n", on: STDERR_FILENO)
  }
}

/// Opens the folder of a replica with the given address; `nil`: the address that its group knows.
func openFolder(
  _ path: String, _ settings: JournalSettings, advertising address: String?
) throws -> (Folder, Recovery) {
  let (folder, recovery) = try openFolder(path, settings)
  guard let address, try relocate(folder, recovery, to: address) else { return (folder, recovery) }
  return (folder, try recover(folder, settings))
}

/// Records that the replica has another address than its group knows.
/// - Returns: whether the folder changed and must be recovered again.
private func relocate(
  _ folder: Folder, _ recovery: borrowing Recovery, to text: String
) throws -> Bool {
  let replica = recovery.identity.replica
  let given: ReplicaAddress
  do throws(AddressError) {
    given = try ReplicaAddress(replica, typed: text)
  } catch {
    throw UsageError("--advertise: \(error)")
  }
  guard let before = recovery.boundAddresses.first(where: { $0.id == replica }) else {
    return false
  }
  let now = given.withPorts(of: before)
  let present: ReplicaAddress = recovery.present(before)
  if present == now { return false }
  let known = recovery.membership?.incarnation(of: replica) ?? .unknown
  var relocation = Relocation(
    incarnation: recovery.identity.incarnation,
    moved: [Relocation.Move(before: before.peer, now: now)])
  // A replica that is its whole group has no other to confirm its identity.
  if recovery.membership?.voters != [replica], known != .unknown {
    // The others would take the new incarnation at the old address for a lost folder.
    guard now.peer != before.peer || present.peer != before.peer else {
      throw Failure(
        .configuration,
        "--advertise cannot change only the Redis port of a replica that has others in its group, "
          + "and nothing was changed. Change the port for nodes, too, or stop all replicas and run "
          + "'shardkv-server move'")
    }
    guard recovery.membership?.level.allowsRelocation == true else {
      throw Failure(
        .configuration,
        "group \(recovery.identity.group) expects this replica at \(before.peer), and members of "
          + "an older version would refuse it at \(now.peer): first upgrade all nodes and run "
          + "'shardkv-cli upgrade --confirm', or start the replica at \(before.peer)")
    }
    // A group that has not bound the current folder yet still expects the previous one.
    let isBound = known == recovery.identity.incarnation
    relocation.previous = isBound ? known : recovery.relocation?.previous ?? known
    if isBound { relocation.incarnation = Incarnation(rawValue: .random(in: 1 ... .max)) }
    relocation.doubts = DoubtNumber.ofMove(after: recovery.journal.trust.doubts)
  }
  let effects = recovery.draftRemoval + relocation.effects
  try inputOutput { () throws(StorageError) in try folder.perform(effects) }
  return true
}

extension ReplicaAddress {
  /// Keeps the old ports for Redis clients and HTTP, unless new ones were given.
  fileprivate func withPorts(of before: ReplicaAddress) -> ReplicaAddress {
    guard let colon = peer.lastIndex(of: ":") else { return self }
    func moved(_ address: String) -> String {
      address.lastIndex(of: ":").map { String(peer[..<colon] + address[$0...]) } ?? ""
    }
    var result = self
    if redis.isEmpty { result.redis = moved(before.redis) }
    if http.isEmpty { result.http = moved(before.http) }
    return result
  }
}
