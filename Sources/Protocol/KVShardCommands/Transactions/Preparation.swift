import KVRESP
import KVRedisCommands
import KVShardMap

/// A coordinator's request to a group: lock these keys, and say what the commands would answer.
/// Repeating it does no harm.
package struct Preparation: Equatable, Sendable {
  package let owner: LockOwner
  /// All keys of the other fields, and those that later commands are known to need.
  package var keys: [[UInt8]] = []
  package var conditions: [KeyCondition] = []
  /// The transaction's earlier writes in this group, which the commands must see.
  package var writes = KeyedCommands()
  package var commands = KeyedCommands()
  /// Keys whose versions the answer shows.
  package var shown: [[UInt8]] = []
  /// Whether it also shows their values.
  package var showsValues = false
  /// Whether the answer should have a ``Prepared/DryRun/scriptTime``. Only a request that shows no
  /// keys can ask for it; older programs ignore that.
  package var wantsScriptTime = false
  /// `nil`: for programs that do not know these terms.
  package var terms: Terms?
  /// What a flush locks instead of ``keys``.
  package var scope: FlushScope?
  /// Whether the commands are tried without a lock, for an ``UnlockedPart``. It is only asked of
  /// the coordinator's own group.
  package var isUnlocked = false

  package struct Terms: Equatable, Sendable {
    /// When the commands run, in milliseconds since 1970.
    package var time: UInt64
    /// The size of the commands that a later request will bring. The group agrees only if it has
    /// the memory for them.
    package var announcedBytes: Int
    /// The most bytes of the replies.
    package var replyBytesMax: Int

    package init(
      time: UInt64, announcedBytes: Int = 0, replyBytesMax: Int = Limits.commandBytesMax
    ) {
      self.time = time
      self.announcedBytes = announcedBytes
      self.replyBytesMax = replyBytesMax
    }
  }

  package init(owner: LockOwner) { self.owner = owner }

  /// Whether the commands may make the data grow. Pipelines announce only such commands.
  package var growsData: Bool {
    commands.growsData || owner.isPipeline && terms?.announcedBytes ?? 0 > 0
  }

  /// The size of all commands, or the announced one.
  package var bytes: Int {
    max(terms?.announcedBytes ?? 0, writes.argumentBytes + commands.argumentBytes)
  }
}

/// The answer to a ``Preparation``.
package enum Prepared: Hashable, Sendable {
  /// The keys are locked, until the coordinator or its successor resolves the transaction.
  case locked(DryRun)
  /// An older transaction has one of the keys, or the group does not serve it now.
  case refused
  /// The same if nothing has failed, so that the keys will be free. Only a request with
  /// ``Preparation/terms`` or a ``Preparation/scope`` gets this answer.
  case busy
  /// The replies would be too long together.
  case tooLong

  /// The result of commands on a copy of the state.
  package struct DryRun: Hashable, Sendable {
    package var serial: UInt64
    /// Whether all conditions hold. Otherwise there are no replies.
    package var holds: Bool
    package var replies: [RESPReply]
    package var shown: [FoundKey]
    /// `nil`: the group has not taken over the time of the ``Preparation/terms``.
    package var validity: Validity?
    /// The latest time that a script has got that wrote in this group, in microseconds since 1970;
    /// `nil`: it was not wanted, or the group is below feature level 8.
    package var scriptTime: UInt64?
    /// The state of each key; `nil`: they are locked. It is not sent to other nodes.
    package var conditions: [KeyCondition]?

    package init(serial: UInt64, holds: Bool, replies: [RESPReply], shown: [FoundKey]) {
      self.serial = serial
      self.holds = holds
      self.replies = replies
      self.shown = shown
    }
  }

  /// The times at which exactly those of the locked keys exist that a trial has found, in
  /// milliseconds since 1970.
  package struct Validity: Hashable, Sendable {
    /// Keys with earlier deadlines are removed.
    package var from: UInt64
    /// The earliest deadline of the others.
    package var until: UInt64

    package init(from: UInt64 = 0, until: UInt64 = .max) {
      self.from = from
      self.until = until
    }

    package var isEmpty: Bool { until < from }

    package mutating func formIntersection(_ other: Validity) {
      (from, until) = (max(from, other.from), min(until, other.until))
    }
  }
}
