import Basics
import RESP
import RedisCommands
import ShardMap

/// One group's share of a read over several groups that takes no locks. Each group is asked twice:
/// for its results, and, when all have answered, whether its keys have changed since.
package struct GroupRead: Equatable, Sendable {
  /// The most bytes of one group's answer. Longer ones need a transaction.
  package static let replyBytesMax = 4 << 20
  /// The same for a run of a pipeline, which can be divided. Many clients may have one at a time.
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
  /// Whether the commands are a run of a pipeline.
  package var isRun = false
  /// In the second request, which has only ``keys``: the witness of the first answer.
  package var expected: Witness?

  package init() {}
}

/// Lets a leader find out whether keys have changed since it has read them.
package struct Witness: Hashable, Sendable {
  /// Identifies the leadership, because only its own memory knows of keys that were removed.
  package var leadership: UInt64
  package var configuration: ConfigNumber
  /// For a key that exists twice its revision, and for another one twice the number of its shard's
  /// changes, plus one.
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

extension ShardGroupMachine {
  /// Answers from the applied state at the time `now`, under the conditions of ``answer(_:now:)``.
  /// - Parameters:
  ///   - leadership: a random number that is new for each leadership.
  ///   - counts: what the commands have found is added to it.
  package func observe(
    _ question: GroupRead, now: UInt64, leadership: UInt64, _ counts: inout KeyCounts
  ) -> GroupReadAnswer {
    guard standing(of: question.keys) == .served else { return .changed }
    if let expected = question.expected {
      let isSame =
        expected.leadership == leadership && expected.configuration == configuration.number
        && expected.marks.count == question.keys.count
        && zip(question.keys, expected.marks).allSatisfy { isUnchanged($0, since: $1, now: now) }
      return isSame ? .unchanged : .changed
    }
    var room = question.showsValues ? GroupRead.replyBytesMax : -1
    let shown = question.shown.map { found($0, now: now, room: &room) }
    if question.showsValues, room < 0 { return .tooLong }
    var trial = Prepared.DryRun(
      serial: 0, holds: holds(question.conditions, now: now), replies: [], shown: shown)
    if trial.holds, let refusal = read(question, into: &trial, now: now, &counts) {
      return refusal
    }
    var validity = Prepared.Validity(from: now)
    let marks = question.keys.map { key -> UInt64 in
      let shard = layout.shard(of: key).index
      guard let marks = shards[shard].keys.marks(of: key, now: now) else {
        return shards[shard].keys.changes << 1 | 1
      }
      if marks.deadline != 0 { validity.until = min(validity.until, marks.deadline) }
      validity.until = min(validity.until, max(now, shards[shard].keys.fields.deadline(of: key)))
      return marks.modified << 1
    }
    trial.validity = validity
    return .seen(
      trial, Witness(leadership: leadership, configuration: configuration.number, marks: marks))
  }

  /// - Returns: the answer if there are no replies.
  private func read(
    _ question: GroupRead, into trial: inout Prepared.DryRun, now: UInt64,
    _ counts: inout KeyCounts
  ) -> GroupReadAnswer? {
    let commands = question.commands
    let bytesMax = question.isRun ? GroupRead.runReplyBytesMax : GroupRead.replyBytesMax
    if commands.isWrite, commands.contains(where: { $0.isWrite && !findsNothing($0) }) {
      return .needsLocks
    }
    let outcomes = answer(
      commands, now: now, spansShards: true, bytesMax: bytesMax, &counts)
    for (facts, outcome) in zip(commands.facts, outcomes) {
      guard case .reply(let reply) = outcome, !reply.isTooLong else { return .tooLong }
      if facts.isWrite, reply != .null, reply != .nullArray, !reply.isError { return .needsLocks }
      trial.replies.append(reply)
    }
    return nil
  }

  private func findsNothing(_ command: KeyedCommand) -> Bool {
    command.isBlocking && command.awaitedKeys.allSatisfy { supply(of: $0, for: command) == 0 }
  }

  private func isUnchanged(_ key: [UInt8], since mark: UInt64, now: UInt64) -> Bool {
    let shard = layout.shard(of: key).index
    guard mark & 1 == 1 else {
      return shards[shard].keys.marks(of: key, now: now)?.modified == mark >> 1
    }
    // The key may have been created in the meantime, and have expired or been removed since.
    let stored = shards[shard].keys.marks(of: key, now: 0)?.modified ?? 0
    return max(stored, shards[shard].keys.newestRemoved) <= mark >> 1
  }
}
