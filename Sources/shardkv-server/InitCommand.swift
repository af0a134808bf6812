import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVJournal
import KVShardMap
import KVStorage

/// Creates a replica's folder.
func initialize(_ command: ParsedCommand) throws {
  if let path = command["data"] {
    try MachineFolder.refuse(path, advice: "'shardkv-server start' creates its replicas")
  }
  let identity = try ReplicaIdentity(command)
  let path = try command.required("data")
  let isRebuilt = command.isOn("rebuild")
  if isRebuilt, identity.group != .none || identity.isJoiner {
    throw UsageError("--rebuild creates new controllers: it needs --group 0 and --members")
  }
  let folder = try inputOutput(.configuration) { () throws(StorageError) in
    try Folder.openEmpty(path)
  }
  try inputOutput { () throws(StorageError) in
    try folder.perform(
      Journal.format(identity, settings: JournalSettings(), rebuild: isRebuilt ? Rebuild() : nil))
  }
  if isRebuilt {
    EventLog.put(
      "When all new controllers run, they get the configurations from the groups.\n",
      on: STDERR_FILENO)
  }
  EventLog.put("created \(path) for \(describe(identity))\n", on: STDERR_FILENO)
}

/// Reports a failed system call and ends the process, because after a failed sync a later success
/// means nothing.
func inputOutput<Result>(
  _ code: ExitCode = .inputOutput, _ body: () throws(StorageError) -> Result
) throws(Failure) -> Result {
  do throws(StorageError) {
    return try body()
  } catch {
    throw Failure(code, error.description)
  }
}

func describe(_ identity: ReplicaIdentity) -> String {
  let group = identity.group == .none ? "the controllers" : "group \(identity.group)"
  return "replica \(identity.replica) of \(group), cluster \(identity.cluster)"
}
