import Testing

@testable import KVNodeFixtures

/// SELECT and what it changes, at the leader of the only group.
struct DatabaseTests {
  @Test func eachDatabaseHasItsOwnKeys() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    // The seat has written a key.
    _ = try leader.ask("FLUSHALL", client)
    let other = leader.seat.table.redis(2)
    #expect(try leader.ask("SET k zero", client) == "+OK;")
    #expect(try leader.ask("SELECT 3", client) == "+OK;")
    #expect(try leader.ask("GET k", client) == "$-1;")
    #expect(try leader.ask("SET k three", client) == "+OK;")
    #expect(try leader.ask("RPUSH l a", client) == ":1;")
    #expect(try leader.ask("GET k", other) == "$4;zero;")
    #expect(try leader.ask("DBSIZE", client) == ":2;")
    #expect(try leader.ask("DBSIZE", other) == ":1;")
    #expect(try leader.ask("KEYS *", other) == "*1;$1;k;")
    #expect(try leader.ask("SCAN 0 TYPE list", client) == "*2;$1;0;*1;$1;l;")
    #expect(try leader.ask("SCAN 0", other) == "*2;$1;0;*1;$1;k;")
    #expect(try leader.ask("RANDOMKEY", other) == "$1;k;")
    #expect(try leader.ask("BLPOP l 0", client) == "*2;$1;l;$1;a;")
    #expect(try leader.ask("RANDOMKEY", client) == "$1;k;")
    #expect(try leader.ask("INFO keyspace", client).contains("db3:keys=1,expires=0"))
    #expect(try leader.ask("CLIENT INFO", client).contains(" db=3 "))
    #expect(try leader.ask("SELECT 16", client) == "-ERR DB index is out of range;")
  }

  @Test func keysMoveBetweenDatabases() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    // The seat has written a key.
    _ = try leader.ask("FLUSHALL", client)
    _ = try leader.ask("SET k v", client)
    #expect(try leader.ask("MOVE k 0", client).contains("are the same"))
    #expect(try leader.ask("MOVE k 1", client) == ":1;")
    #expect(try leader.ask("MOVE k 1", client) == ":0;")
    #expect(try leader.ask("EXISTS k", client) == ":0;")
    #expect(try leader.ask("COPY k k DB 1", client) == ":0;")
    _ = try leader.ask("SELECT 1", client)
    #expect(try leader.ask("COPY k k DB 0", client) == ":1;")
    #expect(try leader.ask("SET only one", client) == "+OK;")
    #expect(try leader.ask("SWAPDB 0 1", client) == "+OK;")
    #expect(try leader.ask("GET only", client) == "$-1;")
    _ = try leader.ask("SELECT 0", client)
    #expect(try leader.ask("MGET only k", client) == "*2;$3;one;$1;v;")
    #expect(try leader.ask("FLUSHDB", client) == "+OK;")
    #expect(try leader.ask("DBSIZE", client) == ":0;")
    _ = try leader.ask("SELECT 1", client)
    #expect(try leader.ask("DBSIZE", client) == ":1;")
    #expect(try leader.ask("FLUSHALL", client) == "+OK;")
    #expect(try leader.ask("DBSIZE", client) == ":0;")
  }

  @Test func aLargeDatabaseIsFlushedInSteps() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    // The seat has written a key.
    _ = try leader.ask("FLUSHALL", client)
    _ = try leader.ask("SET kept v", client)
    _ = try leader.ask("SELECT 2", client)
    for start in stride(from: 0, to: 21_000, by: 3_000) {
      let pairs = (start..<start + 3_000).map { "k\($0) v" }.joined(separator: " ")
      #expect(try leader.ask("MSET \(pairs)", client) == "+OK;")
    }
    #expect(try leader.ask("FLUSHDB", client) == "+OK;")
    #expect(try leader.ask("DBSIZE", client) == ":0;")
    _ = try leader.ask("SELECT 0", client)
    #expect(try leader.ask("DBSIZE", client) == ":1;")
  }

  @Test func transactionsAndScriptsFollowTheSelection() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    // The seat has written a key.
    _ = try leader.ask("FLUSHALL", client)
    _ = try leader.ask("MULTI", client)
    _ = try leader.ask("SET k 0", client)
    _ = try leader.ask("SELECT 5", client)
    _ = try leader.ask("SET k 5", client)
    #expect(try leader.ask("EXEC", client) == "*3;+OK;+OK;+OK;")
    #expect(try leader.ask("GET k", client) == "$1;5;")
    #expect(try leader.ask("EVAL get,k1 1 k", client) == "$1;5;")
    _ = try leader.ask("WATCH k", client)
    _ = try leader.ask("SELECT 0", client)
    #expect(try leader.ask("EVAL get,k1 1 k", client) == "$1;0;")
  }

  /// As in Redis, EXEC reports it at its place.
  @Test func aWrongDatabaseDoesNotEndATransaction() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    #expect(
      try leader.ask("SET k v\r\nMULTI\r\nMOVE k 99\r\nMOVE k 0\r\nCOPY k l DB 99", client)
        .hasSuffix("QUEUED;"))
    let answers = try leader.ask("MOVE k 1\r\nEXEC", client).split(separator: ";")
    #expect(answers[1] == "*4" && answers.last == ":1")
    #expect(answers[2].contains("out of range") && answers[4].contains("out of range"))
    #expect(answers[3] == "-ERR source and destination objects are the same")
  }
}
