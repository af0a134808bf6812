import KVRaftMessages
import KVShardMap
import Raft

/// The files of a replica's folder, their damage, and how the replica's next start will handle it.
/// Creating a report changes nothing.
package struct JournalReport: Sendable {
  /// One of the two files that identify the owner of the folder.
  package struct IdentityFileReport: Sendable {
    package var name: String
    /// `nil` if the file cannot be used. `problem` contains the reason.
    package var identity: ReplicaIdentity?
    package var problem: String?
  }

  /// A file other than an identity, a segment, a snapshot, `lock` or `birth`.
  package struct OtherFile: Hashable, Sendable {
    package enum Kind: String, Sendable {
      case spare = "spare file for a later segment"
      case unfitSpare = "spare of another size: removed at the next start"
      case unfinished = "unfinished: removed at the next start"
      case relocation = "new addresses of replicas that have moved"
      case survivor = "how the group was recovered from this replica"
      case protections = "names of the settings that guard this replica of a machine"
      case discard = "order to discard log and snapshots at the next start"
      case keptAside = "set aside by recovery: safe to delete"
      case unknown = "not a journal file: ignored"
    }

    package var name: String
    package var size: UInt64
    package var kind: Kind
  }

  /// A position at which a file differs from what was written.
  package struct Finding: Hashable, Sendable {
    package var file: String
    package var offset: UInt64
    /// The first log entry that may be affected, if known.
    package var index: LogIndex?
    package var reason: String
    /// How the replica's next start will handle the damage.
    package var consequence: String
    /// The end of the log is incomplete. This may also be a write in progress.
    package var isTornTail = false
  }

  /// What the next start will do with the folder.
  package enum Outlook: Sendable {
    case refused(RecoveryError)
    case starts(Start)
  }

  package struct Start: Sendable {
    /// The last entry of the log, and the number of entries in the log. The log may begin before
    /// the end of the snapshot.
    package var last: EntryID
    package var entries: Int
    package var snapshot: EntryID?
    package var hardState: HardState
    package var trust: Trust
    /// The messages that the start will log.
    package var notes: [String]
    /// Descriptions of the changes in the folder.
    package var repairs: [String]
  }

  /// The identity and its copy.
  package internal(set) var identities: [IdentityFileReport] = []
  /// Oldest first.
  package internal(set) var segments: [SegmentReport] = []
  /// Oldest first.
  package internal(set) var snapshots: [SnapshotReport] = []
  package internal(set) var others: [OtherFile] = []
  /// `nil` if the group was never recovered from this replica.
  package internal(set) var survivor: Survivor?
  /// Sorted by file and offset.
  package internal(set) var findings: [Finding] = []
  /// Files that could not be read and therefore not checked, each with the system's error.
  package internal(set) var unreadable: [String] = []
  package internal(set) var outlook: Outlook

  /// The owner of the folder, from the identity or its copy. ``survivor`` overrides both.
  package var identity: ReplicaIdentity? {
    var identity = identities.lazy.compactMap(\.identity).first
    if let survivor { identity?.take(survivor) }
    return identity
  }

  /// Whether the identity and its copy are both readable and equal.
  package var identitiesAgree: Bool {
    identities.count == 2 && identities.allSatisfy { $0.identity != nil }
      && identities[0].identity == identities[1].identity
  }

  /// Returns the later report, reduced to the problems that both reports contain. While a process
  /// writes to the folder, a single report may contain writes in progress. Real damage is in both.
  package func confirmed(by later: JournalReport) -> JournalReport {
    var result = later
    result.findings.removeAll { found in
      !findings.contains { ($0.file, $0.offset) == (found.file, found.offset) }
    }
    result.unreadable.removeAll { !unreadable.contains($0) }
    return result
  }
}
