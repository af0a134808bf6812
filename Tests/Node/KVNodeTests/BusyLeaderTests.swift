import KVBasics
import KVLinks
import KVWire
import Testing

@testable import KVNode
@testable import KVNodeFixtures

/// What a leader tells others while its followers carry out a long command.
struct BusyLeaderTests {
  @Test func onlyOtherNodesAreToldAndForTwiceItsTime() throws {
    var table = try UpgradedLeader.make().seat.table
    var callers: [ConnectionID] = []
    for (number, level, isNode) in [
      (10, .newest, true), (11, .newest, false), (12, .five, true),
    ] as [(UInt64, FeatureLevel, Bool)] {
      let caller = table.accept(number)
      var hello = Hello(versions: 1...1, cluster: nil, replica: nil)
      (hello.level, hello.takesParts) = (level, isNode)
      table.receive(FrameCodec.encode(.hello(hello)), on: caller)
      _ = try table.messages(on: caller)
      callers.append(caller)
    }
    table.take([.wasBusy(300 * nanosecondsPerMillisecond)])
    table.pass(milliseconds: 900)
    #expect(
      try callers.map { try table.messages(on: $0) } == [[.queued, .queued, .queued], [], []])
  }
}
