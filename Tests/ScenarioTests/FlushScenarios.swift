import KVBasics
import KVRESP
import KVShardMap
import Testing

@testable import KVSimulation

/// FLUSHALL and FLUSHDB with several groups.
struct FlushScenarios {
  @Test(arguments: ["FLUSHALL", "FLUSHDB"])
  func nobodySeesAPartOfATransaction(flush: String) throws {
    let three = try TransactionLab(groups: 3)
    let keys = try (1...3).map { try three.keys(of: $0)[0] }
    let lines = [
      "MSET " + keys.map { "\($0) 1" }.joined(separator: " "), flush,
      "EXISTS " + keys.reversed().joined(separator: " "),
    ]
    var replies: [[RESPReply]] = [[], [], []]
    func send(_ place: Int, by client: LabRedisClient) {
      client.begin(lines[place]) {
        if case .reply(let reply) = $0 { replies[place].append(reply) }
        // Otherwise the keys would never exist for as long as a read takes.
        let pause = three.lab.random(0...(place == 2 ? 3_000_000 : 60_000_000))
        three.lab.simulator.after(UInt64(pause)) {
          send(place, by: client)
        }
      }
    }
    for place in 0..<3 { send(place, by: try three.client(at: 3 - place)) }
    try three.lab.require("many answers") { replies.allSatisfy { $0.count > 100 } }
    #expect(Set(replies[0] + replies[1]) == [.ok])
    #expect(Set(replies[2]) == [.integer(0), .integer(3)])
  }

  @Test(arguments: ["FLUSHALL", "FLUSHDB"])
  func flushesWithoutAPauseLeaveTimeForTransactions(flush: String) throws {
    let three = try TransactionLab(groups: 3)
    let keys = try (1...2).map { try three.keys(of: $0)[0] }
    let lines = [flush, flush, flush, "MSET \(keys[0]) 1 \(keys[1]) 1"]
    var replies: [[RESPReply]] = lines.map { _ in [] }
    func send(_ place: Int, by client: LabRedisClient) {
      client.begin(lines[place]) {
        if case .reply(let reply) = $0 { replies[place].append(reply) }
        three.lab.simulator.after(0) { send(place, by: client) }
      }
    }
    for place in lines.indices { send(place, by: try three.client(at: 1 + place % 3)) }
    try three.lab.require("many flushes") { replies[..<3].allSatisfy { $0.count > 20 } }
    #expect(Set(replies.joined()) == [.ok])
    #expect(replies[3].count > 30)
  }

  @Test func nothingIsDeletedWhileAGroupIsDown() throws {
    let two = try TransactionLab(groups: 2)
    let (client, key) = (try two.client(at: 1), try two.keys(of: 1)[0])
    _ = try client.ask("SET \(key) 1")
    two.stop(2)
    #expect(try client.error(of: "FLUSHALL").hasSuffix("nothing was changed"))
    #expect(try client.ask("GET \(key)") == .bulk("1"))
  }

  @Test func aLargeDatabaseIsFlushedInStepsThatNobodySees() throws {
    let two = try TransactionLab(groups: 2)
    let (client, other) = (try two.client(at: 1), try two.client(at: 2))
    let tag = "{\(try two.keys(of: 2)[0])}"
    _ = try client.ask("MSET " + (0..<35_000).map { "\(tag)\($0) 1" }.joined(separator: " "))
    _ = try two.pipeline(["SELECT 1", "SET \(tag) 1"], by: other)
    let replies = try two.pipeline(["FLUSHDB", "SET \(tag)9999 2", "DBSIZE"], by: client)
    #expect(replies == [.ok, .ok, .integer(1)])
    #expect(try other.ask("DBSIZE") == .integer(1))
  }

  @Test func groupsOfALowerLevelAreFlushedOneByOne() throws {
    let two = try TransactionLab(groups: 2, level: .five)
    let client = try two.client(at: 1)
    _ = try client.ask("MSET \(try two.keys(of: 1)[0]) 1 \(try two.keys(of: 2)[0]) 1")
    #expect(try two.pipeline(["FLUSHALL", "DBSIZE"], by: client) == [.ok, .integer(0)])
  }
}
