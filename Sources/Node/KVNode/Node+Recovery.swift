import KVBasics
import KVClerk
import KVHTTPAPI
import KVJournal
import KVRaftMessages
import KVServices
import KVShardMap
import Raft

/// Why a node cannot start from its folder.
package enum NodeRecoveryError: Error, Sendable, CustomStringConvertible {
  case journal(RecoveryError)
  /// A section of the snapshot cannot be read.
  case snapshot(EntryID, section: Int, reason: String)

  package var description: String {
    switch self {
    case .journal(let error): "\(error)"
    case .snapshot(let snapshot, let section, let reason):
      "snapshot \(snapshot), section \(section): \(reason)"
    }
  }
}

extension Node {
  /// A recovered node, and what must be done before it starts.
  package struct Start: ~Copyable, Sendable {
    package var node: Node
    /// Changes of the folder that must all be done, in order, before the first turn.
    package var repairs: [FileEffect]
    /// What recovery cut off or kept aside, for the log.
    package var notes: [String]

    /// The node itself, once the repairs are done.
    package consuming func repaired() -> Node { node }
  }

  /// Creates a node from its folder: the state machine from the newest snapshot, Raft from the
  /// promises and the log. Entries after the snapshot are applied again once a leader reports that
  /// they are committed.
  package static func recover(
    _ folder: FolderReader, as kind: any NodeService.Type, settings: NodeSettings, seed: UInt64,
    now: Moment
  ) throws(NodeRecoveryError) -> Start {
    let recovery: Recovery
    do {
      recovery = try Journal.recover(folder, settings: settings.journal)
    } catch {
      throw .journal(error)
    }
    let node = try Node(
      recovery: recovery, folder: folder, as: kind, settings: settings, seed: seed, now: now)
    return Start(node: node, repairs: recovery.repairs + recovery.syncs, notes: recovery.notes)
  }

  /// Creates a node from recovered data; `folder` provides the sections of the snapshot.
  package init(
    recovery: Recovery, folder: FolderReader, as kind: any NodeService.Type, settings: NodeSettings,
    seed: UInt64, now: Moment
  ) throws(NodeRecoveryError) {
    var service = kind.init(identity: recovery.identity, settings: settings)
    if let snapshot = recovery.snapshot {
      let restorer = service.makeRestorer()
      _ = service.install(try Self.restore(snapshot, of: recovery.journal, from: folder, restorer))
    }
    self.init(
      recovery: recovery, service: service, settings: settings,
      random: SeededGenerator(seed: seed), now: now)
  }

  private static func restore(
    _ snapshot: StoredSnapshot, of journal: Journal, from folder: FolderReader,
    _ restorer: consuming any SnapshotRestorer
  ) throws(NodeRecoveryError) -> any Sendable {
    var bytes: [UInt8] = []
    for section in 0..<snapshot.sectionCount {
      do {
        guard let read = journal.readSection(section, of: snapshot.metadata.last) else {
          fatalError("invariant broken: recovery has no section \(section) of snapshot \(snapshot)")
        }
        try folder.fill(read, &bytes)
        bytes = try Journal.decodeSection(consume bytes)
        try restorer.consume(bytes)
      } catch {
        throw .snapshot(snapshot.metadata.last, section: section, reason: "\(error)")
      }
    }
    do {
      return try restorer.finish()
    } catch {
      throw .snapshot(
        snapshot.metadata.last, section: snapshot.sectionCount, reason: "\(error)")
    }
  }

  private init(
    recovery: Recovery, service: any NodeService, settings: NodeSettings, random: SeededGenerator,
    now: Moment
  ) {
    identity = recovery.identity
    self.settings = settings
    self.now = now
    schedule = Schedule(now: now.monotonic)
    self.service = service
    self.service.isBehind = recovery.survivor?.stage == .behind
    var random = random
    raft = RaftNode(
      id: recovery.identity.replica, settings: settings.raft,
      membership: Membership(
        first: recovery.identity.members, isJoiner: recovery.identity.isJoiner),
      restored: recovery.state, seed: random.next())
    lastIndexAtStart = raft.lastIndex
    disk = NodeDisk(journal: recovery.journal)
    roster = Roster(
      recovery.identity, relocation: recovery.relocation, survivor: recovery.survivor)
    roster.firstLevelMax = recovery.rebuild?.level ?? .newest
    roster.copyCheck.isRequired =
      recovery.identity.group != .none && !settings.controllers.isEmpty && !settings.acceptsCopies
    raft.resumption.isAllowed = !roster.copyCheck.isRequired
    raft.resumption.asksOthers = roster.copyCheck.isRequired
    callers = Callers(
      timeout: settings.helloMilliseconds * nanosecondsPerMillisecond)
    var clerkSettings = ClerkSettings()
    clerkSettings.programVersion = settings.redis.program.version
    clerkSettings.credentials = settings.access.credentials
    (clerkSettings.level, clerkSettings.takesParts) = (settings.level, true)
    clerkSettings.detourReplica = settings.level.watchesLinks ? identity.replica : nil
    clerk = Clerk(
      settings: clerkSettings, controllers: settings.controllers,
      cluster: recovery.identity.cluster, portKind: .clerk, seed: random.next())
    http = HTTPAPI(
      settings.http, layout: identity.layout, pages: settings.httpPages,
      node: (identity.cluster, identity.replica), seed: now.wall ^ identity.replica.rawValue)
    applying = Applying(
      last: recovery.snapshot?.metadata.last.index ?? .zero,
      lastAtStart: recovery.journal.last.index)
    self.random = random
    switch recovery.discarded {
    case .wrongState: counters.statesDiffered = 1
    case .contradicted: counters.contradictions = 1
    case nil: break
    }
    if recovery.rebuild != nil { tell(.replacesLostControllers) }
    scheduleScrub()
    followMembership()
  }
}
