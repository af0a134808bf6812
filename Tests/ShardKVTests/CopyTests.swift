import KVBasics
import KVSessions
import KVShardMap
import Testing

@testable import KVDataCommands
@testable import ShardKV

/// A shard is copied while it is served, and changes hands when little is left.
struct CopyTests {
  private static let one = GroupID(1)
  private static let two = GroupID(2)
  private static let shard = ShardID(0)
  private static let ticket: UInt64 = 77

  private var controller = TestController(layout: layoutOfFour, groups: [one, two])
  private var owner: TestMachine
  private var taker: TestMachine

  init() { self.init(bugs: []) }

  private init(bugs: PlantedBugs) {
    var limits = MachineLimits()
    limits.pieceBytesMin = 4_096
    limits.sectionBytesMax = 10_000
    owner = TestMachine(1, layout: layoutOfFour, limits: limits, bugs: bugs)
    taker = TestMachine(2, layout: layoutOfFour, limits: limits, bugs: bugs)
    adopt([0: Self.one])
  }

  private mutating func adopt(_ owners: [Int: GroupID]) {
    let next = controller.move(owners)
    taker.apply(.adopt(next))
    owner.apply(.adopt(next))
  }

  /// `0a` … are keys of shard 0.
  private mutating func set(_ range: Range<Int>, _ value: String) {
    for number in range { _ = owner.run("SET 0\(number) \(value)\(number)") }
  }

  private func part(at cursor: [UInt8], chunksMax: Int = 1) -> CopyPart? {
    let answer = owner.machine.copy(
      of: Self.shard, cursor: cursor, bytesMax: 1, chunksMax: chunksMax, level: .newest)
    if case .part(let part) = answer { return part }
    return nil
  }

  /// Takes parts over until nothing is missing; the chunks in their order.
  @discardableResult
  private mutating func copy() throws -> [[UInt8]] {
    var chunks: [[UInt8]] = []
    while true {
      let cursor = try #require(taker.machine.copy(of: Self.shard)).cursor
      guard let part = part(at: cursor) else {
        owner.apply(.lend(Self.shard, ticket: Self.ticket))
        continue
      }
      for chunk in part.chunks {
        taker.apply(.installChunk(Self.shard, left: .zero, bytes: chunk.bytes))
        chunks.append(chunk.bytes)
      }
      if part.isWhole { return chunks }
    }
  }

  private mutating func settle(bytesMax: Int = 1) {
    for _ in 0..<20 {
      var other = owner
      carryOutDuties(of: &taker, &other, bytesMax: bytesMax)
      owner = other
    }
  }

  private mutating func begin() {
    taker.apply(.stage(Self.shard, from: Self.one, ticket: Self.ticket))
  }

  @Test mutating func onlyWhatChangedLastMovesWithTheShardFrozen() throws {
    let long = String(repeating: "v", count: 6_000)
    set(0..<300, "a")
    begin()
    try copy()
    _ = owner.run("SET 07 b PXAT 900", "DEL 08", "SET 0long \(long)", "APPEND 09 c", "DEL 0none")
    try copy()
    #expect(taker.machine.report().map(\.status) == [.copying])
    #expect(!taker.machine.canServe(Self.shard) && owner.machine.canServe(Self.shard))
    // Added again after it was deleted, and deleted after it was changed.
    _ = owner.run("SET 08 new", "SET 010 x", "DEL 010")
    let session = SessionID(issued: 1, nonce: 1)
    #expect(owner.put([0x30, 0x61], [1], session: session, 1) == .write(.written(version: 1)))
    adopt([0: Self.two])
    #expect(taker.machine.duties().count == 1)
    let before = taker.index
    settle(bytesMax: 10_000)
    // One chunk with the changes and the sessions, and the end of the migration.
    #expect(taker.index == before + 2)
    #expect(taker.status(0) == .settled && owner.status(0) == .settled)
    #expect(
      taker.run("GET 08", "GET 010", "GET 09", "GET 0299", "PEXPIRETIME 07") == [
        "$3 new", "$-1", "$3 a9c", "$4 a299", ":900",
      ])
    #expect(taker.run("GET 0long") == ["$6000 \(long)"])
    #expect(taker.put([0x30, 0x61], [9], session: session, 1) == .write(.written(version: 1)))
    #expect(taker.value([0x30, 0x61]) == [1])
    taker.machine.checkAgreement()
  }

  /// Whoever began the copy may be gone, and both sides start again from snapshots.
  @Test mutating func bothSidesGoOnAfterARestart() throws {
    set(0..<300, "a")
    begin()
    try copy()
    _ = owner.run("DEL 01", "SET 02 b", "DEL 03")
    let hashes = (owner.machine.stateHash(), taker.machine.stateHash())
    try owner.restart()
    try taker.restart()
    #expect(hashes == (owner.machine.stateHash(), taker.machine.stateHash()))
    _ = owner.run("SET 03 c")
    adopt([0: Self.two])
    try owner.restart()
    try taker.restart()
    settle()
    #expect(taker.run("GET 01", "GET 02", "GET 03", "GET 04") == ["$-1", "$1 b", "$1 c", "$2 a4"])
  }

  @Test mutating func aCopyThatTheOwnerDoesNotKnowBeginsAgain() throws {
    set(0..<50, "a")
    begin()
    try copy()
    _ = owner.apply(.flush(0..<1))
    set(60..<70, "b")
    let cursor = try #require(taker.machine.copy(of: Self.shard)).cursor
    #expect(
      owner.machine.copy(of: Self.shard, cursor: cursor, bytesMax: 1, chunksMax: 1, level: .newest)
        == .gone)
    // Owned all the same: nothing of before comes back.
    adopt([0: Self.two])
    settle()
    #expect(taker.status(0) == .settled)
    #expect(taker.keys(at: 0).count == 10)
  }

  @Test mutating func aMoveIsCancelledOnBothSides() throws {
    set(0..<50, "a")
    let (first, second) = (owner.machine.stateHash(), taker.machine.stateHash())
    begin()
    try copy()
    taker.apply(.unstage(Self.shard, ticket: 1))
    owner.apply(.endLending(Self.shard, ticket: 1))
    #expect(taker.machine.copies.count == 1 && owner.machine.lent.count == 1)
    taker.apply(.unstage(Self.shard, ticket: Self.ticket))
    owner.apply(.endLending(Self.shard, ticket: Self.ticket))
    #expect(first == owner.machine.stateHash() && second == taker.machine.stateHash())
  }

  /// What came before comes again, and what comes later comes first.
  private static func isRight(after bugs: PlantedBugs) throws -> Bool {
    var group = CopyTests(bugs: bugs)
    group.set(0..<50, "a")
    group.begin()
    try group.copy()
    group.set(0..<1, "b")
    let first = try #require(group.part(at: group.taker.machine.copy(of: shard)?.cursor ?? []))
    group.set(1..<2, "b")
    let second = try #require(group.part(at: first.chunks[0].next))
    group.set(0..<1, "c")
    let third = try #require(group.part(at: second.chunks[0].next))
    for part in [third, first, second, third, first] {
      for chunk in part.chunks {
        group.taker.apply(.installChunk(shard, left: .zero, bytes: chunk.bytes))
      }
    }
    group.adopt([0: two])
    group.settle()
    return group.taker.run("GET 00", "GET 01") == ["$2 c0", "$2 b1"]
  }

  @Test func changesAreTakenOnceAndInTheirOrder() throws {
    #expect(try Self.isRight(after: []))
    #expect(try !Self.isRight(after: [.copyTakesRepeats]))
    #expect(try !Self.isRight(after: [.copyTakesAnyOrder]))
  }
}
