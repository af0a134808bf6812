import KVLinks
import Testing

@testable import KVNode
@testable import KVNodeFixtures
@testable import KVShardService

/// Answers that are longer than what may be in memory at once, which is 12 MiB here.
struct LongAnswerTests {
  private static let element = String(repeating: "x", count: 500_000)
  private static let elementText = "$500000;\(element);"

  /// With a list of 15 MB.
  private func leader(_ client: ConnectionID) throws -> UpgradedLeader {
    var leader = try UpgradedLeader.make(isProxy: true) {
      ($0.redis.keysBytesMax, $0.shardGroup.replyBytesMax) = (4_000, 12 << 20)
    }
    #expect(leader.seat.table.redis(1) == client)
    _ = try leader.ask("FLUSHALL", client)
    for _ in 0..<30 {
      _ = try leader.ask("*3\r\n$5\r\nRPUSH\r\n$1\r\nl\r\n$500000\r\n\(Self.element)", client)
    }
    return leader
  }

  @Test func longAnswersComeInTheirPlace() throws {
    let client = ConnectionID(.redis, 1)
    var leader = try leader(client)
    let list = "*30;" + String(repeating: Self.elementText, count: 30)
    for (request, answer) in [
      ("LRANGE l 0 -1", list),
      ("PING\r\nLLEN l\r\nLRANGE l 0 -1\r\nLLEN l\r\nPING", "+PONG;:30;\(list):30;+PONG;"),
      ("SET a 1\r\nLRANGE l 0 -1\r\nRPUSH l y\r\nRPOP l", "+OK;\(list):31;$1;y;"),
      ("CLIENT REPLY OFF\r\nLRANGE l 0 -1\r\nCLIENT REPLY ON", "+OK;"),
    ] {
      var found = try leader.ask(request, client)
      for _ in 0..<20 where found.utf8.count < answer.utf8.count {
        try leader.settle()
        found += leader.text(client)
      }
      #expect(found == answer, "\(request)")
    }
    // What is one answer with others has a limit.
    for other in ["LLEN l", "DEL l"] {
      let refused = try leader.ask("MULTI\r\nLRANGE l 0 -1\r\n\(other)\r\nEXEC\r\nLLEN l", client)
      #expect(refused.contains("-ERR the answer would be longer than"))
      #expect(refused.hasSuffix("Nothing was changed;:30;"))
    }
  }

  @Test func allKeysAreListed() throws {
    let client = ConnectionID(.redis, 1)
    var leader = try leader(client)
    for number in 0..<300 { _ = try leader.ask("SET a-key-with-a-name:\(number) x", client) }
    let answer = try leader.ask("KEYS a*", client)
    #expect(answer.hasPrefix("*300;") && answer.split(separator: ";").count == 601)
    #expect(try leader.ask("PING", client) == "+PONG;")
    _ = try leader.ask("SELECT 1", client)
    #expect(try leader.ask("KEYS *", client) == "*0;")
  }

  /// Nothing is kept for a client that has left.
  @Test func aClientMayLeave() throws {
    let client = ConnectionID(.redis, 1)
    var leader = try leader(client)
    leader.seat.table.receive(Array("LRANGE l 0 -1\r\n".utf8), on: client)
    leader.seat.table.take([.link(.closed(client, reason: "left", fault: .other))])
    try leader.settle()
    let service = leader.seat.table.service
    #expect(!service.reads.streams.goOn(service.redis))
    let other = leader.seat.table.redis(2)
    #expect(try leader.ask("PING", other) == "+PONG;")
  }
}
