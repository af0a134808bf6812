import KVLinks
import Testing

@testable import KVNodeFixtures
@testable import KVRedisPort

/// CLIENT TRACKING, CLIENT UNBLOCK, and what clients ask about users.
struct TrackingTests {
  @Test func clientsHearOfKeysThatTheyHaveRead() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let reader = leader.seat.table.redis(1)
    let writer = leader.seat.table.redis(2)
    _ = try leader.ask("HELLO 3", reader)
    #expect(try leader.ask("CLIENT TRACKING on", reader) == "+OK;")
    #expect(try leader.ask("GET k", reader) == "_;")
    #expect(try leader.ask("SET other v", writer) == "+OK;")
    #expect(leader.text(reader) == "")
    #expect(try leader.ask("SET k v", writer) == "+OK;")
    #expect(leader.text(reader) == ">2;$10;invalidate;*1;$1;k;")
    // Until the key is read again, the client needs to hear no more.
    #expect(try leader.ask("SET k w", writer) == "+OK;")
    #expect(leader.text(reader) == "")
    #expect(try leader.ask("GET k", reader) == "$1;w;")
    #expect(try leader.ask("FLUSHALL", writer) == "+OK;")
    #expect(leader.text(reader) == ">2;$10;invalidate;_;")
    #expect(try leader.ask("CLIENT TRACKINGINFO", reader).contains("$2;on;"))
    #expect(try leader.ask("INFO clients", writer).contains(";tracking_clients:1;"))
    #expect(try leader.ask("CLIENT TRACKING off", reader) == "+OK;")
    #expect(try leader.ask("INFO clients", reader).contains(";tracking_clients:0;"))
    #expect(try leader.ask("GET k", reader) == "_;")
    _ = try leader.ask("SET k x", writer)
    #expect(leader.text(reader) == "")
  }

  @Test func theClientThatFillsTheTableIsToldToForgetAll() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let reader = leader.seat.table.redis(1)
    _ = try leader.ask("HELLO 3\r\nCLIENT TRACKING on", reader)
    var heard = ""
    for batch in 0...40 {
      let keys = (0..<5_000).map { "\(batch):\($0)" }
      heard += try leader.ask("EXISTS " + keys.joined(separator: " "), reader)
    }
    #expect(heard == String(repeating: ":0;", count: 40) + ">2;$10;invalidate;_;:0;")
  }

  @Test func clientsChooseWhatTheyHear() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (one, two) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    _ = try leader.ask("HELLO 3", one)
    #expect(try leader.ask("CLIENT TRACKING on BCAST PREFIX user: NOLOOP", one) == "+OK;")
    _ = try leader.ask("SET user:1 v", two)
    #expect(leader.text(one) == ">2;$10;invalidate;*1;$6;user:1;")
    _ = try leader.ask("SET cart:1 v", two)
    #expect(leader.text(one) == "")
    #expect(try leader.ask("SET user:2 v", one) == "+OK;")
    #expect(try leader.ask("CLIENT TRACKING on OPTIN", one).contains("BCAST mode"))
    _ = try leader.ask("CLIENT TRACKING off", one)
    #expect(try leader.ask("CLIENT TRACKING on OPTIN", one) == "+OK;")
    _ = try leader.ask("GET a", one)
    #expect(try leader.ask("CLIENT CACHING yes", one) == "+OK;")
    _ = try leader.ask("GET b", one)
    _ = try leader.ask("MSET a 1 b 1", two)
    #expect(leader.text(one) == ">2;$10;invalidate;*1;$1;b;")
  }

  /// The answers are those of Redis 8.8 and Valkey 9.1.
  @Test(arguments: [
    ("PREFIX z", "PREFIX a PREFIX ab", "'a' overlaps with another provided prefix 'ab'", "$1;z;"),
    ("PREFIX a", "PREFIX ab PREFIX abc", "'ab' overlaps with an existing prefix 'a'", "$1;a;"),
    ("", "PREFIX a", "'a' overlaps with an existing prefix ''", "*1;$0;;"),
    ("PREFIX a", "", "+OK", "*2;$0;;$1;a;"), ("", "", "+OK", "*1;$0;;"),
    ("PREFIX z", "PREFIX b", "+OK", "*2;$1;b;$1;z;"),
  ])
  func prefixesMustNotOverlap(first: String, second: String, answer: String, kept: String) throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    #expect(try leader.ask("CLIENT TRACKING on BCAST \(first)", client) == "+OK;")
    #expect(try leader.ask("CLIENT TRACKING on BCAST \(second)", client).contains(answer))
    #expect(try leader.ask("CLIENT TRACKINGINFO", client).hasSuffix(kept))
  }

  @Test func clientsThatLeaveAreRemovedFromTheTable() {
    var tracking = KeyTracking()
    let (stays, leaves) = (ConnectionID(.node, 1), ConnectionID(.node, 2))
    for client in [stays, leaves] {
      tracking.add(client, isBroadcast: false)
      tracking.note([1], readBy: client)
    }
    tracking.remove(leaves)
    #expect(tracking.takeReaders(of: [1]) == [stays])
  }

  @Test func aWaitCanBeEnded() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (one, two) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    let id = try leader.ask("CLIENT ID", one).dropFirst().dropLast()
    #expect(try leader.ask("CLIENT UNBLOCK \(id)", two) == ":0;")
    #expect(try leader.ask("BLPOP l 0", one) == "")
    #expect(try leader.ask("CLIENT UNBLOCK \(id)", two) == ":1;")
    #expect(leader.text(one) == "*-1;")
    #expect(try leader.ask("BLPOP l 0", one) == "")
    #expect(try leader.ask("CLIENT UNBLOCK \(id) ERROR", two) == ":1;")
    #expect(leader.text(one).hasPrefix("-UNBLOCKED"))
    #expect(try leader.ask("PING", one) == "+PONG;")
  }

  /// A push sends both waiting clients into its entry, which has an element only for the first.
  @Test(arguments: [("", "*-1;"), ("ERROR", "-UNBLOCKED client unblocked via CLIENT UNBLOCK;")])
  func aWaitEndsAfterTheAttemptThatIsUnderWay(option: String, answer: String) throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = (1...5).map { leader.seat.table.redis($0) }
    let ids = try clients[..<2].map {
      try leader.ask("CLIENT ID\r\nBLPOP l 0", $0).dropFirst().dropLast()
    }
    #expect(leader.seat.ask("RPUSH l a", on: clients[2]) == "")
    for (id, other) in zip(ids, clients[3...]) {
      #expect(leader.seat.ask("CLIENT UNBLOCK \(id) \(option)", on: other) == "")
    }
    try leader.settle()
    #expect(clients[3...].map { leader.text($0) } == [":0;", ":1;"])
    #expect(leader.text(clients[0]) == "*2;$1;l;$1;a;")
    #expect(leader.text(clients[1]) == answer)
  }

  @Test func aWaitEndsWithoutAnAnswerIfRepliesAreOff() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (one, two) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    let id = try leader.ask("CLIENT ID\r\nBLPOP l 0", one).dropFirst().dropLast()
    let unblock = "CLIENT UNBLOCK \(id)"
    let commands = ["CLIENT REPLY OFF", "MULTI", unblock, unblock, "EXEC", "CLIENT REPLY ON"]
    #expect(try leader.ask(commands.joined(separator: "\r\n"), two) == "+OK;")
    #expect(leader.text(one) == "*-1;")
  }

  @Test(arguments: ["SKIP", "OFF"])
  func aMissedWaitChangesNoAnswerThatIsLeftOut(mode: String) throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = (1...3).map { leader.seat.table.redis($0) }
    let id = try leader.ask("CLIENT ID\r\nBLPOP l 0", clients[0]).dropFirst().dropLast()
    #expect(leader.seat.ask("RPUSH l a", on: clients[1]) == "")
    let commands = "CLIENT REPLY \(mode)\r\nCLIENT UNBLOCK \(id)\r\nCLIENT REPLY ON"
    #expect(try leader.ask(commands, clients[2]) == "+OK;")
    #expect(leader.text(clients[0]) == "*2;$1;l;$1;a;")
  }

  @Test func aTransactionCountsEachWaitOnce() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let clients = (1...3).map { leader.seat.table.redis($0) }
    let ids = try clients[..<2].map {
      try leader.ask("CLIENT ID\r\nBLPOP l 0", $0).dropFirst().dropLast()
    }
    let commands =
      ["MULTI", "PING"] + [ids[0], ids[0], ids[1]].map { "CLIENT UNBLOCK \($0)" } + [
        "EXEC", "PING",
      ]
    let answers = try leader.ask(commands.joined(separator: "\r\n"), clients[2])
    #expect(answers == "+OK;+QUEUED;+QUEUED;+QUEUED;+QUEUED;*4;+PONG;:1;:0;:1;+PONG;")
    #expect(clients[..<2].map { leader.text($0) } == ["*-1;", "*-1;"])
  }

  @Test func clientsCanAskAboutUsers() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    #expect(try leader.ask("ACL WHOAMI", client) == "$7;default;")
    #expect(try leader.ask("ACL USERS", client) == "*1;$7;default;")
    #expect(try leader.ask("ACL LIST", client).contains("user default on nopass ~* &* +@all"))
    #expect(try leader.ask("ACL DRYRUN default get k", client) == "+OK;")
    #expect(try leader.ask("ACL CAT geo", client).contains("geoadd"))
    #expect(try leader.ask("ACL SETUSER x", client).contains("settings"))
  }

  @Test func aKeyThatIsReadBehindItsOwnWriteIsTracked() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let (reader, writer) = (leader.seat.table.redis(1), leader.seat.table.redis(2))
    _ = try leader.ask("HELLO 3", reader)
    _ = try leader.ask("CLIENT TRACKING on NOLOOP", reader)
    #expect(try leader.ask("SET k v\r\nGET k", reader) == "+OK;$1;v;")
    _ = try leader.ask("SET k w", writer)
    #expect(leader.text(reader) == ">2;$10;invalidate;*1;$1;k;")
  }
}
