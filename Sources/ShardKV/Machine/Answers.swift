import KVKeyspace
import KVNamespaces
import KVRESP
import KVSessions
import KVShardCommands
import KVShardMap

/// The result of a committed command.
package enum Output: Hashable, Sendable {
  /// The write was applied now, or had been applied earlier with this answer.
  case write(WriteAnswer)
  /// The write was not applied, because its session is unknown, so no client waits for it any more.
  case expired
  /// The write was not applied, because its key or value, or the value after an append, exceeds
  /// ``Limits``.
  case tooLarge
  /// The write was not applied, because this group does not serve its shard. The session does not
  /// record this, so that the write can be tried at the right group.
  case wrongGroup
  /// The results of writes that share an entry, in order.
  case writes([Output])
  /// The results of Redis commands, in order.
  case commands([CommandOutcome])
  case multiExec(TransactionOutcome)
  case transacted(TransactOutcome)
  /// The result of a command on whole shards, which changes those that this group serves.
  /// `isWhole`: the group serves all of the requested shards.
  case shardsChanged(isWhole: Bool)
  /// The number of keys that a database still has in the requested shards; `nil`: the group does
  /// not serve all of them.
  case flushed(left: Int?)
  /// The answer for a client.
  case answered(RESPReply)
  /// A ``SharedUpdate`` was merged.
  case merged
  /// A ``SharedChange`` was not applied, because the group serves none of its shards.
  case notServed
  case restored(RestoreAnswer)
  /// The result of ``ScriptWrites``. `isApplied`: the shards were as the scripts had found them;
  /// otherwise nothing was done, and the scripts must run again.
  case scripted(isApplied: Bool)
  /// A part of a long command was stored, or parts were dropped.
  case parts
  /// Parts of a long command are missing, so nothing was done.
  case partsMissing
  /// Nothing was done, because a transaction has locked a key. `isSweep`: the command concerns
  /// whole shards, so it may never succeed while new locks are taken all the time.
  case locked(isSweep: Bool)
  /// The result of ``LockStep/commit(_:_:_:)``, and the keys that are no longer locked. The
  /// ``LockTable`` tells whether other groups have writes to carry out.
  case committed(TransactOutcome, unlocked: [[UInt8]])
  /// The commands of pipelines were carried out under their lock. Replies that may be long are
  /// replaced by null.
  indirect case pipelined(TransactionID, [CommandOutcome], unlocked: [[UInt8]])
  /// The result of another ``LockStep``, and the transaction if the step resolves one.
  case resolved(TransactionID? = nil, unlocked: [[UInt8]])
  indirect case namespace(NamespaceOutput)
  /// Nothing was done, because these operations on a namespace were applied before. Sessions have
  /// no room for their results.
  indirect case repeatedInNamespace(WriteID, operations: Int)
  /// The result of every other command.
  case done
  /// This program does not know the command; nothing was changed.
  case unreadable(String)
}

/// The result of a ``NumberedTransaction``.
package enum TransactOutcome: Hashable, Sendable {
  case answer(TransactAnswer)
  /// Nothing was done, because it is no longer known whether the request was applied before.
  case expired
  /// Nothing was done: another group owns a shard of the keys.
  case wrongGroup
  /// Nothing was done: this group owns the shards, but data has not arrived yet, or a key is
  /// locked.
  case notReady
}

/// Why a write need not be proposed.
package enum WriteRefusal: Hashable, Sendable {
  case wrongGroup
  /// This group owns the shard, but its data has not arrived yet.
  case notReady
  case expired
  case tooLarge
  /// The write was applied before.
  case answered(WriteAnswer)
}

package enum ReadAnswer: Hashable, Sendable {
  case value([UInt8], version: UInt64, revision: UInt64)
  /// The key does not contain a string.
  case otherKind(ValueKind)
  case noKey
  case wrongGroup
  /// This group owns the shard, but its data has not arrived yet.
  case notReady
}

/// A step of a migration that the group's leader must take.
package enum Duty: Hashable, Sendable {
  /// Ask the source for the chunk at `cursor`, and propose
  /// ``ShardCommand/installChunk(_:left:bytes:)``.
  case pull(ShardID, left: ConfigNumber, group: GroupID, from: GroupRecord, cursor: [UInt8])
  /// Ask the source to delete its copy, and then propose ``ShardCommand/confirmDeleted(_:left:)``.
  case requestDeletion(ShardID, left: ConfigNumber, group: GroupID, from: GroupRecord)
}

/// A source's answer to the request for a chunk.
package enum ChunkAnswer: Hashable, Sendable {
  case chunk([UInt8])
  /// This replica does not know the migration yet.
  case notReady
  /// The migration has ended, or never existed.
  case gone
}

/// A source's answer to the request to delete its copy.
package enum DeletionAnswer: Hashable, Sendable {
  case alreadyDone
  /// Propose ``ShardCommand/deleteShard(_:left:)``, then answer.
  case propose
  /// This replica does not know the migration yet.
  case notReady
}

/// An answer in the form of the number that ``SessionTable`` stores.
enum AnswerCode {
  private static let missing: UInt64 = 0
  private static let compareFailed: UInt64 = 1
  private static let tooLarge: UInt64 = 2
  /// The codes from here on contain the version.
  private static let written: UInt64 = 3

  static func encode(_ output: Output) -> UInt64 {
    switch output {
    case .write(.missing): missing
    case .write(.compareFailed): compareFailed
    case .write(.written(let version)): written &+ version
    default: tooLarge
    }
  }

  static func decode(_ code: UInt64) -> Output {
    switch code {
    case missing: .write(.missing)
    case compareFailed: .write(.compareFailed)
    case tooLarge: .tooLarge
    default: .write(.written(version: code - written))
    }
  }
}
