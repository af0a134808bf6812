import KVRedisCommands
import KVShardMap

/// One group's share of a read over several groups that takes no locks. Each group is asked twice:
/// for its results, and, when all have answered, whether its keys have changed since.
package struct GroupRead: Equatable, Sendable {
  /// The most bytes of one group's answer. Longer ones need a transaction.
  package static let replyBytesMax = 4 << 20
  /// The same for a run of a pipeline, which can be divided, and for the first try of any read.
  /// Many clients may have one at a time.
  package static let runReplyBytesMax = 256 << 10

  /// All keys of the other fields.
  package var keys: [[UInt8]] = []
  package var conditions: [KeyCondition] = []
  /// Reads, and blocking commands that find nothing.
  package var commands = KeyedCommands()
  /// Keys whose versions the answer shows.
  package var shown: [[UInt8]] = []
  /// Whether it also shows their values.
  package var showsValues = false
  /// Whether the answer may have only ``runReplyBytesMax``.
  package var isRun = false
  /// In the second request, which has only ``keys``: the witness of the first answer.
  package var expected: Witness?

  package init() {}

  package var answerBytesMax: Int { isRun ? Self.runReplyBytesMax : Self.replyBytesMax }
}

/// Lets a leader find out whether keys have changed since it has read them.
package struct Witness: Hashable, Sendable {
  /// Identifies the leadership, because only its own memory knows of keys that were removed.
  package var leadership: UInt64
  package var configuration: ConfigNumber
  /// For a key that exists twice its revision, and for another one twice the number of its shard's
  /// changes, plus one. In the answer to a batch: a hash of such facts for each command.
  package var marks: [UInt64]

  package init(leadership: UInt64, configuration: ConfigNumber, marks: [UInt64]) {
    self.leadership = leadership
    self.configuration = configuration
    self.marks = marks
  }
}

/// The answer to a ``GroupRead``.
package enum GroupReadAnswer: Hashable, Sendable {
  case seen(Prepared.DryRun, Witness)
  case unchanged
  /// A key has changed, or the group does not serve it.
  case changed
  /// A blocking command would take something.
  case needsLocks
  case tooLong
}
