import KVBasics
import KVLinks
import KVShardCommands
import KVStoreRequests
import KVWire
import Raft
import ShardKV
import Testing

@testable import KVNodeFixtures
@testable import KVRedisCommands

/// Who gets the elements for which clients wait.
struct BlockingTests {
  private func clients(_ count: UInt64, of leader: inout UpgradedLeader) -> [ConnectionID] {
    (1...count).map { leader.seat.table.redis($0) }
  }

  @Test func clientsAreServedInTheEntryOfThePush() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(4, of: &leader)
    for client in clients[..<3] { #expect(try leader.ask("BLPOP l other 0", client) == "") }
    let last = leader.seat.table.node.raft.lastIndex
    // The commands behind the push come after those who waited, also in the same pipeline.
    let answers = try leader.ask("RPUSH l a b\r\nLPOP l\r\nLLEN l", clients[3])
    #expect(answers == ":2;$-1;:0;")
    #expect(leader.text(clients[0]) == "*2;$1;l;$1;a;")
    #expect(leader.text(clients[1]) == "*2;$1;l;$1;b;")
    #expect(leader.text(clients[2]) == "")
    // One entry with the push and those who waited, and one for the LPOP.
    #expect(leader.seat.table.node.raft.lastIndex.rawValue == last.rawValue + 2)
    _ = try leader.ask("RPUSH other c", clients[3])
    #expect(leader.text(clients[2]) == "*2;$5;other;$1;c;")
  }

  @Test func clientsKeepTheirPlace() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(3, of: &leader)
    for client in clients[..<2] { #expect(try leader.ask("BZPOPMIN z 0", client) == "") }
    // It finds a value of another type, and the first client still is the first.
    #expect(try leader.ask("SET z v", clients[2]) == "+OK;")
    #expect(try leader.ask("DEL z", clients[2]) == ":1;")
    #expect(try leader.ask("ZADD z 1 a", clients[2]) == ":1;")
    #expect(leader.text(clients[0]) == "*3;$1;z;$1;a;$1;1;")
    #expect(leader.text(clients[1]) == "")
  }

  @Test func elementsPassFromOneToTheNext() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(4, of: &leader)
    #expect(try leader.ask("BLPOP {k}c 0", clients[0]) == "")
    #expect(try leader.ask("BLMOVE {k}b {k}c LEFT RIGHT 0", clients[1]) == "")
    #expect(try leader.ask("BRPOPLPUSH {k}a {k}b 0", clients[2]) == "")
    let last = leader.seat.table.node.raft.lastIndex
    #expect(try leader.ask("RPUSH {k}a x", clients[3]) == ":1;")
    #expect(leader.text(clients[0]) == "*2;$4;{k}c;$1;x;")
    #expect(leader.text(clients[1]) == "$1;x;")
    #expect(leader.text(clients[2]) == "$1;x;")
    #expect(leader.seat.table.node.raft.lastIndex.rawValue == last.rawValue + 1)
    #expect(try leader.ask("EXISTS {k}a {k}b {k}c", clients[3]) == ":0;")
  }

  @Test func nobodyComesBetweenATransactionAndThoseWhoWait() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(3, of: &leader)
    #expect(try leader.ask("BLPOP l 0", clients[0]) == "")
    leader.seat.table.receive(
      Array("MULTI\r\nRPUSH l a\r\nRPUSH l b\r\nLPOP l\r\nEXEC\r\n".utf8), on: clients[1])
    #expect(try leader.ask("LPOP l", clients[2]) == "$-1;")
    #expect(leader.text(clients[1]) == "+OK;+QUEUED;+QUEUED;+QUEUED;*3;:1;:2;$1;a;")
    #expect(leader.text(clients[0]) == "*2;$1;l;$1;b;")
  }

  @Test func pushesThroughOtherNodesServeThoseWhoWait() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(2, of: &leader)
    #expect(try leader.ask("BLPOP l 0", clients[0]) == "")
    let push = try #require(KeyedCommand(["RPUSH", "l", "a"].map { Array($0.utf8) }))
    let work = StoreRequest.commands([push]).encoded()
    let layout = leader.seat.table.service.machine.configuration.layout
    let shard = layout.shard(of: Array("l".utf8))
    let last = leader.seat.table.node.raft.lastIndex
    leader.seat.table.take([leader.seat.mail(.redis(shard, work: work))])
    try leader.settle()
    #expect(leader.text(clients[0]) == "*2;$1;l;$1;a;")
    #expect(leader.seat.table.node.raft.lastIndex.rawValue == last.rawValue + 1)
    let answers = try leader.seat.table.messages(on: leader.seat.client)
    let result = StoreResult.commands([.reply(.integer(1))]).encoded()
    #expect(answers.contains(.reply(Reply(id: 9, body: .redis(result)))))
  }

  @Test func aWaitEndsInTimeAlthoughTheKeyHasAnotherType() throws {
    var leader = try UpgradedLeader.make()
    let clients = clients(2, of: &leader)
    #expect(try leader.ask("BLPOP l 0.5", clients[0]) == "")
    #expect(try leader.ask("SET l v", clients[1]) == "+OK;")
    #expect(leader.text(clients[0]) == "")
    try leader.pass(milliseconds: 800)
    #expect(leader.text(clients[0]) == "*-1;")
  }

  @Test func clientsThatWaitDoNothingMeanwhile() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(5, of: &leader)
    _ = try leader.ask("XADD s 1-1 a 1\r\nXGROUP CREATE s g 0", clients[0])
    #expect(try leader.ask("XREADGROUP GROUP g c COUNT 9 STREAMS s >", clients[0]).contains("1-1"))
    let last = leader.seat.table.node.raft.lastIndex
    #expect(try leader.ask("XREADGROUP GROUP g c BLOCK 0 STREAMS s >", clients[0]) == "")
    #expect(try leader.ask("XREADGROUP GROUP g d BLOCK 0 STREAMS s >", clients[1]) == "")
    #expect(try leader.ask("XREAD BLOCK 0 STREAMS s $", clients[2]) == "")
    // Where the elements would go is no reason to try again.
    _ = try leader.ask("RPUSH {k}to x", clients[3])
    #expect(try leader.ask("BLMOVE {k}from {k}to LEFT LEFT 0", clients[3]) == "")
    try leader.pass(milliseconds: 4_000)
    // Their attempts, and perhaps an entry with the time.
    #expect(leader.seat.table.node.raft.lastIndex.rawValue <= last.rawValue + 6)
    #expect(try leader.ask("XADD s 2-1 b 2", clients[4]) == "$3;2-1;")
    #expect(leader.text(clients[0]).contains("2-1"))
    #expect(leader.text(clients[1]) == "")
    #expect(leader.text(clients[2]).contains("2-1"))
  }

  @Test func whatCannotComeAnyMoreEndsTheWait() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(4, of: &leader)
    #expect(try leader.ask("BLMOVE {k}a {k}b LEFT LEFT 0", clients[0]) == "")
    #expect(try leader.ask("SET {k}b v", clients[3]) == "+OK;")
    #expect(leader.text(clients[0]) == "")
    #expect(try leader.ask("RPUSH {k}a x", clients[3]) == ":1;")
    #expect(leader.text(clients[0]).hasPrefix("-WRONGTYPE"))
    #expect(try leader.ask("LRANGE {k}a 0 -1", clients[3]) == "*1;$1;x;")

    for key in ["s", "t"] {
      #expect(try leader.ask("XGROUP CREATE \(key) g $ MKSTREAM", clients[3]) == "+OK;")
    }
    #expect(try leader.ask("XREADGROUP GROUP g block BLOCK 0 STREAMS s >", clients[1]) == "")
    #expect(try leader.ask("XREADGROUP BLOCK 0 GROUP g c STREAMS t >", clients[2]) == "")
    #expect(try leader.ask("DEL s", clients[3]) == ":1;")
    #expect(leader.text(clients[1]).hasPrefix("-NOGROUP"))
    #expect(leader.text(clients[2]) == "")
    #expect(try leader.ask("SET t v", clients[3]) == "+OK;")
    #expect(leader.text(clients[2]).hasPrefix("-WRONGTYPE"))
  }

  @Test func eachCommandOfAPipelineWaitsByItself() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(2, of: &leader)
    let first = try leader.ask("BLPOP l 0.5\r\nBLPOP m 0.8\r\nGET k", clients[0])
    #expect(first == "")
    try leader.pass(milliseconds: 800)
    #expect(leader.text(clients[0]) == "*-1;")
    #expect(try leader.ask("RPUSH m x", clients[1]) == ":1;")
    #expect(leader.text(clients[0]) == "*2;$1;m;$1;x;$-1;")
  }

  /// An idle worker asks again and again.
  @Test func waitingCostsNoEntry() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(40, of: &leader)
    _ = try leader.ask("XGROUP CREATE s g 0 MKSTREAM", clients[0])
    let last = leader.seat.table.node.raft.lastIndex
    let commands = [
      "BLPOP l m 0.3", "BZPOPMIN z 0.3", "BLMOVE {k}a {k}b LEFT LEFT 0.3",
      "BLMOVE r r LEFT LEFT 0.3",
      "XREADGROUP GROUP g c BLOCK 300 STREAMS s >",
    ]
    for _ in 0..<3 {
      for (place, client) in clients.enumerated() {
        #expect(try leader.ask(commands[place % commands.count], client) == "")
      }
      try leader.pass(milliseconds: 800)
      for client in clients { #expect(leader.text(client) == "*-1;") }
    }
    // Perhaps one with the time.
    #expect(leader.seat.table.node.raft.lastIndex.rawValue <= last.rawValue + 1)
  }

  @Test func whoHasLeftGetsNothing() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(4, of: &leader)
    _ = try leader.ask("XGROUP CREATE s g 0 MKSTREAM", clients[3])
    let waits = ["BLPOP l 0", "BZPOPMIN z 0", "XREADGROUP GROUP g c BLOCK 0 STREAMS s >"]
    for (client, line) in zip(clients, waits) { #expect(try leader.ask(line, client) == "") }
    leader.seat.table.take(clients[..<3].map { .link(.finished($0)) })
    #expect(leader.seat.table.closed.isSuperset(of: clients[..<3]))
    #expect(try leader.ask("RPUSH l a", clients[3]) == ":1;")
    #expect(try leader.ask("ZADD z 1 a", clients[3]) == ":1;")
    #expect(try leader.ask("XADD s 1-1 a 1", clients[3]) == "$3;1-1;")
    #expect(
      try leader.ask("LLEN l\r\nZCARD z\r\nXPENDING s g", clients[3]) == ":1;:1;*4;:0;$-1;$-1;*-1;")
    // Also whoever leaves while the first attempt is under way.
    let last = leader.seat.table.redis(9)
    leader.seat.table.take([
      .link(.received(last, Array("BLPOP m 0\r\n".utf8))), .link(.finished(last)),
    ])
    try leader.settle()
    #expect(leader.seat.table.closed.contains(last))
    #expect(try leader.ask("RPUSH m a\r\nLLEN m", clients[3]) == ":1;:1;")
  }

  /// Nodes of the first releases stop at an entry that they cannot read.
  @Test func entriesWaitForTheirLevel() throws {
    for level: FeatureLevel in [.zero, .three] {
      var leader = try UpgradedLeader.make(isProxy: true, level: level)
      let client = leader.seat.table.redis(1)
      let answers = try leader.ask("SET {k}a 1\r\nCOPY {k}a {k}b\r\nRENAME {k}b {k}c", client)
      #expect(answers == "+OK;:1;+OK;")
      #expect(try leader.ask("COPY {k}a {k}b", client) == ":1;")
      for entry in leader.seat.table.node.raft.entries(after: .zero) where entry.kind == .command {
        #expect(throws: Never.self) {
          try ShardCommand.decode(entry.payload, level: level)
        }
      }
    }
  }

  /// In a group with released nodes, a list that is moved onto itself must not reach the log while
  /// its only element was taken out.
  @Test func listsStayWholeDuringAnUpgrade() throws {
    var leader = try UpgradedLeader.make(isProxy: true, level: .four)
    let clients = clients(2, of: &leader)
    let long = String(repeating: "x", count: 1_100)
    _ = try leader.ask("RPUSH {k}ring \(long) worker\r\nLPOP {k}ring", clients[0])
    _ = try leader.ask("RPUSH {k}jobs \(long) a\r\nLPOP {k}jobs", clients[0])
    #expect(try leader.ask("RPOPLPUSH {k}ring {k}ring", clients[0]) == "$6;worker;")
    #expect(
      try leader.ask("LRANGE {k}ring 0 -1\r\nLRANGE {k}jobs 0 -1", clients[0])
        == "*1;$6;worker;*1;$1;a;")
  }

  @Test(arguments: ["FLUSHALL", "FLUSHDB", "SWAPDB 0 1"])
  func deletingAllKeysEndsTheWaitForAGroup(command: String) throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(3, of: &leader)
    #expect(try leader.ask("XGROUP CREATE s g $ MKSTREAM", clients[2]) == "+OK;")
    #expect(try leader.ask("XREADGROUP GROUP g c BLOCK 0 STREAMS s >", clients[0]) == "")
    #expect(try leader.ask("XREAD BLOCK 0 STREAMS s $", clients[1]) == "")
    #expect(try leader.ask(command, clients[2]) == "+OK;")
    #expect(leader.text(clients[0]).hasPrefix("-NOGROUP"))
    #expect(leader.text(clients[1]) == "")
  }

  /// A script does not serve those who wait in its own entry, so they try again as at a follower.
  @Test(arguments: ["RPUSH {k}a x", "EVAL rpush,k1,x 1 {k}a"])
  func aDestinationOfAnotherTypeEndsOnlyItsOwnWait(push: String) throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(3, of: &leader)
    #expect(try leader.ask("SET {k}text v", clients[2]) == "+OK;")
    #expect(try leader.ask("BRPOPLPUSH {k}a {k}text 0", clients[0]) == "")
    #expect(try leader.ask("BRPOPLPUSH {k}a {k}b 0", clients[1]) == "")
    // A source of another type ends no wait.
    #expect(try leader.ask("SET {k}a v\r\nDEL {k}a", clients[2]) == "+OK;:1;")
    #expect(leader.text(clients[0]) == "")
    #expect(try leader.ask(push, clients[2]) == ":1;")
    try leader.pass(milliseconds: 400)
    #expect(leader.text(clients[0]).hasPrefix("-WRONGTYPE"))
    #expect(leader.text(clients[1]) == "$1;x;")
  }

  @Test func clientsThatAreWokenTogetherKeepTheirOrder() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(4, of: &leader)
    #expect(try leader.ask("BLMOVE {k}a {k}b LEFT LEFT 0", clients[0]) == "")
    for client in clients[1...2] { #expect(try leader.ask("BLPOP {k}a 0", client) == "") }
    #expect(try leader.ask("EVAL rpush,k1,x,y 1 {k}a", clients[3]) == ":2;")
    #expect(leader.text(clients[0]) == "$1;x;")
    #expect(leader.text(clients[1]) == "*2;$4;{k}a;$1;y;")
    #expect(leader.text(clients[2]) == "")
  }

  @Test func aMoveThatServesOthersDoesNotOvertake() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(4, of: &leader)
    let waits = ["BLPOP {k}a 0", "BLMOVE {k}a {k}b LEFT LEFT 0", "BLPOP {k}b 0"]
    for (client, line) in zip(clients, waits) { #expect(try leader.ask(line, client) == "") }
    #expect(try leader.ask("EVAL rpush,k1,x,y 1 {k}a", clients[3]) == ":2;")
    #expect(leader.text(clients[0]) == "*2;$4;{k}a;$1;x;")
    #expect(leader.text(clients[2]) == "*2;$4;{k}b;$1;y;")
  }

  @Test func whatTheFirstReaderOfAGroupLeavesGoesToTheNext() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(3, of: &leader)
    _ = try leader.ask("XADD s 1-1 f v\r\nXADD s 2-1 f v", clients[2])
    _ = try leader.ask("XGROUP CREATE s g $\r\nXGROUP CREATECONSUMER s g c", clients[2])
    #expect(try leader.ask("XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS s >", clients[0]) == "")
    #expect(try leader.ask("XREADGROUP GROUP g c BLOCK 0 STREAMS s >", clients[1]) == "")
    #expect(try leader.ask("XGROUP SETID s g 0", clients[2]) == "+OK;")
    try leader.pass(milliseconds: 400)
    #expect(leader.text(clients[0]).contains("1-1"))
    #expect(leader.text(clients[1]).contains("2-1"))
  }

  /// The command could never get what its second key has, and would be repeated without end.
  @Test func anotherTypeBeforeAKeyWithElementsEndsTheWait() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = clients(2, of: &leader)
    #expect(try leader.ask("BLPOP l m 0", clients[0]) == "")
    #expect(try leader.ask("SET l v", clients[1]) == "+OK;")
    #expect(leader.text(clients[0]) == "")
    #expect(try leader.ask("RPUSH m x", clients[1]) == ":1;")
    #expect(leader.text(clients[0]).hasPrefix("-WRONGTYPE"))
  }
}
