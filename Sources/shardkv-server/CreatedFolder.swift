import Glibc
import KVArguments
import KVBasics
import KVClerk
import KVClient
import KVDaemon
import KVEventLoop
import KVJournal
import KVNode
import KVPorts
import KVServices
import KVSettings
import KVShardMap
import KVStorage

/// Creates the folder for `run --create` if it is missing or its creation was interrupted.
/// - Returns: where the replica finds its group; `nil`: a signal has ended the wait for the
///   controllers.
func createIfMissing(
  _ command: ParsedCommand, _ given: EffectiveSettings, _ settings: NodeSettings, _ log: EventLog
) throws -> GroupPlaces? {
  var identity = try ReplicaIdentity(command)
  guard let own = identity.members.first(where: { $0.id == identity.replica }) else { return nil }
  let places = GroupPlaces(members: identity.members.map(\.peer), own: own.peer)
  let path = try given["data"] ?? command.required("data")
  let folder = try inputOutput(.configuration) { () throws(StorageError) in
    try Folder(path, create: true)
  }
  let names = try inputOutput { () throws(StorageError) in try folder.list().map(\.name) }
  switch FolderStage(names) {
  case .complete: return places
  case .foreign(let name):
    throw Failure(
      .configuration, "\(path) contains \(name), but no replica: use an empty folder for --create")
  case .superseded: identity.join(as: own)
  case .empty, .unfinished:
    guard let exists = try askControllers(about: identity, given, settings, log) else { return nil }
    if exists { identity.join(as: own) }
  }
  try inputOutput { () throws(StorageError) in
    try folder.perform(Journal.create(identity, settings: settings.journal, replacing: names))
  }
  log.write(
    .info,
    "created \(path) for \(describe(identity))"
      + (identity.isJoiner ? ", which exists: this replica replaces the one at \(own.peer)" : ""))
  return places
}

extension ReplicaIdentity {
  /// Makes this a new replica of an existing group, at the same address.
  fileprivate mutating func join(as own: ReplicaAddress) {
    replica = ReplicaID(rawValue: .random(in: 1 ... .max))
    members = [ReplicaAddress(id: replica, peer: own.peer, redis: own.redis, http: own.http)]
    isJoiner = true
  }
}

/// Whether the controllers know the group, which then must not begin again without its data. Waits
/// for their answer. Controllers themselves find out from each other.
/// - Returns: `nil` after SIGTERM or SIGINT.
private func askControllers(
  about identity: ReplicaIdentity, _ given: EffectiveSettings, _ settings: NodeSettings,
  _ log: EventLog
) throws -> Bool? {
  if identity.group == .none || settings.controllers.isEmpty { return false }
  let loop: ClerkLoop = try ClerkLoop(asNodeWith: given, settings, to: settings.controllers)
  loop.catchSignals([SIGTERM, SIGINT])
  var line = RareLine()
  while true {
    var answer: ClerkOutcome?
    let deadline = Loop.now().monotonic + 2_000 * nanosecondsPerMillisecond
    loop.submit(.query(nil), deadline: deadline) { _, outcome in answer = outcome }
    while answer == nil {
      loop.work()
      if answer == nil { loop.wait() }
      if !loop.takeSignals().isEmpty { return nil }
    }
    switch answer {
    case .reply(.configuration(let configuration, _, _)):
      return configuration.record(of: identity.group)?.identity == identity.groupIdentity
    case .failed(let error):
      if let omitted = line.admit(at: Loop.now().monotonic) {
        log.write(
          .warning,
          "waits for the controllers, who know whether group \(identity.group) exists: "
            + "\(error.message)\(omitted)")
      }
    default: break
    }
    usleep(100_000)
  }
}
