import KVRESP
import KVRedisCommands
import KVShardCommands
import Testing

@testable import KVSimulation

/// What MONITOR, SLOWLOG, INFO and SCRIPT EXISTS show.
struct IntrospectionScenarios {
  private let lab: TransactionLab
  private let client: LabRedisClient

  init() throws {
    lab = try TransactionLab(groups: 2)
    client = try lab.client(at: 1)
  }

  private func text(_ line: String) throws -> String {
    String(decoding: try client.ask(line).bulkBytes ?? [], as: UTF8.self)
  }

  @Test func monitorsSeeOnlyTheTransactionsThatRun() throws {
    let monitor = try lab.client(at: 1)
    _ = try monitor.ask("MONITOR")
    let lines =
      "MULTI;SET a discarded;DISCARD;WATCH a;DEL b;INCR a;MULTI;SET a aborted;EXEC;MULTI;ECHO run;GET a;EXEC"
    for line in lines.split(separator: ";") { _ = try client.ask(String(line)) }
    try lab.lab.run(milliseconds: 10)
    let shown = monitor.messages.compactMap { message in
      if case .simple(let line) = message {
        String(decoding: line.split(separator: 0x22)[1], as: UTF8.self)
      } else {
        nil
      }
    }
    #expect(
      shown.joined(separator: " ") == "MULTI DISCARD WATCH DEL INCR MULTI EXEC MULTI ECHO GET EXEC")
  }

  @Test func monitorsSeeTheDatabaseThatATransactionSelects() throws {
    let monitor = try lab.client(at: 1)
    _ = try monitor.ask("MONITOR")
    _ = try client.execute("SELECT 3", "GET a")
    try lab.lab.run(milliseconds: 10)
    let databases = monitor.messages.compactMap { message in
      if case .simple(let line) = message {
        String(decoding: line.split(separator: 0x20)[1], as: UTF8.self)
      } else {
        nil
      }
    }
    #expect(databases == ["[0", "[3", "[3", "[3"])
  }

  @Test(arguments: [
    "SET orders 1", "MOVE orders 4", "COPY a b DB 5", "EVAL get,k1 1 orders x",
    "SORT_RO {a} BY {a}*",
  ])
  func theSlowLogHasTheNamesThatTheClientHasUsed(line: String) throws {
    let words = line.split(separator: " ").map { Array($0.utf8) }
    let description = try #require(CommandTable.standard.lookUp(RESPRequest(words)))
    let stored = try description.stored(RESPRequest(words), in: 3)
    let shown = SlowRequest(
      number: 0, time: 0, microseconds: 0, try #require(KeyedCommand(Array(stored.arguments))),
      address: "", client: [])
    let (zero, empty) = (RESPReply.integer(0), RESPReply.bulk([]))
    #expect(
      shown.reply == .array([zero, zero, zero, .array(words.map { .bulk($0) }), empty, empty]))
  }

  @Test func infoCountsHashesWithDeadlinesAndAwaitedKeys() throws {
    for key in [try lab.keys(of: 1)[0], try lab.keys(of: 2)[0]] {
      _ = try client.ask("HSETEX \(key) EX 100 FIELDS 2 a 1 b 1")
    }
    for line in ["SELECT 3", "HSETEX h EX 100 FIELDS 1 a 1", "SET k 1"] { _ = try client.ask(line) }
    try lab.client(at: 1).begin("BLPOP a b 0") { _ in }
    try lab.lab.run(milliseconds: 100)
    let info = try text("INFO")
    for line in [
      "db0:keys=2,expires=0,avg_ttl=0,subexpiry=2", "db3:keys=2,expires=0,avg_ttl=0,subexpiry=1",
      "total_blocking_keys:2",
    ] {
      #expect(info.contains(line))
    }
  }

  @Test func scriptsOfEVALDisplaceNoLoadedOne() throws {
    let key = try lab.keys(of: 1)[0]
    _ = try client.ask("EVAL echo,loaded 1 \(key)")
    let digest = try text("SCRIPT LOAD echo,loaded")
    _ = try lab.pipeline(
      (0..<ScriptTexts.countMax + 200).map { "EVAL echo,\($0) 1 \(key)" }, by: client)
    lab.stop(2)
    #expect(try client.ask("EVALSHA \(digest) 1 \(key)") == .bulk("loaded"))
  }
}
