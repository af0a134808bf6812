import KVDataCommands
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap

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
    var room = question.showsValues ? question.answerBytesMax : -1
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
    if commands.isWrite, commands.contains(where: { $0.isWrite && !findsNothing($0) }) {
      return .needsLocks
    }
    let outcomes = answer(
      commands, now: now, spansShards: true, bytesMax: question.answerBytesMax, &counts)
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
