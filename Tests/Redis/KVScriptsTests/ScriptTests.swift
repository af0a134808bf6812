import KVBasics
import KVLinks
import KVNode
import KVRESP
import KVRedisCommands
import KVShardMap
import KVSimulation
import KVStoreRequests
import KVWire
import Testing

@testable import KVNodeFixtures

/// Scripts at a leader: what waits for them, and what does not.
struct ScriptTests {
  @Test func scriptsWriteAndAreKnownAfterwards() throws {
    var leader = try UpgradedLeader.make()
    let client = leader.seat.table.redis(1)
    let digest = String(decoding: SHA1(of: Array("incr,k1".utf8)).digits, as: UTF8.self)
    #expect(try leader.ask("EVALSHA \(digest) 1 n", client).hasPrefix("-NOSCRIPT"))
    #expect(try leader.ask("SCRIPT EXISTS \(digest)", client) == "*1;:0;")
    #expect(try leader.ask("EVAL incr,k1 1 n", client) == ":1;")
    #expect(try leader.ask("EVALSHA \(digest) 1 n", client) == ":2;")
    #expect(try leader.ask("SCRIPT EXISTS \(digest) x", client) == "*2;:1;:0;")
    #expect(try leader.ask("SCRIPT LOAD get,k1", client).hasPrefix("$40;"))
    #expect(try leader.ask("EVAL_RO incr,k1 1 n", client).contains("read-only scripts"))
    #expect(try leader.ask("SCRIPT FLUSH", client) == "+OK;")
    #expect(try leader.ask("EVALSHA \(digest) 1 n", client).hasPrefix("-NOSCRIPT"))
    #expect(try leader.ask("GET n", client) == "$1;2;")
    #expect(try leader.ask("EVAL x 1", client).contains("greater than number of args"))
    #expect(try leader.ask("SCRIPT KILL", client).hasPrefix("-NOTBUSY"))
  }

  @Test func transactionsCanHaveScripts() throws {
    var leader = try UpgradedLeader.make()
    let client = leader.seat.table.redis(1)
    _ = try leader.ask("MULTI", client)
    _ = try leader.ask("SET n 5", client)
    _ = try leader.ask("EVAL incr,k1 1 n", client)
    _ = try leader.ask("EVAL ping 0", client)
    _ = try leader.ask("GET n", client)
    #expect(try leader.ask("EXEC", client) == "*4;+OK;:6;+PONG;$1;6;")
  }

  /// Reads go on; writes wait, get BUSY after five seconds, and are carried out otherwise.
  @Test func writesWaitForAScriptAndReadsDoNot() throws {
    var leader = try UpgradedLeader.make()
    let (first, second) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    _ = try leader.ask("SET n 1", second)
    leader.seat.table.holdsScripts = true
    #expect(try leader.ask("EVAL incr,k1 1 n", first).isEmpty)
    #expect(try leader.ask("GET n", second) == "$1;1;")
    #expect(try leader.ask("SET n 7", second).isEmpty)
    try leader.pass(milliseconds: 4_000)
    #expect(leader.text(second).isEmpty)
    try leader.pass(milliseconds: 1_600)
    #expect(leader.text(second).hasPrefix("-BUSY "))
    #expect(try leader.ask("SET n 7", second).hasPrefix("-BUSY "))
    #expect(try leader.ask("EVAL get,k1 1 n", second).hasPrefix("-BUSY "))
    #expect(try leader.ask("GET n", second) == "$1;1;")
    #expect(try leader.ask("SCRIPT KILL", second) == "+OK;")
    #expect(leader.seat.table.scripts.contains { if case .stop = $0 { true } else { false } })
    leader.seat.table.holdsScripts = false
    leader.seat.table.take([])
    try leader.settle()
    #expect(leader.text(first) == ":2;")
    #expect(try leader.ask("SET n 7", second) == "+OK;")
  }

  /// A script would not see the write that its new leader has only on the disk.
  @Test func scriptsWaitForEntriesOnTheDisk() throws {
    var leader = try UpgradedLeader.make {
      ($0.raft.retainedEntries, $0.raft.neededBytesMax) = (0, 0)
    }
    let (writer, client) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    leader.seat.table.receive(Array("SET n 7\r\n".utf8), on: writer)
    leader.seat.table.pass(milliseconds: 1_200)
    #expect(leader.seat.table.node.raft.bytesInMemory == 0)
    let term = try leader.seat.lead()
    leader.seat.table.receive(Array("EVAL get,k1 1 n\r\n".utf8), on: client)
    for _ in 0..<8 {
      leader.seat.table.pass(milliseconds: 10)
      try leader.seat.acknowledge(leader.seat.table.node.raft.lastIndex.rawValue, term: term)
    }
    #expect(leader.text(client) == "$1;7;")
  }

  @Test func functionKillEndsWhatRuns() throws {
    var leader = try UpgradedLeader.make()
    let (first, second) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    #expect(try leader.ask("FUNCTION KILL", second).hasPrefix("-NOTBUSY"))
    leader.seat.table.holdsScripts = true
    #expect(try leader.ask("FUNCTION LOAD code", first).isEmpty)
    #expect(try leader.ask("FUNCTION KILL", second) == "+OK;")
    #expect(leader.seat.table.scripts.contains { if case .stop = $0 { true } else { false } })
  }

  /// A thread that never answers costs the scripts, not the other clients.
  @Test func aScriptThatDoesNotEndIsGivenUp() throws {
    var leader = try UpgradedLeader.make()
    let (first, second) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    leader.seat.table.holdsScripts = true
    #expect(try leader.ask("EVAL incr,k1 1 n", first).isEmpty)
    try leader.pass(milliseconds: 66_000)
    #expect(leader.text(first).contains("does not answer"))
    #expect(try leader.ask("SET n 7", second) == "+OK;")
    #expect(try leader.ask("EVAL incr,k1 1 n", second).contains("does not answer"))
    leader.seat.table.holdsScripts = false
    leader.seat.table.take([])
    try leader.settle()
    #expect(try leader.ask("EVAL incr,k1 1 n", second) == ":8;")
  }

  /// Requests of other nodes' clients, and of native clients, wait as well.
  @Test func otherNodesWaitForScriptsToo() throws {
    var leader = try UpgradedLeader.make()
    let client = leader.seat.table.redis(1)
    let command = try #require(KeyedCommand(["eval", "incr,k1", "1", "n"].map { Array($0.utf8) }))
    let request = StoreRequest.commands([command])
    #expect(try StoreRequest(encoded: request.encoded()) == request)
    leader.seat.table.take([leader.seat.mail(.redis(ShardID(0), work: request.encoded()))])
    try leader.settle()
    let answers = try leader.seat.table.messages(on: leader.seat.client)
    let result = StoreResult.commands([.reply(.integer(1))])
    #expect(
      answers.contains { message in
        if case .reply(let reply) = message {
          reply.body == .redis(result.encoded())
        } else {
          false
        }
      })
    #expect(try leader.ask("GET n", client) == "$1;1;")
  }
}
