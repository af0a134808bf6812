import KVBasics
import KVRaftMessages
import KVShardMap
import KVSimulation
import Raft
import Testing

@testable import KVJournal

/// Folders that were taken to another address.
struct RelocationTests {
  private let relocation = Relocation(
    incarnation: Incarnation(rawValue: 8), previous: Incarnation(rawValue: 7),
    doubts: DoubtNumber.stride,
    moved: [
      Relocation.Move(
        before: "a:1",
        now: ReplicaAddress(id: ReplicaID(rawValue: 3), peer: "b:1", redis: "b:2", http: "b:3"))
    ])

  @Test func isReadAsItWasWritten() throws {
    let bytes = relocation.encoded()
    #expect(try Relocation.decode(bytes) == relocation)
    for count in bytes.indices {
      #expect(throws: Envelope.Problem.self) { try Relocation.decode(Array(bytes[..<count])) }
    }
    for place in bytes.indices {
      var damaged = bytes
      damaged[place] ^= 4
      #expect(throws: Envelope.Problem.self) { try Relocation.decode(damaged) }
    }
  }

  /// However often it is recovered before its first turn, it is one doubt; and the log goes on.
  @Test func replicaIsInDoubtFromThenOnUntilItIsSettled() throws {
    var disk = try SimulatedDisk.formatted()
    var journal = try disk.recovered().journal
    try disk.append((1...9).map { entry($0, term: 1) }, to: &journal)
    #expect(try disk.recovered().state.trust == Trust())
    try disk.perform(relocation.effects)
    for _ in 0..<3 {
      let recovery = try disk.recovered()
      #expect(recovery.state.trust == Trust(doubts: DoubtNumber.stride, cause: .tornTail))
      #expect(recovery.state.entries.count == 9)
      #expect(recovery.identity.incarnation == relocation.incarnation)
      #expect(recovery.relocation == relocation)
      try disk.perform(recovery.repairs + recovery.syncs)
    }
    journal = try disk.recovered().journal
    journal.append(
      hardState: nil, entries: [entry(10, term: 1)], trust: Trust(doubts: DoubtNumber.stride))
    try disk.flush(&journal)
    let settled = try disk.recovered()
    #expect(settled.state.trust == Trust(doubts: DoubtNumber.stride))
    #expect(settled.state.entries.count == 10)
    #expect(settled.repairs.isEmpty)
  }
}
