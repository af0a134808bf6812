import KVBasics
import KVEtcdMessages
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVSessions
import KVShardMap

/// A command in the log of a shard group.
package enum ShardCommand: Equatable, Sendable {
  case write(WriteID, key: [UInt8], WriteOperation)
  /// Such writes of several clients, in order. Each is independent.
  case writes([NativeWrite])
  /// Changes to the next configuration.
  case adopt(Configuration)
  /// Likewise. These shards come back with the data that this group has kept for a group that was
  /// given up before it had taken them.
  case adoptKeeping(Configuration, [ShardID])
  /// A shard in the state Pulling starts empty, because the group that had its data was given up.
  case startEmpty(ShardID, left: ConfigNumber)
  /// A shard in the state Pulling gets its data from this group instead, which lost it in the
  /// configuration `since`: the group between the two was given up before it had taken the shard.
  case reroute(ShardID, left: ConfigNumber, to: GroupID, since: ConfigNumber)
  /// Adds one chunk to a shard in the state Pulling.
  case installChunk(ShardID, left: ConfigNumber, bytes: [UInt8])
  /// At the source: the new owner has committed the whole shard.
  case deleteShard(ShardID, left: ConfigNumber)
  /// At the new owner: the source has deleted its copy.
  case confirmDeleted(ShardID, left: ConfigNumber)
  /// Redis commands of one or several connections, carried out in order in one step. Each is
  /// independent. Some may be reads. Without `spansShards` each has keys of only one shard, and
  /// entries with it need level 4.
  case commands(KeyedCommands, spansShards: Bool = false)
  /// EXEC. Without `spansShards` all its keys, including watched ones, are in one shard.
  case multiExec(Transaction, spansShards: Bool = false)
  /// A transaction of a native client.
  case nativeTransaction(NumberedTransaction)
  /// FLUSHALL: deletes all keys in those shards with these numbers that this group serves.
  case flush(Range<Int>)
  /// At the owner of a shard: another group copies it, identified by this ticket.
  case lend(ShardID, ticket: UInt64)
  /// The copy with this ticket has ended.
  case endLending(ShardID, ticket: UInt64)
  /// At the group that will own a shard: begins a copy.
  case stage(ShardID, from: GroupID, ticket: UInt64)
  /// Discards the copy.
  case unstage(ShardID, ticket: UInt64)
  /// Stores keys of a backup.
  case restore(RestoredKeys)
  /// Revisions of keys in the shards with these numbers continue above this one, because others
  /// up to it may exist outside of this group.
  case raiseRevisions(Range<Int>, above: UInt64)
  /// Lets keys outlive their deadlines, or ends that: ``Keyspace/isExpirySuspended``.
  case suspendExpiry(Range<Int>, Bool)
  /// What scripts have changed.
  case scripted(ScriptWrites)
  /// SCRIPT FLUSH.
  case forgetScripts
  /// Sets the keyspace notifications, as letters of Redis.
  case notify(String)
  /// FLUSHDB: deletes keys of one database in the shards with these numbers, as many as one entry
  /// may.
  case flushDatabase(Int, Range<Int>)
  /// SWAPDB.
  case swapDatabases(Int, Int)
  /// FUNCTION DELETE, or with `nil` FUNCTION FLUSH.
  case deleteLibrary([UInt8]?)
  /// Changes the state that all groups share, if this one serves one of these shards, or none are
  /// named.
  indirect case share(SharedChange, serving: Range<Int> = 0..<0)
  /// The policies by which the leader chooses keys for `evict`.
  case follow(EvictionPolicies, changedAt: UInt64 = 0)
  /// Deletes keys because memory runs out.
  case evict([EvictedKey])
  /// A step of a command that is too long for one entry.
  case parts(CommandParts.Step)
  /// A step of a transaction over several groups.
  case locks(LockStep)
  /// Operations of etcd's API. Afterwards a history of more than so many bytes is compacted.
  case namespace(NamespaceRequest, historyMax: Int)
}
