import Testing

@testable import KVNodeFixtures
@testable import KVShardService

struct FollowerShortageTests {
  @Test func evictionsThatTheFollowerHasNotAppliedCount() {
    var shortage = FollowerShortage()
    shortage.note(80, data: 200, now: 0)
    #expect(
      [250, 200, 150, 100].map { shortage.lackingBytes(data: $0, now: 1) } == [80, 80, 30, 0])
    #expect(shortage.lackingBytes(data: 200, now: 1_000_000_000) == 0)
  }
}
