import KVBasics
import KVRaftMessages
import Raft
import Testing

/// Groups whose disks were put back from copies.
struct CopyScenarios {
  private func putBack(_ cluster: Cluster, _ node: Int, _ copy: Disk, isNoticed: Bool = true) {
    cluster.crash(node)
    cluster.nodes[node].disk = copy
    cluster.nodes[node].disk.batches = []
    if isNoticed {
      let doubts = DoubtNumber.ofCopy(after: copy.trust.doubts, at: 1_700_000_000)
      cluster.nodes[node].disk.trust = Trust(doubts: doubts, cause: .tornTail)
    }
    cluster.start(node)
    cluster.connect(node)
  }

  private func isInDoubt(_ cluster: Cluster, _ node: Int) -> Bool {
    cluster.nodes[node].raft?.isInDoubt ?? false
  }

  /// The leader remembers what it had acknowledged. Else it would elect somebody without that.
  @Test(arguments: [false, true]) func aDiskPutBackIsKnownToItsLeader(isPlanted: Bool) throws {
    let cluster = Cluster(3, seed: 3, bugs: isPlanted ? [.forgetfulFollowerCounts] : [])
    for value: UInt64 in 1...5 { try cluster.one(value, 3) }
    let leader = try cluster.checkOneLeader()
    let (old, late) = (cluster.after(leader, 1), cluster.after(leader, 2))
    let copy = cluster.nodes[old].disk
    cluster.cut(late)
    for value: UInt64 in 6...10 { try cluster.one(value, 2) }
    putBack(cluster, old, copy, isNoticed: false)
    let isTold = cluster.run(upToMilliseconds: 400) { isInDoubt(cluster, old) }
    #expect(isTold != isPlanted)
    cluster.cut(leader)
    cluster.connect(late)
    cluster.run(milliseconds: 5_000)
    guard !isPlanted else {
      #expect(cluster.failure?.contains("was applied") == true, "a write is lost")
      return
    }
    try cluster.checkNoLeader()
    cluster.connect(leader)
    try cluster.one(11, 3)
    cluster.run(milliseconds: 1_000)
    #expect(cluster.values == Array(1...11) && cluster.failure == nil)
    #expect((0..<3).allSatisfy { !isInDoubt(cluster, $0) })
  }

  /// Two of three may not begin without the third, which alone has what was acknowledged last.
  @Test(arguments: UInt64(1)...5) func theOneWithoutACopyHasEverything(seed: UInt64) throws {
    let cluster = Cluster(3, seed: seed, snapshotEvery: seed % 2 == 0 ? 4 : nil)
    for value: UInt64 in 1...5 { try cluster.one(value, 3) }
    let copies = cluster.nodes.map(\.disk)
    for value: UInt64 in 6...10 { try cluster.one(value, 3) }
    let last = cluster.generator.next(in: 0..<3)
    cluster.crash(last)
    for node in 0..<3 where node != last { putBack(cluster, node, copies[node]) }
    cluster.run(milliseconds: 5_000)
    try cluster.checkNoLeader()
    cluster.start(last)
    cluster.connect(last)
    try cluster.one(11, 3)
    #expect(cluster.values == Array(1...11) && cluster.failure == nil)
    let leader = try cluster.checkOneLeader()
    #expect(leader == last && cluster.nodes[leader].raft?.copied != nil, "nobody can be sure")
  }

  @Test func aGroupThatBeginsFromCopiesSaysSo() throws {
    let cluster = Cluster(3, seed: 9)
    for value: UInt64 in 1...5 { try cluster.one(value, 3) }
    #expect(cluster.nodes.allSatisfy { $0.raft?.copied == nil })
    cluster.run(milliseconds: 500)
    let copies = cluster.nodes.map(\.disk)
    let stamp = copies[0].entries.last { $0.kind != .empty }?.stamp
    for node in 0..<3 { cluster.crash(node) }
    for node in 0..<3 { putBack(cluster, node, copies[node]) }
    let leader = try cluster.checkOneLeader()
    #expect(cluster.nodes[leader].raft?.copied?.upTo == stamp)
    try cluster.one(6, 3)
    cluster.run(milliseconds: 500)
    cluster.restart(leader)
    _ = try cluster.checkOneLeader()
    #expect(cluster.nodes.allSatisfy { $0.raft?.copied == nil }, "it is settled")
  }
}
