import KVBasics
import KVSessions
import KVShardMap
import Testing

@testable import KVDataCommands
@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// Commands as bytes in the log, whole and damaged.
struct LoggedRecordTests {
  private static let write = WriteID(
    session: SessionID(issued: 1, nonce: 1), sequence: .max, firstUnanswered: 3)

  private static let records: [ShardCommand] = [
    .write(write, key: [1, 2, 3], .compareAndSet(expected: nil, value: [4])),
    .flush(3..<4_096),
    .commands([]),
    .commands([keyed("SET 0a b EX 10")]),
    .commands([keyed("GET 0a"), keyed("MSET 0a 1 0b 2"), keyed("SETBIT 0a 100 1")]),
    .commands([keyed("OBJECT ENCODING 0a"), keyed("LCS 0a 0b IDX"), keyed("SET 0a b XX NX")]),
    .commands([keyed("BITOP OR 0a 0b 0c"), keyed("BITFIELD 0a SET u8 0 1"), keyed("BITPOS 0a 1")]),
    .multiExec(Transaction(conditions: [], commands: [])),
    .multiExec(
      Transaction(
        conditions: [.init(key: [48, 97], revision: nil), .init(key: [48], revision: 300)],
        commands: [keyed("INCR 0a"), keyed("RENAME 0a 0b")])),
  ]

  /// Those that name the level that they need.
  private static let leveledRecords: [ShardCommand] = [
    .commands([keyed("MSET 0a 1 1a 2"), keyed("RENAME 0a 1b")], spansShards: true),
    .multiExec(
      Transaction(
        conditions: [.init(key: [48, 97], revision: 1)],
        commands: [keyed("SET 0a 5"), keyed("COPY 0a 1a")]), spansShards: true),
    .nativeTransaction(
      NumberedTransaction(
        id: WriteID(
          session: SessionID(issued: 1, nonce: 1), sequence: 1, firstUnanswered: 1),
        home: ShardID(0),
        transaction: Transaction(
          conditions: [
            .init(key: [48, 97], .value([49])), .init(key: [48, 99], .absent),
            .init(key: [48, 98], .revision(2)),
          ], commands: [keyed("SET 0a 2"), keyed("DEL 1a")]), answersVersion: true)),
    .raiseRevisions(1..<3, above: 1 << 40),
  ]

  /// Commands about shards, with the first level whose programs read them.
  private static let shardRecords: [(ShardCommand, FeatureLevel)] = [
    (.adopt(Configuration(layout: layoutOfFour)), .zero),
    (.installChunk(ShardID(3), left: ConfigNumber(9), bytes: [1, 2]), .zero),
    (.deleteShard(ShardID(2), left: ConfigNumber(300)), .zero),
    (.confirmDeleted(ShardID(1), left: ConfigNumber(1)), .zero),
    (.lend(ShardID(0), ticket: 1), .two), (.endLending(ShardID(0), ticket: 1), .two),
    (.stage(ShardID(0), from: GroupID(1), ticket: 1), .two),
    (.unstage(ShardID(0), ticket: 1), .two),
    (.adoptKeeping(Configuration(layout: layoutOfFour), [ShardID(1), ShardID(3)]), .five),
    (.startEmpty(ShardID(2), left: ConfigNumber(9)), .five),
    (
      .reroute(ShardID(2), left: ConfigNumber(9), to: GroupID(3), since: ConfigNumber(4)), .five
    ),
  ]

  @Test(arguments: shardRecords)
  func isReadFromItsLevelOn(_ record: ShardCommand, _ level: FeatureLevel) throws {
    let bytes = ShardCommand.encode(record)
    #expect(try ShardCommand.decode(bytes, level: level) == record)
    guard level > .zero else { return }
    let older = FeatureLevel(rawValue: level.rawValue - 1)
    #expect(throws: ByteError.self) { try ShardCommand.decode(bytes, level: older) }
  }

  private static func machine() -> TestMachine {
    var group = TestMachine.alone()
    _ = group.run("SET 0a 1 PXAT 100", "SET 0b 2", "SET 1a 3")
    return group
  }

  /// What cannot be read changes nothing; what can is carried out without a trap.
  private static func apply(_ payload: [UInt8], to group: TestMachine) {
    var group = group
    let hash = group.machine.stateHash()
    let isReadable = (try? ShardCommand.decode(payload, level: .newest)) != nil
    group.index += 1
    let isUnreadable = group.isUnreadable(payload)
    #expect(isUnreadable == !isReadable)
    if !isReadable { #expect(group.machine.stateHash() == hash) }
    group.machine.checkAgreement()
  }

  @Test(arguments: records + leveledRecords) func isReadAsWritten(
    _ record: ShardCommand
  ) throws {
    #expect(try ShardCommand.decode(ShardCommand.encode(record), level: .newest) == record)
  }

  @Test(arguments: records + leveledRecords) func everyTruncationIsRefused(
    _ record: ShardCommand
  ) {
    let bytes = ShardCommand.encode(record)
    for cut in bytes.indices {
      #expect(throws: ByteError.self) {
        try ShardCommand.decode(Array(bytes[..<cut]), level: .newest)
      }
    }
    #expect(throws: ByteError.self) { try ShardCommand.decode(bytes + [0], level: .newest) }
  }

  @Test(arguments: records + leveledRecords) func everyFlippedBitIsBorne(
    _ record: ShardCommand
  ) {
    let group = Self.machine()
    let bytes = ShardCommand.encode(record)
    for bit in 0..<bytes.count * 8 {
      var damaged = bytes
      damaged[bit / 8] ^= 1 << UInt8(bit % 8)
      Self.apply(damaged, to: group)
    }
  }

  @Test func otherDialectsAreRefused() {
    for record in Self.records.dropFirst(2) {
      var bytes = ShardCommand.encode(record)
      #expect(bytes[2] == 1)
      bytes[2] = 2
      #expect(throws: ByteError.self) { try ShardCommand.decode(bytes, level: .newest) }
    }
  }

  /// A program that knows less stops at a command of a later one, also at a read among writes.
  @Test func commandsOfALaterLevelAreUnreadable() {
    var limits = MachineLimits()
    limits.level = .zero
    var group = TestMachine.alone(limits: limits)
    #expect(group.run("SET 0a 1", "BITCOUNT 0a") == ["+OK", ":3"])
    let hash = group.machine.stateHash()
    for line in ["BITOP NOT 0b 0a", "BITFIELD 0a GET u8 0", "BITFIELD_RO 0a", "BITPOS 0a 1"] {
      let commands: KeyedCommands = [keyed("SET 0a 2"), keyed(line)]
      for record: ShardCommand in [
        .commands(commands), .multiExec(Transaction(conditions: [], commands: commands)),
      ] {
        let payload = ShardCommand.encode(record)
        let isUnreadable = group.isUnreadable(payload)
        #expect(isUnreadable)
        #expect((try? ShardCommand.decode(payload, level: .newest)) == record)
      }
    }
    #expect(group.machine.stateHash() == hash)
  }

  /// A released program stops at what it does not know, and a later one may know more than this.
  @Test(arguments: leveledRecords)
  func leveledRecordsNeedTheirLevel(_ record: ShardCommand) {
    var bytes = ShardCommand.encode(record)
    #expect(Array(bytes.prefix(2)) == [3, FeatureLevel.four.rawValue])
    #expect(throws: ByteError.self) { try ShardCommand.decode(bytes, level: .three) }
    bytes[1] = FeatureLevel.newest.rawValue + 1
    let error = #expect(throws: ByteError.self) { try ShardCommand.decode(bytes, level: .newest) }
    guard case .newer = error else {
      Issue.record("\(String(describing: error))")
      return
    }
  }

  @Test func countsBeyondTheBytesAreNotBelieved() {
    for tag: UInt8 in [6, 7] {
      for count: [UInt8] in [[0xFF, 0xFF, 0xFF, 0xFF, 0x0F], [5], [1, 0xFF, 0xFF, 0xFF, 0x7F]] {
        let bytes = [2, tag, 1] + count
        #expect(throws: ByteError.self) { try ShardCommand.decode(bytes, level: .newest) }
      }
    }
  }

  /// Names and numbers of arguments of all kinds: those that are commands on keys are carried out.
  @Test(arguments: 0..<4) func anyArgumentsAreBorne(seed: Int) {
    var random = SeededGenerator(seed: UInt64(seed))
    var group = Self.machine()
    let words = [
      "0a", "0b", "1a", "", "0", "-1", "1", "9223372036854775807", "-9223372036854775808", "EX",
      "PX", "PXAT", "EXAT", "NX", "XX", "GT", "GET", "KEEPTTL", "IDX", "LEN", "BIT", "x", "1.5",
      "ENCODING", "USAGE", "REPLACE", "DB", "inf", "5000", "1048576", "8388608",
    ].map { Array($0.utf8) }
    var names = CommandTable.standard.commands.map { Array($0.name.utf8) }
    names += words
    var carriedOut = 0
    for step in 0..<4000 {
      let arguments =
        [names[random.next(in: 0..<names.count)]]
        + (0..<random.next(in: 0...5)).map { _ in words[random.next(in: 0..<words.count)] }
      guard let command = KeyedCommand(arguments) else {
        continue
      }
      carriedOut += 1
      let isTransaction = random.chance(0.3)
      let record: ShardCommand =
        isTransaction
        ? .multiExec(Transaction(conditions: [], commands: [command, command]))
        : .commands([command])
      group.apply(record, stamp: UInt64(step / 20))
      if !command.isWrite { _ = group.machine.answer([command], now: group.machine.clock + 3) }
      if step % 100 == 0 { group.machine.checkAgreement() }
    }
    #expect(carriedOut > 200)
  }
}
