import Glibc
import KVArguments
import KVBasics
import KVClerk
import KVClient
import KVDaemon
import KVEventLoop
import KVJournal
import KVNode
import KVReplicaRecovery
import KVServices
import KVSettings
import KVShardMap
import KVStorage
import KVWire

/// Makes a stopped replica the only member of its group, after the majority is lost for good.
func recover(_ command: ParsedCommand) throws {
  let path = try command.required("data")
  let (folder, recovery) = try openFolder(path, JournalSettings())
  let identity = recovery.identity
  var check = SurvivorCheck(recovery)
  if let problem = check.problem { throw refusal(path, problem) }
  var source: SettingsSource = SettingsSource(command, ServerSettings.table)
  let given: EffectiveSettings = try source.read()
  let loop: ClerkLoop = try ClerkLoop(
    asNodeWith: given, NodeSettings(given), to: check.replicas.map(\.peer))
  for (replica, status) in try ask(check.replicas, loop, path) { check.hear(status, from: replica) }
  if let obstacle = check.obstacle { throw refusal(path, obstacle) }
  EventLog.put("\(path) is \(describe(identity)).\n", on: STDOUT_FILENO)
  EventLog.put(lines(check.consequences { EventLog.text(ofTime: $0) }), on: STDOUT_FILENO)
  if !command.isOn("yes") {
    let what = identity.group == .none ? "the controllers' number" : "the group's number"
    try confirm(typing: "\(identity.group)", what)
  }

  let now = Loop.now().wall
  guard let survivor = recovery.survivor(as: ReplicaID(rawValue: .random(in: 1 ... .max)), now: now)
  else { throw refusal(path, "the term of its group cannot grow any further") }
  // This file completes the decision. If the rest is interrupted, the next start finishes it.
  let decision = survivor.effects + (recovery.relocation == nil ? [] : Relocation.removal)
  try inputOutput { () throws(StorageError) in try folder.perform(decision) }
  let begun = try recover(folder)
  try inputOutput { () throws(StorageError) in try folder.perform(begun.repairs + begun.syncs) }
  EventLog.put(
    "\(path) is now \(describe(begun.identity)), and the only replica there. Start it, then add "
      + "new replicas.\n", on: STDOUT_FILENO)
}

private func refusal(_ path: String, _ reason: String) -> Failure {
  Failure(.configuration, "\(path) was not changed: \(reason)")
}

/// Asks all addresses at once. Throws if a node runs but does not answer, because it may belong to
/// a healthy majority.
private func ask(
  _ replicas: [ReplicaAddress], _ loop: ClerkLoop, _ path: String
) throws(Failure) -> [(ReplicaAddress, NodeStatus?)] {
  var statuses: [ReplicaID: NodeStatus] = [:]
  let deadline = Loop.now().monotonic + 2_000 * nanosecondsPerMillisecond
  for replica in replicas where !replica.peer.isEmpty {
    loop.submit(.status(address: replica.peer), deadline: deadline) { _, outcome in
      if case .reply(.status(let status)) = outcome { statuses[replica.id] = status }
    }
  }
  while loop.pendingCount > 0 {
    loop.work()
    if loop.pendingCount > 0 { loop.wait() }
  }
  if statuses.count < replicas.count, let reason = loop.turnedAway {
    throw refusal(
      path,
      "another replica of the group runs, but does not report its state (\(reason)): give this "
        + "command the node's settings with -c, or its password and certificates")
  }
  return replicas.map { ($0, statuses[$0.id]) }
}
