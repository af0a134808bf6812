import KVAccess
import KVServices
import KVShardCommands
import KVShardMap
import KVStoreRequests
import ShardKV
import Testing

@testable import KVNodeFixtures

struct PeerRequestTests {
  private static func right(_ work: [UInt8]) -> Right? {
    ServiceRequest(.redis(ShardID(0), work: work))?.right
  }

  @Test func requestsThatOnlyNodesSendNeedAllRights() {
    let id = TransactionID(coordinator: GroupID(1), number: 1)
    let requests: [PeerRequest] = [
      .withdrawal(Withdrawal(request: 1)), .message(.used([])),
      .answerPart(AnswerPartRequest(ticket: 1, number: 1, version: .two)),
      .transaction(.outcome(id, for: GroupID(2))), .waits(WaitReport(number: 1)),
    ]
    #expect(requests.map { Self.right($0.encoded()) } == Array(repeating: .administer, count: 5))
  }

  @Test func reportsAndAttemptsOfWaitingClientsAreReadAsWritten() throws {
    var attempt = try #require(try request("BLPOP a 0").keyedCommands)
    attempt.waiter = 300
    var report = WaitReport(number: 2)
    (report.begun, report.ended) = (
      [.init(waiter: 300, age: 9, command: attempt[0].arguments)], [7]
    )
    var traffic = FollowerTraffic(replica: 5)
    traffic.loads = [ShardLoad(shard: ShardID(3), reads: 4, writes: 0, bytes: 5)]
    traffic.keys = [[1]: 2]
    let requests: [PeerRequest] = [
      .store(.commands(attempt)), .waits(report), .message(.traffic(traffic)),
    ]
    for bytes in requests.map({ $0.encoded() }) {
      #expect(try PeerRequest(encoded: bytes).encoded() == bytes)
      #expect(bytes.indices.allSatisfy { (try? PeerRequest(encoded: Array(bytes[..<$0]))) == nil })
    }
    #expect(try StoreRequest(encoded: requests[0].encoded()).keyedCommands?.waiter == 300)
  }

  @Test func requestsForKeysNeedTheRightOfTheirCommands() throws {
    let rights = [try request("GET a"), try request("SET a 1"), .values([[1]])]
      .map { Self.right($0.encoded()) }
    #expect(rights == [.read, .write, .read])
  }

  @Test(arguments: [[], [1], [2, 2, 0], [1, 0], [1, 14], [1, 13, 0]] as [[UInt8]])
  func whatCannotBeReadIsNoRequest(work: [UInt8]) {
    #expect(Self.right(work) == nil)
  }
}
