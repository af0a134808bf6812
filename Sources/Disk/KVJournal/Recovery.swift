import KVRaftMessages
import Raft

/// The result of recovering a folder.
package struct Recovery: Sendable {
  package var identity: ReplicaIdentity
  /// `nil` if the folder has not moved. ``identity`` already contains the new incarnation.
  package var relocation: Relocation?
  /// `nil` if the group was never recovered from this replica. ``identity`` already contains the
  /// new id.
  package var survivor: Survivor?
  /// `nil` unless this is a new controller that replaces a lost one.
  package var rebuild: Rebuild?
  package var journal: Journal
  /// Perform all of these effects, in order, before the first turn of the event loop. They can be
  /// repeated after a crash.
  package var repairs: [FileEffect]
  /// The part of `repairs` that must precede the effects of a ``Survivor`` or a ``Relocation``. It
  /// removes what an interrupted attempt to write one has left.
  package var draftRemoval: [FileEffect] {
    repairs.prefix(1).filter {
      if case .remove(FileNames.identityTemporary) = $0 { true } else { false }
    }
  }
  /// Perform these effects after `repairs`, before the first turn. The data that recovery read may
  /// exist only in the kernel's cache, if the previous process ended between a write and its sync,
  /// or because of a failed sync. So the last batch is written again.
  package var syncs: [FileEffect]
  package var state: RestoredState
  /// The snapshot of `state`. ``Journal/readSection(_:of:)`` finds its sections.
  package var snapshot: StoredSnapshot?
  /// Why the log and the snapshots were discarded; `nil` if they were not.
  package var discarded: Journal.Discard?
  /// Log messages about everything that was cut, removed or set aside.
  package var notes: [String]
}

/// Why a folder cannot be used. Recovery has changed nothing in it.
package enum RecoveryError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The folder contains no files of a replica.
  case notInitialised
  /// `init` was interrupted, and no data was ever stored.
  case initialisationInterrupted
  /// Acknowledged data may be lost. `index` is the log index of the damage, if known.
  case corrupt(file: String, offset: UInt64, index: LogIndex?, reason: String)
  /// The file belongs to another replica, group or cluster.
  case foreign(file: String)
  /// The file was written by a newer version of the program.
  case newerFormat(file: String, version: UInt32)
  /// The file was written by an older version of the program, in a format that this one cannot
  /// read.
  case olderFormat(file: String, version: UInt32)
  /// A file could not be read; `reason` is usually the system's error.
  case unreadable(file: String, reason: String)

  package var description: String {
    switch self {
    case .notInitialised:
      "the folder contains no replica: create one with 'shardkv-server init'"
    case .initialisationInterrupted:
      "the initialisation of the folder was interrupted: remove the folder and run "
        + "'shardkv-server init' again (nothing was stored in it yet)"
    case .corrupt(let file, let offset, let index, let reason):
      "\(file) is damaged at byte \(offset)"
        + (index.map { " (log index \($0))" } ?? "")
        + ": \(reason). Acknowledged data may be missing, and no other replica is known to have "
        + "it, so this replica does not start; nothing was changed. Keep the folder. If the group "
        + "has other replicas, replace this one by a new one. Do not initialise it again under its "
        + "old id: it would forget its votes"
    case .foreign(let file):
      "\(file) belongs to another replica, group or cluster: check the data folder; nothing was "
        + "changed"
    case .newerFormat(let file, let version):
      "\(file) has format version \(version), but this program supports versions up to "
        + "\(Envelope.version): start a newer shardkv-server; nothing was changed"
    case .olderFormat(let file, let version):
      "\(file) has format version \(version), but this program reads version \(Envelope.version): "
        + "start the shardkv-server that wrote it, or replace this replica by a new one; nothing "
        + "was changed"
    case .unreadable(let file, let reason):
      "\(file) cannot be read: \(reason)"
    }
  }
}
