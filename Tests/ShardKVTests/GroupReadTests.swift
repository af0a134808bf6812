import KVBasics
import KVRESP
import KVRedisCommands
import Testing

@testable import KVDataCommands
@testable import KVShardCommands
@testable import ShardKV

/// Whether a leader notices that keys have changed between the two rounds of a read.
struct GroupReadTests {
  private var group = TestMachine.alone()

  private func observe(_ question: GroupRead, leadership: UInt64 = 1) -> GroupReadAnswer {
    var counts = KeyCounts()
    return group.machine.observe(
      question, now: group.machine.clock, leadership: leadership, &counts)
  }

  private func question(_ line: String) -> GroupRead {
    var question = GroupRead()
    (question.commands, question.keys) = ([keyed(line)], Array(keyed(line).keys))
    return question
  }

  @Test(arguments: [
    ([], true), (["SET 0c 1"], true), (["DEL 0old"], true), (["SET 0a 1"], false),
    (["DEL 0a"], false), (["EXPIRE 0a 9"], false), (["SET 0b 1"], false),
    (["SET 0b 1", "DEL 0b"], false), (["SET 0b 1", "RENAME 0b 1b"], false),
    (["SET 0b 1 PX 1", "SET 0c 1"], false),
  ])
  mutating func aChangeIsNoticed(lines: [String], isUnchanged: Bool) throws {
    _ = group.run("SET 0a 1", "SET 0old 1", at: 10)
    var question = question("MGET 0a 0b")
    guard case .seen(let trial, let witness) = observe(question) else { throw CancellationError() }
    #expect(trial.replies == [.array([.bulk("1"), .null])])
    for (place, line) in lines.enumerated() { _ = group.run(line, at: 20 + 10 * UInt64(place)) }
    question.expected = witness
    #expect(observe(question) == (isUnchanged ? .unchanged : .changed))
    #expect(observe(question, leadership: 2) == .changed)
  }

  @Test mutating func nothingIsWritten() {
    _ = group.run("RPUSH 0list x")
    #expect(observe(question("BLPOP 0list 0")) == .needsLocks)
    #expect(observe(question("SET 0a 1")) == .needsLocks)
    #expect(observe(question("BLPOP 0none 0")) != .needsLocks)
  }
}
