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
      .transaction(.outcome(id, for: GroupID(2))),
    ]
    #expect(requests.map { Self.right($0.encoded()) } == Array(repeating: .administer, count: 4))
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
