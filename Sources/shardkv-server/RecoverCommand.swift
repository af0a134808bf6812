import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVEventLoop
import KVJournal
import KVMachines
import KVNode
import KVReplicaRecovery
import KVServices
import KVSettings
import KVShardMap
import KVStorage
import KVWire

/// Continues a cluster from what one machine has, or a group from one replica, after the majority
/// is lost for good.
func recover(_ command: ParsedCommand) throws {
  let path = try command.required("data")
  let command = InstalledMachine.complete(command, forFolder: machineFolder(above: path) ?? path)
  var source = SettingsSource(command, ServerSettings.table)
  let inquiry = try ReplicaInquiry(command, try source.read(), for: path)
  if MachineFolder.isMachine(path) { return try recoverMachine(at: path, command, inquiry) }
  let parent = machineFolder(above: path)
  if let parent, let name = path.split(separator: "/").last, name.hasPrefix(RetiredReplica.prefix) {
    return try recoverMachine(at: parent, retired: String(name), command, inquiry)
  }
  var replica = try ReplicaRecovery(at: path)
  if let problem = replica.check.problem { throw unchanged(path, problem) }
  let machines = try parent.flatMap { try MachineFolder.read(at: $0) }?.otherMachines ?? []
  let found = try inquiry.search(from: machines, in: replica.identity.cluster)
  try replica.askOthers(inquiry, nodes: found.nodes)
  if let obstacle = replica.obstacle(isForced: inquiry.isForced) { throw unchanged(path, obstacle) }
  // The operator has named this folder, and so answers for the replicas that it lists.
  let unlisted = found.starting.filter { !replica.check.silent.contains($0) }
  try inquiry.requireDown(hostsOf: unlisted, among: found.machines, in: replica.identity.cluster)
  let group = replica.identity.group
  EventLog.put("\(path) is \(describe(replica.identity)).\n", on: STDOUT_FILENO)
  EventLog.put(lines(replica.consequences), on: STDOUT_FILENO)
  let what = group == .none ? "the controllers' number" : "the group's number"
  guard try isConfirmed(command, typing: "\(group)", what) else { return }
  let identity = try replica.carryOut().identity
  EventLog.put(
    "\(path) is now \(describe(identity)), and the only replica there. Start it, then add "
      + "new replicas.\n", on: STDOUT_FILENO)
}

/// The folder of the machine in which this one is or was; `nil`: there is none.
private func machineFolder(above path: String) -> String? {
  let steps = path.split(separator: "/").dropLast().joined(separator: "/")
  let parent = path.hasPrefix("/") ? "/\(steps)" : steps.isEmpty ? "." : steps
  return [parent, "\(path)/.."].first(where: MachineFolder.isMachine)
}

/// - Returns: `false` for a dry run.
func isConfirmed(_ command: ParsedCommand, typing answer: String, _ what: String) throws(Failure)
  -> Bool
{
  guard !command.isOn("dry-run") else {
    EventLog.put("Nothing was changed, because of --dry-run.\n", on: STDOUT_FILENO)
    return false
  }
  if !command.isOn("yes") { try confirm(typing: answer, what) }
  return true
}

func unchanged(_ path: String, _ reason: String) -> Failure {
  Failure(.configuration, "\(path) was not changed: \(reason)")
}

/// The locked folder of a stopped replica, from which its group may be recovered.
struct ReplicaRecovery {
  struct Result {
    /// With the new id of the replica.
    let identity: ReplicaIdentity
    let address: ReplicaAddress
    /// How often the group has been recovered.
    let recoveries: UInt64
  }

  private let folder: Folder
  private let recovery: Recovery
  private(set) var check: SurvivorCheck

  /// - Parameter isRetired: whether the replica has left its group.
  init(at path: String, isRetired: Bool = false) throws(Failure) {
    try requireReplica(at: path, advice: "check the path, and that its disk is mounted")
    (folder, recovery) = try openFolder(path, JournalSettings())
    check = SurvivorCheck(recovery, isRetired: isRetired)
  }

  var identity: ReplicaIdentity { recovery.identity }
  var consequences: [String] { check.consequences { EventLog.text(ofTime: $0) } }

  /// `nil` unless a recovery has made this replica the only one, and it still is.
  var earlierResult: Result? {
    guard let survivor = recovery.survivor, check.isOnlyReplica else { return nil }
    return Result(
      identity: identity, address: survivor.address, recoveries: survivor.term.recoveries)
  }

  /// - Parameter nodes: those of other machines, among which the group may have further replicas.
  mutating func askOthers(_ inquiry: ReplicaInquiry, nodes: [String: NodeStatus]) throws {
    let statuses = try inquiry.statuses(at: check.replicas.map(\.peer), in: identity.cluster)
    for replica in check.replicas { check.hear(statuses[replica.peer], from: replica) }
    check.hear(ofFurther: nodes)
  }

  /// Why the group is not to be recovered from this replica; `nil`: it is.
  func obstacle(isForced: Bool) -> String? {
    check.obstacle ?? (isForced ? nil : check.unsavedData)
  }

  /// See ``SurvivorCheck/hear(ofRetired:number:place:)``.
  mutating func hear(ofRetired replica: ReplicaID, number: UInt64, place: String) {
    check.hear(ofRetired: replica, number: number, place: place)
  }

  /// Makes the replica the only member of its group.
  /// - Parameter place: where it is to listen, if not at its present address.
  func carryOut(at place: ReplicaAddress? = nil) throws(Failure) -> Result {
    let id = ReplicaID(rawValue: .random(in: 1 ... .max))
    guard let survivor = recovery.survivor(as: id, at: place, now: Loop.now().wall) else {
      throw unchanged(folder.path, "the term of its group cannot grow any further")
    }
    // This file completes the decision. If the rest is interrupted, the next start finishes it.
    let decision =
      recovery.draftRemoval + survivor.effects
      + (recovery.relocation == nil ? [] : Relocation.removal)
    try inputOutput { () throws(StorageError) in try folder.perform(decision) }
    let begun = try recover(folder)
    try inputOutput { () throws(StorageError) in try folder.perform(begun.repairs + begun.syncs) }
    return Result(
      identity: begun.identity, address: survivor.address, recoveries: survivor.term.recoveries)
  }
}
