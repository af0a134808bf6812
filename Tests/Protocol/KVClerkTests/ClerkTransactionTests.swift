import KVBasics
import KVClerk
import KVShardMap
import KVWire
import Testing

/// Transactions, and reads of several keys. The keys `a` and `e` are in shard 1 of group 2, `b` is
/// in shard 2 of group 1.
struct ClerkTransactionTests {
  private static func set(_ key: String, _ value: String) -> TransactRequest {
    TransactRequest(commands: [["SET", key, value].map { Array($0.utf8) }])
  }

  private static func values(_ keys: String...) -> ClerkOperation {
    .values(ValuesRequest(keys: keys.map { Array($0.utf8) }))
  }

  private static func answer(_ answer: TransactAnswer) -> Reply.Body { .redis(answer.encoded()) }

  /// Each request of this form gets the next of these answers, and then the last one.
  private func script(_ cluster: FakeCluster, _ address: String, _ answers: [FakeNode.Decision])
    throws
  {
    var answers = answers[...]
    try cluster.node(address).script = { request in
      guard case .redis = request.body else { return .ordinary }
      return answers.count > 1 ? answers.removeFirst() : answers.first ?? .ordinary
    }
  }

  @Test("a transaction whose answer is lost is sent again under the same number")
  func lostAnswer() throws {
    let cluster = try FakeCluster()
    try script(cluster, "g2:1", [.silence, .reply(Self.answer(.applied(7)))])
    let id = cluster.submit(.transact(nil, Self.set("a", "1")))
    let other = cluster.submit(.transact(nil, Self.set("e", "1")))
    cluster.runUntilFinished()
    #expect(cluster.reply(id) == Self.answer(.applied(7)) && cluster.reply(other) != nil)
    let works = try cluster.node("g2:1").works
    #expect(works.count >= 3 && Set(works).count == 2)
    #expect(works.allSatisfy { $0.starts(with: TransactRequest.head) })
  }

  @Test(arguments: [
    "XGROUP CREATE b g 0 MKSTREAM", "LMPOP 1 b LEFT", "ZMPOP 1 b MIN", "BLMPOP 1 1 b LEFT",
    "BITOP AND b b", "SET b 1", "NEWER b 1",
  ])
  func aTransactionGoesToTheGroupOfItsFirstKey(line: String) throws {
    let cluster = try FakeCluster()
    let request = TransactRequest(commands: [line.split(separator: " ").map { Array($0.utf8) }])
    #expect(cluster.answer(to: .transact(nil, request)) != nil)
    #expect(try cluster.node("g1:1").works.count == 1 && cluster.node("g2:1").works.isEmpty)
  }

  @Test func everyKeyOfATransactionHasALimit() {
    let (short, long) = ([UInt8(1)], [UInt8](repeating: 1, count: Limits.keyBytesMax + 1))
    let name = Array("MSET".utf8)
    #expect(TransactRequest(commands: [[name, short, long, short, long]]).problem == nil)
    #expect(TransactRequest(commands: [[name, short, short, long, short]]).problem != nil)
  }

  /// The nodes with words alone are released ones.
  @Test(
    "groups that were not upgraded are told from other refusals",
    arguments: [
      (FeatureLevel.newest, Reason("wait for the others", .upgradeNeeded), true),
      (.newest, Reason("what is this?", .unreadable), false),
      (.three, "these bytes are not a valid request of a Redis client", true),
      (
        .newest, "ERR this command is not available until the upgrade of the servers is confirmed",
        true
      ),
      (.newest, "these bytes are not a valid request of a Redis client", false),
      (.newest, "ada only has the right to read: this needs the right to write", false),
    ])
  func needsUpgrade(level: FeatureLevel, reason: Reason, isExpected: Bool) throws {
    let cluster = try FakeCluster()
    for number in 1...3 { try cluster.node("g2:\(number)").level = level }
    try script(cluster, "g2:1", [.reply(.refused(.invalid(reason)))])
    let error = try cluster.failure(of: .transact(nil, Self.set("a", "1")))
    #expect(error.code == .invalid && error.needsUpgrade == isExpected && !error.mayHaveBeenApplied)
    #expect(error.message.contains("shardkv-cli upgrade") == isExpected)
    #expect(!error.message.contains("these bytes"))
  }

  @Test("released programs do not know the read of several keys")
  func oldValues() throws {
    let cluster = try FakeCluster()
    try cluster.node("g2:1").level = .three
    try script(cluster, "g2:1", [.reply(.refused(.invalid("these bytes are not valid")))])
    let id = cluster.submit(Self.values("a", "a"))
    cluster.runUntilFinished()
    #expect(cluster.error(id)?.needsUpgrade == true)
  }

  @Test("after a lost answer, a group that cannot do it does not prove that nothing was done")
  func lostAnswerBeforeOldGroup() throws {
    let cluster = try FakeCluster()
    let refusal = Refusal.invalid("not available until the upgrade of the servers is confirmed")
    try script(cluster, "g2:1", [.silence, .reply(.refused(refusal))])
    let error = try cluster.failure(of: .transact(nil, Self.set("a", "1")))
    #expect(error.code == .outcomeUnknown && error.mayHaveBeenApplied && !error.needsUpgrade)
  }

  @Test("keys of several groups are refused, and a shard that moves is waited for")
  func elsewhere() throws {
    let cluster = try FakeCluster()
    let elsewhere = Reply.Body.redis([ResultKind.elsewhere])
    try script(cluster, "g2:1", [.reply(elsewhere)])
    let crossing = cluster.submit(Self.values("a", "b"))
    cluster.runUntilFinished()
    let error = try #require(cluster.error(crossing))
    #expect(error.code == .invalid && error.message.contains("{user1}:name"))
    #expect(try #require(cluster.finished[crossing]).at < 2_000 * millisecond)

    try script(
      cluster, "g2:1", Array(repeating: .reply(elsewhere), count: 9) + [.reply(.redis([15, 0]))])
    #expect(cluster.answer(to: Self.values("a", "e")) == .redis([15, 0]))
  }

  @Test("what exceeds a limit is not sent, and the number is told")
  func limits() throws {
    let cluster = try FakeCluster()
    let condition = KeyCondition(key: [0x61], .absent)
    let command = Self.set("a", "").commands[0]
    let longest = [UInt8](repeating: 0, count: Limits.valueBytesMax)
    let requests: [(TransactRequest, String)] = [
      (TransactRequest(commands: Array(repeating: command, count: 16_385)), "16385 commands"),
      (
        TransactRequest(conditions: Array(repeating: condition, count: 1_025), commands: [command]),
        "1025 conditions"
      ),
      (
        TransactRequest(commands: Array(repeating: [[0x61], [0x61], longest], count: 5)),
        "83886090 bytes"
      ),
      (TransactRequest(commands: [[[0x61], [0x61], longest + [0]]]), "16777217 bytes"),
      (TransactRequest(commands: [[[0x61], Array(longest.prefix(65_537))]]), "65537 bytes"),
      (
        TransactRequest(
          conditions: [KeyCondition(key: Array(longest.prefix(65_537)), .absent)], commands: []),
        "65537 bytes"
      ),
    ]
    for (request, text) in requests {
      let id = cluster.submit(.transact(nil, request))
      cluster.runUntilFinished()
      let error = try #require(cluster.error(id))
      #expect(error.code == .invalid && error.attempts == 0 && error.message.contains(text))
    }
    let keys = Array(repeating: [UInt8(0x61)], count: 16_385)
    let id = cluster.submit(.values(ValuesRequest(keys: keys)))
    cluster.runUntilFinished()
    #expect(cluster.error(id)?.message.contains("16385 keys") == true)
    #expect(cluster.nodes.values.allSatisfy { $0.works.isEmpty })
  }
}
