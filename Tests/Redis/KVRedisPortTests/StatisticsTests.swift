import KVLinks
import Testing

@testable import KVNodeFixtures

/// What INFO counts, as Redis does, and clients that are too slow.
struct StatisticsTests {
  /// The values of these names in INFO.
  private func facts(
    _ names: [String], _ leader: inout UpgradedLeader, _ client: ConnectionID
  ) throws -> [String?] {
    let lines = try leader.ask("INFO everything", client).split(separator: ";")
    return names.map { name in
      lines.first { $0.hasPrefix(name + ":") }.map { String($0.dropFirst(name.count + 1)) }
    }
  }

  /// As libraries send it.
  private func get(_ key: String) -> String { "*2\r\n$3\r\nGET\r\n$\(key.utf8.count)\r\n\(key)" }

  @Test func foundAndMissingKeysAreCounted() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    for (requests, hits, misses) in [
      ([get("s")], 1, 0), ([get("none")], 0, 1), ([get("s"), get("none"), get("s")], 2, 1),
      // Entries of the log.
      (["GET s", "SET t 1", "GET none"], 1, 1), (["MULTI", "GET s", "SET t 1", "EXEC"], 1, 0),
      (["GETDEL t"], 1, 0), (["GETDEL t"], 0, 1), (["INCR t", "DEL t none"], 0, 0),
      // Reads.
      (["LLEN l", "HGET none f"], 1, 1), (["MGET s other"], 1, 1),
      (["MULTI", "GET s", "GET other", "EXEC"], 1, 1), (["EXISTS s s"], 2, 0),
    ] as [([String], Int, Int)] {
      for line in ["SET s v", "DEL l", "RPUSH l a", "CONFIG RESETSTAT"] {
        _ = try leader.ask(line, client)
      }
      _ = try leader.ask(requests.joined(separator: "\r\n"), client)
      #expect(
        try facts(["keyspace_hits", "keyspace_misses"], &leader, client)
          == ["\(hits)", "\(misses)"], "\(requests)")
    }
  }

  @Test func errorsAreCountedByTheirFirstWord() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    let client = leader.seat.table.redis(1)
    _ = try leader.ask("RPUSH l a", client)
    let names = [
      "total_error_replies", "errorstat_ERR", "errorstat_WRONGTYPE", "errorstat_EXECABORT",
    ]
    #expect(try facts(names, &leader, client) == ["0", nil, nil, nil])
    for line in [
      "GET l", "NOSUCH", "SET a 1\r\nINCR l", "MULTI\r\nINCR l\r\nSET a 1\r\nEXEC",
      "MULTI\r\nSET\r\nEXEC",
    ] { _ = try leader.ask(line, client) }
    #expect(try facts(names, &leader, client) == ["6", "count=2", "count=3", "count=1"])
    _ = try leader.ask("CONFIG RESETSTAT", client)
    #expect(try facts(names, &leader, client) == ["0", nil, nil, nil])
  }

  /// The event loop closes their connections, and the log says why.
  @Test func slowSubscribersAreNamed() throws {
    var leader = try UpgradedLeader.make(isProxy: true)
    for number in 1...3 as ClosedRange<UInt64> {
      let client = leader.seat.table.redis(number)
      _ = try leader.ask("SUBSCRIBE a", client)
      let end = LinkInput.closed(
        client, reason: "it does not read", fault: number > 1 ? .overfull : .other)
      leader.seat.table.take([.link(end)])
    }
    let lines = leader.seat.table.events.map(\.message).filter { $0.contains("it does not read") }
    #expect(lines == ["closed Redis client 127.0.0.1:52: it does not read"])
    let browser = ConnectionID(.http, 1)
    leader.seat.table.take([.link(.accepted(browser, from: "127.0.0.1:5"))])
    leader.seat.table.receive(
      Array("GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8), on: browser)
    #expect(
      leader.seat.table.text(on: browser)
        .contains(/shardkv_redis_dropped_connections_total({.*})? 2\n/))
  }
}
