import KVBasics
import KVMetrics
import KVRaftMessages
import KVSessions
import KVShardMap
import KVWire
import Raft
import Testing

struct MeasuresTests {
  @Test func requestsAreCountedByWhatCameOfThem() {
    let write = WriteID(
      session: SessionID(issued: 1, nonce: 1), sequence: 1, firstUnanswered: 1)
    var requests = RequestMeasures()
    requests.record(
      RequestOperation(.get(key: [1])), RequestResult(.noKey), nanoseconds: 1_000_000)
    requests.record(.get, RequestResult(.refused(.notReady)), nanoseconds: 9_000_000)
    requests.record(
      RequestOperation(.write(write, key: [1], .delete)),
      RequestResult(.written(.missing)), nanoseconds: 2_000_000)
    #expect(requests.count(.get, .ok) == 1 && requests.count(.get, .notReady) == 1)
    #expect(requests.count(.delete, .ok) == 1 && requests.count(.put, .ok) == 0)
    #expect(requests.operations == [.get, .delete])
    // A refusal's time says nothing of the work.
    #expect(requests.latencies(of: .get).sum == 1_000_000)
  }

  @Test func eachOperationAndResultHasANameOfItsOwn() {
    #expect(Set(RequestOperation.allCases.map(\.name)).count == RequestOperation.allCases.count)
    #expect(Set(RequestResult.allCases.map(\.name)).count == RequestResult.allCases.count)
  }

  @Test func shardsThatThereAreNotAreNotCounted() {
    var shards = ShardMeasures(shardCount: 2)
    for shard in 0...2 {
      shards.countRead(ShardID(shard), bytes: 10)
      shards.countWrite(ShardID(shard), bytes: 5)
    }
    #expect(shards[ShardID(1)].reads == 1 && shards[ShardID(1)].writes == 1)
    #expect(shards[ShardID(1)].bytes == 15 && shards[ShardID(2)].bytes == 0)
  }

  /// What leaves while one message is measured is not, and one that is lost is given up.
  @Test func roundTripsEndWithTheEntriesThatTheyCarried() throws {
    let follower = ReplicaID(rawValue: 1)
    var trips = RoundTrips()
    #expect(trips.latencies(of: follower) == nil)
    trips.sent(upTo: LogIndex(5), to: follower, now: 1_000)
    trips.sent(upTo: LogIndex(9), to: follower, now: 2_000)
    trips.matched(LogIndex(4), by: follower, now: 3_000)
    #expect(trips.latencies(of: follower)?.sum == 0)
    trips.matched(LogIndex(9), by: follower, now: 4_000)
    trips.matched(LogIndex(9), by: follower, now: 5_000)
    #expect(trips.latencies(of: follower)?.sum == 3_000)

    trips.sent(upTo: LogIndex(20), to: follower, now: 10_000)
    let later: UInt64 = 60_000_000_000
    trips.sent(upTo: LogIndex(21), to: follower, now: later)
    trips.matched(LogIndex(21), by: follower, now: later + 7)
    #expect(trips.latencies(of: follower)?.sum == 3_007)
  }
}
