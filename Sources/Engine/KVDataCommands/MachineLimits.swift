import KVBasics
import KVSessions
import KVShardMap

/// The limits of a ``ShardGroupMachine``. They affect answers and the bytes of a state, so all
/// replicas of a group must have the same.
package struct MachineLimits: Hashable, Sendable {
  /// Limits for the sessions of one shard.
  package var sessions = SessionLimits()
  /// The size of a section in a snapshot, in bytes; more than twice ``pieceBytesMin``.
  package var sectionBytesMax = 1 << 20
  /// A piece of a shard may always have this many bytes, whatever size was requested, so that the
  /// longest key and a part of its value fit.
  package var pieceBytesMin = Limits.keyBytesMax + (64 << 10)
  /// The most expired keys that one entry of the log removes, so that applying it takes a limited
  /// time.
  package var expiredPerEntryMax = 256
  /// The most bytes of the reply to a command, transaction or script, where each reply in it counts
  /// ``replyUpkeepBytes`` more.
  package var replyBytesMax = Limits.commandBytesMax
  /// Longer values are divided when a shard is copied, so that each chunk fits into an entry.
  package var undividedBytesMax = 768 << 10
  /// The most bytes of values that one BITOP reads, where a key counts as often as it is named.
  package var combinedBytesMax = 512 << 20
  /// The feature level that the program supports; lower when a simulation runs older programs. Only
  /// this may differ between the replicas of a group, while they are upgraded.
  package var level = FeatureLevel.newest

  /// What a reply costs besides its bytes, also one inside another.
  package static let replyUpkeepBytes = 16

  /// The most bytes of replies to independent commands of one entry or one read, unless the first
  /// alone has more. It is also the longest reply that programs below feature level 5 can receive.
  package static let sharedReplyBytesMax = 12 << 20

  package init() {}

  /// ``undividedBytesMax`` in a group of this feature level.
  package func undividedBytesMax(at level: FeatureLevel) -> Int {
    level.allowsLargeValues ? undividedBytesMax : .max
  }

  /// ``replyBytesMax`` by the rules of a feature level.
  package func replyBytesMax(at level: FeatureLevel) -> Int {
    level.allowsLargeValues ? replyBytesMax : min(replyBytesMax, Self.sharedReplyBytesMax)
  }
}
