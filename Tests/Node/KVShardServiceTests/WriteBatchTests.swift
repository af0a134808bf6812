import Testing

@testable import KVNodeFixtures
@testable import KVShardService

/// Which writes of several clients share an entry of the log.
struct WriteBatchTests {
  @Test(arguments: ["LPOP l", "GETDEL a", "SET a 1 GET", "SPOP s"])
  func whatReturnsValuesSharesEntriesOnlyWithItsLike(line: String) throws {
    let (pop, push) = (try request(line), try request("LPUSH l a"))
    var (writes, takes) = (WriteBatch(), WriteBatch())
    let isShared = [
      writes.add(push, of: client(1)), writes.add(pop, of: client(2)),
      takes.add(pop, of: client(2), returningValues: true),
      takes.add(pop, of: client(3), returningValues: true),
    ]
    #expect(isShared == [true, false, true, true])
    let entry = takes.take(.newest)
    let (first, others) = (try #require(entry).requester, try #require(entry).others)
    #expect(first == client(2))
    #expect(others.map(\.requester) == [client(3)] && others.map(\.commands) == [1])
  }
}
