import KVBasics
import KVMachines
import KVShardMap
import Testing

@testable import KVSupervisor

struct StrangerTests {
  private func recovered(at time: UInt64, controllers: Int) throws -> KnownCluster {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 64))
    var cluster = KnownCluster(
      id: ClusterID(rawValue: 1), layout: layout,
      controllers: (0..<controllers).map { "m\(time)-\($0):7101" })
    cluster.recoveries.lineage = [
      ControllerRecovery(time: time, machine: MachineID(rawValue: time))
    ]
    return cluster
  }

  /// Either may have served for months, so only an operator can give one up.
  @Test(arguments: [(1, 2), (2, 1)] as [(UInt64, UInt64)])
  func rivalsWithSeveralMachinesWarnUntilOneHasStopped(own: UInt64, theirs: UInt64) throws {
    var strangers = Strangers()
    let verdict = try strangers.judge(
      recovered(at: theirs, controllers: 3), at: "rival:7100",
      own: recovered(at: own, controllers: 3), hasControllers: true, now: 0)
    guard case .ignore(let event) = verdict else {
      Issue.record("the verdict is \(verdict)")
      return
    }
    #expect(event?.level == .warning)
    #expect(strangers.warning(now: 59 * second)?.hasPrefix("rival:7100 follows another") == true)
    #expect(strangers.warning(now: 60 * second) == nil)
  }

  /// The other side's controllers may know that the group has given its shards away.
  @Test(arguments: [true, false])
  func theEarlierRecoveryStaysIfOnlyItsGroupHasServed(hasServed: Bool) throws {
    var (first, later) = try (recovered(at: 1, controllers: 1), recovered(at: 2, controllers: 1))
    var count = Recoveries.Count(
      group: GroupID(1), identity: GroupIdentity(rawValue: 1), recoveries: 1)
    first.recoveries.add(count)
    count.hasServed = hasServed
    first.recoveries.add(count)
    later.recoveries.add(
      .init(group: GroupID(2), identity: GroupIdentity(rawValue: 2), recoveries: 1))
    func yields(_ own: KnownCluster, to theirs: KnownCluster) -> Bool {
      var strangers = Strangers()
      let verdict = strangers.judge(theirs, at: "a:7100", own: own, hasControllers: true, now: 0)
      return if case .yield = verdict { true } else { false }
    }
    #expect(yields(later, to: first) == hasServed && yields(first, to: later) != hasServed)
  }

  @Test func aSingleMachineOutlastsARejectedCopyThatHasGrown() throws {
    var (strangers, own) = (Strangers(), try recovered(at: 1, controllers: 1))
    own.recoveries.lineage = [.veto]
    let verdict = try strangers.judge(
      recovered(at: 2, controllers: 3), at: "copy:7100", own: own, hasControllers: true, now: 0)
    if case .ignore = verdict { return }
    Issue.record("the verdict is \(verdict)")
  }
}
