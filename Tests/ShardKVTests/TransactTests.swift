import KVBasics
import KVJSON
import KVRESP
import KVSessions
import KVShardMap
import Testing

@testable import KVRedisCommands
@testable import KVShardCommands
@testable import ShardKV

/// Transactions of native clients: conditions, and commands that are carried out once, all or none.
struct TransactTests {
  private var group = TestMachine.alone()
  private static let session = SessionID(issued: 1, nonce: 1)

  private static func request(
    _ sequence: UInt64, _ lines: [String], if conditions: [KeyCondition] = [],
    answersVersion: Bool = false
  ) -> NumberedTransaction {
    NumberedTransaction(
      id: WriteID(session: session, sequence: sequence, firstUnanswered: 1), home: ShardID(0),
      transaction: Transaction(conditions: conditions, commands: lines.map(keyed)),
      answersVersion: answersVersion)
  }

  private static func key(_ text: String) -> [UInt8] { Array(text.utf8) }

  private static func none(_ key: String) -> FoundKey {
    FoundKey(key: Self.key(key), value: nil, version: 0, revision: 0)
  }

  private mutating func apply(_ request: NumberedTransaction) -> Output {
    group.apply(.nativeTransaction(request))
  }

  private func revision(_ key: String) -> UInt64 {
    group.machine.values(of: [Self.key(key)], now: 0)?[0].revision ?? 0
  }

  @Test mutating func isAppliedOnce() {
    let request = Self.request(1, ["APPEND 0a x", "APPEND 1a y"])
    let first = apply(request)
    #expect(first == .transacted(.answer(.applied(revision("0a")))))
    #expect(group.machine.answerWithoutEntry(to: request) == .answer(.applied(revision("0a"))))
    #expect(apply(request) == first)
    #expect(group.run("GET 0a", "GET 1a") == ["$1 x", "$1 y"])
    let next = Self.request(2, ["APPEND 0a x"], answersVersion: true)
    #expect(group.machine.answerWithoutEntry(to: next) == nil)
    #expect(apply(next) == .transacted(.answer(.applied(2))))
  }

  @Test mutating func changesAllOrNothing() {
    _ = group.run("SET 0a 1 PXAT 100", "SET 0b word")
    let hash = group.machine.stateHash()
    let request = Self.request(1, ["SET 0a 2", "DEL 1b", "SET 1a 1", "INCR 0b", "SET 0c 1"])
    let error = Array("ERR value is not an integer or out of range".utf8)
    #expect(apply(request) == .transacted(.answer(.failed(error))))
    #expect(group.run("GET 0a", "PEXPIRETIME 0a", "EXISTS 0c") == ["$1 1", ":100", ":0"])
    #expect(group.machine.stateHash() != hash, "the session knows the request")
    group.machine.checkAgreement()
  }

  @Test mutating func conditionsAreOfKeysAsTheyAre() {
    _ = group.run("SET 0a 1", "SET 1a two")
    let then = revision("0a")
    let holds: [KeyCondition] = [
      .init(key: Self.key("0a"), .revision(then)),
      .init(key: Self.key("1a"), .value(Self.key("two"))),
      .init(key: Self.key("2a"), .absent),
    ]
    #expect(apply(Self.request(1, ["SET 0a 2"], if: holds)) != .transacted(.expired))
    #expect(group.run("GET 0a") == ["$1 2"])
    let found = FoundKey(
      key: Self.key("0a"), value: Self.key("2"), version: 2, revision: revision("0a"))
    #expect(revision("0a") > then)
    let late = Self.request(2, ["SET 0a 3", "SET 2a 3"], if: [holds[0]])
    #expect(apply(late) == .transacted(.answer(.refused([found]))))
    var sequence: UInt64 = 3
    for condition in [
      KeyCondition(key: Self.key("0a"), .absent), .init(key: Self.key("2a"), .value([])),
      .init(key: Self.key("2a"), .revision(0)), .init(key: Self.key("1a"), .value(Self.key("tw"))),
    ] {
      let output = apply(Self.request(sequence, ["SET 0a 3"], if: [condition]))
      guard case .transacted(.answer(.refused)) = output else {
        Issue.record("\(condition) holds")
        continue
      }
      sequence += 1
    }
    #expect(group.run("GET 0a", "EXISTS 2a") == ["$1 2", ":0"])
  }

  /// The client was told that nothing is changed, and a copy of its request was still on its way.
  @Test mutating func aLateCopyOfARefusedTransactionDoesNothing() {
    _ = group.run("SET 0a 1")
    let request = Self.request(1, ["SET 0b 1"], if: [.init(key: Self.key("0a"), .absent)])
    guard case .transacted(.answer(.refused)) = apply(request) else {
      Issue.record("the key exists")
      return
    }
    _ = group.run("DEL 0a")
    #expect(group.machine.answerWithoutEntry(to: request) == .answer(.refused([Self.none("0a")])))
    #expect(apply(request) == .transacted(.answer(.refused([Self.none("0a")]))))
    #expect(group.run("EXISTS 0b") == [":0"])
  }

  @Test mutating func isKnownAfterTheShardHasMoved() throws {
    var pair = TestPair()
    pair.adopt(Dictionary(uniqueKeysWithValues: (0..<4).map { ($0, TestPair.one) }))
    let request = Self.request(1, ["APPEND 0a x"])
    let answer = pair.first.apply(.nativeTransaction(request))
    pair.adopt([0: TestPair.two])
    #expect(pair.first.apply(.nativeTransaction(request)) == .transacted(.wrongGroup))
    #expect(pair.second.apply(.nativeTransaction(request)) == .transacted(.notReady))
    pair.advanceSecond(bytesMax: 1 << 20)
    #expect(pair.second.apply(.nativeTransaction(request)) == answer)
    #expect(pair.second.run("GET 0a") == ["$1 x"])
    // The keys are of two groups now.
    let crossing = Self.request(2, ["SET 0a 1", "SET 1a 1"])
    #expect(
      pair.second.apply(.nativeTransaction(crossing))
        == .transacted(.answer(.failed(CommandError.crossShard.text))))
  }
}

/// Commands on keys of several shards, which one group owns together.
struct SpanningShardsTests {
  private static let crossing = CommandOutcome.reply(.error(CommandError.crossShard.text))

  private static func apply(_ lines: [String], to group: inout TestMachine) -> [String] {
    let output = group.apply(.commands(KeyedCommands(lines.map(keyed)), spansShards: true))
    guard case .commands(let outcomes) = output else { return ["\(output)"] }
    return outcomes.map(shown)
  }

  @Test func oneGroupCombinesAnyKeys() {
    var group = TestMachine.alone()
    #expect(
      Self.apply(
        [
          "MSET 0a 1 1a 2 2a 3", "MGET 2a 1a 0a", "RENAME 0a 3a", "BITOP OR 0b 1a 2a", "DEL 1a 3a",
          "LCS 2a 0b",
        ], to: &group) == ["+OK", "*3 $1 3 $1 2 $1 1", "+OK", ":1", ":2", "$1 3"])
    let transaction = Transaction(
      conditions: [.init(key: Array("1a".utf8), revision: nil)],
      commands: ["SET 0a 1", "COPY 0a 1a", "GET 1a"].map(keyed))
    #expect(
      group.apply(.multiExec(transaction, spansShards: true))
        == .multiExec(.result(.applied([.simple("OK"), .integer(1), .bulk("1")]))))
    #expect(
      group.machine.answer([keyed("MGET 0a 1a")], now: 0, spansShards: true).map(shown)
        == ["*2 $1 1 $1 1"])
    group.machine.checkAgreement()
  }

  /// What works must not depend on which of the groups owns the shards of these keys.
  @Test func oneOfTwoGroupsDoesNot() {
    var controller = TestController(layout: layoutOfFour, groups: [GroupID(1), GroupID(2)])
    var group = TestMachine(1, layout: layoutOfFour)
    group.apply(
      .adopt(controller.move([0: GroupID(1), 1: GroupID(1), 2: GroupID(1), 3: GroupID(2)])))
    let commands: KeyedCommands = [keyed("MSET 0a 1 1a 2"), keyed("SET 0a 1")]
    #expect(
      group.apply(.commands(commands, spansShards: true))
        == .commands([Self.crossing, .reply(.simple("OK"))]))
    let transaction = Transaction(conditions: [], commands: ["SET 0a 2", "SET 1a 1"].map(keyed))
    #expect(
      group.apply(.multiExec(transaction, spansShards: true))
        == .multiExec(.result(.failed(.crossShard))))
    #expect(group.run("GET 0a", "EXISTS 1a") == ["$1 1", ":0"])
  }
}
