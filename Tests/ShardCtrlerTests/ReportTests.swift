import KVBasics
import KVShardMap
import ShardCtrler
import Testing

/// What groups say, what is made of it, and what outlives the leader that heard it.
struct ReportTests {
  @Test func onlyACopyOfThePresentOwnersDataIsGivenTheShard() throws {
    var live = try LiveController()
    live.controller.move(0, to: 2)
    let since = live.current.shards[0].since
    let ready = [ReadyShard(shard: ShardID(0), since: since)]
    live.report(2, ready: [ReadyShard(shard: ShardID(0), since: since.next)])
    live.report(3, ready: ready)
    live.report(2, ready: ready, identity: 99)
    #expect(live.turn().isEmpty)
    // What was ready once may be gone by now, and so may who heard of it.
    live.report(2, ready: ready)
    live.term = 2
    #expect(live.turn().isEmpty)
    live.report(2, ready: ready)
    let command = ControllerMachine.Command.arrival(ShardID(0), at: GroupID(2), since: since)
    #expect(live.turn() == [command])
    #expect(live.controller.owners[0] == 2)
    // Said or proposed again, it changes nothing.
    live.report(2, ready: ready)
    #expect(live.turn().isEmpty)
    #expect(live.controller.apply(command) == .stale)
  }

  @Test func severalShardsArriveInOneTurnEachWithANumber() throws {
    var live = try LiveController()
    live.controller.leave(3)
    let number = live.current.number.rawValue
    let ready = live.targets.keys.sorted().map {
      ReadyShard(shard: ShardID($0), since: live.current.shards[$0].since)
    }
    #expect(ready.count == 3)
    live.report(1, ready: ready)
    live.report(2, ready: ready)
    #expect(live.turn().count == 3)
    #expect(live.current.number.rawValue == number + 3)
    live.controller.check(1, 2)
  }

  /// Whoever changed something last can go on from there while its shards move.
  @Test func arrivalsLeaveWhatWasDecidedOnAsItWas() throws {
    var live = try LiveController()
    let before = live.current.number
    live.controller.leave(3)
    let decided = live.current.number
    try live.arriveAll()
    #expect(live.current.number > decided)
    func isRefused(_ number: ConfigNumber) -> Bool {
      let move = ControlCommand.move(ShardID(0), to: GroupID(2))
      let id = live.controller.nextID()
      guard case .refused = live.machine.plan(id, move, expected: number) else { return false }
      return true
    }
    #expect(isRefused(before))
    #expect(!isRefused(decided))
    #expect(!isRefused(live.current.number))
    #expect(isRefused(live.current.number.next))
    live.controller.move(0, to: 2)
    #expect(isRefused(decided))
  }

  @Test func levelsOutliveTheLeader() throws {
    var live = try LiveController()
    #expect(live.turn().isEmpty)
    live.term = 2
    live.turn()
    #expect(live.controller.context.levels.isEmpty)
    live.controller.move(0, to: 2)
    #expect(live.targets == [0: 2])
    // A group that has not registered is nobody.
    live.report(9)
    #expect(live.turn().isEmpty)
  }

  @Test func controllersBelowLevelTwoProposeNothing() throws {
    var live = try LiveController()
    live.controller.context.level = .one
    live.report(1, level: .zero)
    #expect(live.turn().isEmpty)
  }

  @Test func howLongAMoveTookIsKeptWithItsConfiguration() throws {
    var live = try LiveController()
    live.controller.move(0, to: 2)
    try live.arriveAll()
    live.controller.move(1, to: 2)
    let number = ConfigNumber(3)
    let move = FinishedMove(shard: ShardID(0), number: number, duration: 700, pause: 12)
    var wrong = move
    wrong.shard = ShardID(1)
    var early = move
    early.number = ConfigNumber(1)
    var late = move
    late.number = ConfigNumber(9)
    live.report(1, finished: [wrong, early, late])
    #expect(live.turn().isEmpty)
    live.report(1, finished: [move, wrong])
    #expect(live.turn() == [.finished([move])])
    live.report(1, finished: [move])
    #expect(live.turn().isEmpty)
    #expect(live.machine.configuration(number).move == move)
    #expect(live.machine.configuration(nil).move == nil)
  }

  @Test func theNewestThousandMovesAreKept() throws {
    var live = try LiveController(groups: 1...2)
    var machine = live.machine
    func apply(_ command: ControllerMachine.Command) -> ControllerMachine.Output {
      machine.apply(stamp: 5_000, payload: ControllerMachine.encode(command))
    }
    for turn in 0..<1_005 {
      let move = ControlCommand.move(ShardID(0), to: GroupID(turn % 2 == 0 ? 2 : 1))
      guard case .propose(let command) = machine.plan(live.controller.nextID(), move) else {
        Issue.record("move \(turn) changes nothing")
        return
      }
      #expect(apply(command) == .done(ConfigNumber(UInt64(turn + 2))))
    }
    // In any order, and an old one is not taken in again.
    let moves = (2...1_006).map {
      FinishedMove(shard: ShardID(0), number: ConfigNumber($0), duration: $0, pause: 0)
    }
    for part in [moves[500...], moves[..<500], moves[..<3]] {
      #expect(apply(.finished(Array(part))) == .done(ConfigNumber(1_006)))
    }
    for move in moves {
      let kept = machine.configuration(move.number).move
      #expect(kept == (move.number.rawValue > 6 ? move : nil))
    }
  }

  @Test func commandsAreReadAsTheyWereWritten() throws {
    var live = try LiveController()
    live.controller.leave(3)
    let id = live.controller.nextID()
    let move = FinishedMove(shard: ShardID(3), number: ConfigNumber(300), duration: 9, pause: 1)
    let commands: [ControllerMachine.Command] = [
      .change(id, live.current), .rebalance(live.current),
      .settings(id, ConfigNumber(5), balancesLoad: true, moveRate: 1 << 40),
      .arrival(ShardID(3), at: GroupID(2), since: ConfigNumber(7)),
      .level(GroupID(2), GroupIdentity(rawValue: .max), .two), .finished([move, move]),
      .finished([]), .eviction(id, ConfigNumber(5), database: 7, .allKeysLRU),
      .eviction(id, ConfigNumber(5), database: 0, nil),
    ]
    var random = SeededGenerator(seed: 1)
    for command in commands {
      let bytes = ControllerMachine.encode(command)
      #expect(try ControllerMachine.decode(bytes) == command)
      for end in bytes.indices {
        #expect(throws: ByteError.self) { try ControllerMachine.decode(Array(bytes[..<end])) }
      }
      // Damage must not trap, in reading or in applying.
      for _ in 0..<300 {
        var damaged = bytes
        damaged[random.next(in: 0..<bytes.count)] = UInt8(truncatingIfNeeded: random.next())
        var machine = live.machine
        _ = machine.apply(stamp: 1, payload: damaged)
      }
    }
  }
}
