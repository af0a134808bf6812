import KVBasics
import KVShardMap
import ShardCtrler
import Testing

struct SnapshotTests {
  /// A machine that has seen everything: joins, leaves, moves, new addresses, departed groups.
  private func eventful(seed: UInt64, steps: Int) throws -> Controller {
    var controller = try Controller(shardCount: 40)
    var random = SeededGenerator(seed: seed)
    for _ in 0..<steps {
      let group = UInt32(random.next(in: 1...12))
      switch random.next(in: 0..<5) {
      case 0: controller.join(group)
      case 1: controller.leave(group, force: true)
      case 2: controller.register(group, index: UInt64(random.next(in: 1...9)))
      default: controller.move(random.next(in: 0..<40), to: group)
      }
    }
    return controller
  }

  @Test(arguments: 0..<20)
  func aRestoredMachineIsTheSameAndGoesOnTheSame(seed: Int) throws {
    let controller = try eventful(seed: UInt64(seed), steps: 150)
    let written = controller.machine.sections
    #expect(written == controller.replica.sections)
    var restored = try controller.machine.restored(from: written)
    #expect(restored.sections == written)
    #expect(restored.stateHash() == controller.machine.stateHash())
    #expect(restored.current == controller.machine.current)
    #expect(restored.clock == controller.machine.clock)
    for number in 0...controller.machine.current.number.rawValue {
      #expect(
        restored.configuration(ConfigNumber(number))
          == controller.machine.configuration(ConfigNumber(number)))
    }
    // Both go on: the same commands come to the same state.
    var other = controller.restored(as: restored)
    var original = controller
    for group in [3, 4, 13, 14] as [UInt32] {
      #expect(original.join(group) == other.join(group))
    }
    #expect(original.machine.stateHash() == other.machine.stateHash())
    restored = other.machine
    #expect(restored.current == original.machine.current)
  }

  /// What controllers at level two have besides: where shards are on their way to, the settings,
  /// levels of groups, and how long moves took.
  @Test func shardsOnTheirWayAreInSnapshotsAndPieces() throws {
    var live = try LiveController()
    live.controller.move(0, to: 2)
    try live.arriveAll()
    live.report(
      1, finished: [FinishedMove(shard: ShardID(0), number: ConfigNumber(3), duration: 9, pause: 1)]
    )
    live.turn()
    let before = pieces(live.machine)
    let hash = live.machine.stateHash()
    live.controller.run(.moveRate(7))
    live.controller.context.level = .five
    live.controller.run(.eviction(database: 3, .allKeysLRU))
    live.controller.leave(3)
    #expect(pieces(live.machine) != before)
    #expect(live.machine.stateHash() != hash)

    let written = live.machine.sections
    #expect(written.count == 6)
    let restored = try live.machine.restored(from: written)
    #expect(restored.current == live.current)
    #expect(restored.current.goal.leaving == [GroupID(3)])
    #expect(restored.current.goal.eviction == [3: .allKeysLRU])
    #expect(restored.configuration(ConfigNumber(3)).move?.duration == 9)
    #expect(restored.stateHash() == live.machine.stateHash())
    #expect(restored.sections == written)

    for missing in written.indices {
      var rest = written
      rest.remove(at: missing)
      #expect(throws: ByteError.self) { try live.machine.restored(from: rest) }
    }
  }

  private func pieces(_ machine: ControllerMachine) -> [[UInt8]] {
    var pieces = machine.pieces()
    var all: [[UInt8]] = []
    while let piece = pieces.nextPiece() {
      #expect(piece.part == 0)
      all.append(piece.bytes)
    }
    return all
  }

  @Test func equalStatesGiveEqualPiecesAndAFlippedBitOthers() throws {
    let controller = try eventful(seed: 5, steps: 100)
    let before = pieces(controller.machine)
    #expect(pieces(controller.replica) == before)
    #expect(pieces(try controller.machine.restored()) == before)
    var flipped = controller.machine
    let flips = [flipped.flipBit(3), flipped.flipBit(64)]
    #expect(flips == [true, false])
    #expect(pieces(flipped) != before)
  }

  @Test func aCaptureDoesNotSeeWhatComesAfter() throws {
    var controller = try eventful(seed: 3, steps: 100)
    let written = controller.machine.sections
    var capture = controller.machine.capture()
    controller.join(20, 21, 22)
    var later: [[UInt8]] = []
    while let section = capture.nextSection() { later.append(section) }
    #expect(later == written)
    #expect(controller.machine.sections != written)
  }

  @Test func sectionsThatAreMissingTwiceOrOfAnotherLayoutAreRefused() throws {
    let controller = try eventful(seed: 4, steps: 100)
    let written = controller.machine.sections
    #expect(written.count == 4)
    for place in written.indices {
      var (missing, twice) = (written, written)
      missing.remove(at: place)
      twice.insert(written[place], at: place)
      #expect(throws: ByteError.self) { try controller.machine.restored(from: missing) }
      #expect(throws: ByteError.self) { try controller.machine.restored(from: twice) }
    }
    let other = try #require(ShardLayout(mapping: .slots, shardCount: 40))
    #expect(throws: ByteError.self) {
      var restorer = ControllerMachine.Restorer(layout: other)
      try restorer.consume(written[0])
    }
  }

  /// Damage must not trap; the checksums around a snapshot find what this reader does not.
  @Test func damagedSectionsAreRefusedOrRestored() throws {
    let controller = try eventful(seed: 5, steps: 60)
    let written = controller.machine.sections
    var random = SeededGenerator(seed: 6)
    var refused = 0
    for _ in 0..<2_000 {
      var damaged = written
      let section = random.next(in: 0..<damaged.count)
      let place = random.next(in: 0..<damaged[section].count)
      if random.chance(0.3) {
        damaged[section].removeSubrange(place...)
      } else {
        damaged[section][place] = UInt8(truncatingIfNeeded: random.next())
      }
      do {
        _ = try controller.machine.restored(from: damaged).configuration(.zero)
      } catch {
        refused += 1
      }
    }
    #expect(refused > 500)
  }
}
