import KVBasics
import KVClerk
import KVPorts
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVSimulation
import KVStoreRequests
import Raft
import ShardKV
import Testing

@testable import KVNodeFixtures
@testable import KVScripts

struct ScriptSchedulerTests {
  private var group: Group
  private var scripts = ScriptScheduler()

  init() throws { group = try Group(groups: 2) }

  private mutating func add(_ line: String, of number: UInt64, now: UInt64 = 0) throws {
    scripts.add(try request(line), of: client(number), group.machine, hasEngine: true, now: now)
  }

  private mutating func resultsOfBatch(writeBytes: (Int, Int) = (.max / 2, 0)) -> ScriptResults {
    let begun = scripts.begin(seeing: .zero, now: 0)
    var engine = PlainEngine()
    var batch = ScriptBatch(
      number: begun?.number ?? 0, begun?.jobs.map { .request($0.request) } ?? [], on: group.machine,
      after: [],
      level: .newest, time: group.now.wall, refusesGrowth: false, allowsDebug: false,
      random: SeededGenerator(seed: 1))
    if let begun { scripts.prepare(&batch, as: begun, room: .max / 2) }
    batch.writeBytes = writeBytes
    return batch.run(&engine)
  }

  /// Runs the next batch, and returns its entry.
  private mutating func runBatch() throws -> ProposedWrite {
    let step = scripts.finished(resultsOfBatch(), now: 0)
    return try #require(step.flatMap { if case .propose(let write) = $0 { write } else { nil } })
  }

  /// The port has queued the command while one group had all keys.
  @Test mutating func aFlushThatHasBecomeImpossibleEndsItsTransaction() throws {
    let words = RESPRequest([Array("FLUSHALL".utf8)])
    let flush = try KeyedCommand(
      keylessCall: words, CommandTable.standard.command(for: words), in: 0)
    var commands = try #require(try request("EVAL ping 0").keyedCommands)
    commands.append(try #require(flush))
    let transaction = StoreRequest.multiExec(Transaction(commands: commands))
    scripts.add(transaction, of: client(1), group.machine, hasEngine: true, now: 0)
    #expect(resultsOfBatch().results == [.multiExec(.result(.failed(.needsOneGroup)))])
  }

  /// A turn copies each write for the journal and for every follower.
  @Test mutating func writesThatHaveWaitedAreSpreadOverTurns() throws {
    try add("EVAL ping 0", of: 1)
    let results = resultsOfBatch()
    for number: UInt64 in 2..<22 {
      scripts.hold(ProposedWrite(Array(repeating: 0, count: 200_000), for: client(number)), now: 0)
    }
    try add("EVAL ping 0", of: 22)
    _ = scripts.finished(results, now: 0)
    var (turns, now): ([Int], UInt64) = ([], 0)
    while turns.reduce(0, +) < 20, turns.count < 20 {
      turns.append(0)
      while let step = scripts.next(isLeader: true, applied: .zero, now: now) {
        if case .propose = step { turns[turns.count - 1] += 1 }
      }
      #expect(turns.reduce(0, +) == 20 || scripts.deadline == now + 1 && !scripts.isReady)
      now += 1
    }
    #expect(turns == [3, 3, 3, 3, 3, 3, 2])
  }

  private mutating func effects() -> [String] {
    scripts.effects.removeAll().map { effect in
      switch effect {
      case .complete(let requester, .result(let result)):
        "\(requester.connection.number) "
          + "\(result.replies.first?.isError == true ? "error" : "result")"
      case .complete(let requester, .reply(let body)): "\(requester.connection.number) \(body)"
      case .busy(let requester): "\(requester.connection.number) busy"
      case .coordinate(let requester, _): "\(requester.connection.number) coordinate"
      case .committed: "committed"
      case .warning: "warning"
      }
    }
  }

  @Test(arguments: [(0, 1.0), (1, 9.0)] as [(UInt64, Double)])
  mutating func aBatchRunsFromTheEndOfItsTurn(longTurn: UInt64, seconds: Double) throws {
    try add("EVAL set,k1,a1 1 b x", of: 1)
    _ = scripts.begin(seeing: .zero, now: 0)
    scripts.wasBusy(since: longTurn, for: 8_000_000_000)
    #expect(scripts.seconds(9_000_000_000) == seconds)
  }

  @Test mutating func longAnswersOfScriptsWaitForMemory() throws {
    var memory = MemoryAllowance()
    (memory.answerRoom, memory.output) = (0, 8 << 20)
    scripts.measured(memory, now: 0)
    let long = String(repeating: "x", count: 600_000)
    for number in 1...3 as ClosedRange<UInt64> {
      try add("EVAL_RO echo,a1 1 b \(long)", of: number)
    }
    try add("EVAL_RO echo,a1 1 b short", of: 4)
    func answered() throws -> [String] {
      let step =
        scripts.finished(resultsOfBatch(), now: 0)
        ?? scripts.next(isLeader: true, applied: .zero, now: 0)
      switch try #require(step) {
      case .propose(let write): scripts.complete(write.requester, .result(.ok), now: 0)
      case .confirm(let requester): scripts.complete(requester, .result(.ok), now: 0)
      case .order: break
      }
      return effects().filter { $0 != "committed" }
    }
    #expect(try answered() == ["4 result"] && !scripts.isReady)
    scripts.measured(MemoryAllowance(), now: 0)
    #expect(try answered() == ["1 result", "2 result"] && answered() == ["3 result"])
  }

  @Test mutating func resultsCountOnlyWhenTheirEntryIsApplied() throws {
    try add("EVAL set,k1,a1 1 b x", of: 1)
    let write = try runBatch()
    let before = effects()
    scripts.complete(write.requester, .result(.ok), now: 0)
    let after = effects()
    #expect(before == [] && after == ["committed", "1 result"] && !scripts.isBusy)
  }

  @Test mutating func aBatchWhoseShardsHaveChangedRunsAgainForTwoSeconds() throws {
    try add("EVAL set,k1,a1 1 b x", of: 1)
    scripts.complete(try runBatch().requester, .result(.elsewhere), now: second)
    let first = effects()
    scripts.complete(try runBatch().requester, .result(.elsewhere), now: 3 * second)
    let last = effects()
    #expect(first == [] && last == ["1 error"])
  }

  @Test(arguments: [true, false])
  mutating func inACacheALargeScriptRunsAgainIfItsMemoryWasTaken(isCache: Bool) throws {
    group = try Group(groups: 1)
    try group.run("SET b 1")
    if isCache { group.apply(ShardCommand.encode(.follow([0: .allKeysLRU]))) }
    let value = String(repeating: "x", count: 2_000_000)
    try add("EVAL set,k1,a1 1 b \(value)", of: 1)
    var runs = 0
    while effects().isEmpty, runs < 10 {
      decide(.granted)
      scripts.complete(try runBatch().requester, .refused(.noRoom), now: 0)
      runs += 1
    }
    #expect(runs == (isCache ? 6 : 1) && !scripts.isBusy)
  }

  private mutating func discardBatch() {
    let step = scripts.finished(resultsOfBatch().discarded(wanting: 8_000), now: 0)
    let effects = effects()
    #expect(step == nil && effects == [] && !scripts.isRunning && !scripts.isReady)
  }

  private mutating func decide(_ verdict: MemoryVerdict) {
    scripts.take(Dictionary(uniqueKeysWithValues: scripts.reservations.map { ($0.key, verdict) }))
  }

  private var wanted: [Reservation.Need] { scripts.reservations.map(\.need) }

  private mutating func admit(room: Int) -> Int? { scripts.admit(room: room) }

  @Test mutating func aBatchThatOutgrowsTheFreeMemoryRunsAgainWhenThereIsMore() throws {
    try add("EVAL set,k1,a1 1 b x", of: 1)
    #expect(admit(room: 2_000) == 2_000 && wanted == [] && !scripts.holdsLargeWrites)
    discardBatch()
    #expect(wanted == [.bytes(lasting: 0, peak: 8_000)])
    decide(.granted)
    #expect(scripts.isReady && scripts.holdsLargeWrites && wanted == [])
    #expect(admit(room: 8_500) == 8_500)
    scripts.complete(try runBatch().requester, .result(.ok), now: 0)
    let effects = effects()
    #expect(effects == ["committed", "1 result"] && !scripts.holdsLargeWrites)
  }

  @Test mutating func writesThatOutgrowTheFreeMemoryWaitForTheirShareAndThenFail() throws {
    try add("EVAL set,k1,a1 1 b x", of: 1)
    _ = scripts.finished(resultsOfBatch(writeBytes: (10, 20)), now: 0)
    #expect(!scripts.isReady && wanted == [.bytes(lasting: 0, peak: 20)])
    decide(.granted)
    let results = resultsOfBatch(writeBytes: (20, 20))
    _ = scripts.finished(results, now: 0)
    #expect(results.entry == nil && scripts.counts.ended == 1 && wanted == [])
  }

  @Test mutating func aScriptHasMemoryToStoreItsArguments() throws {
    try add("EVAL set,k1,a1 1 b " + String(repeating: "x", count: 5_000), of: 1)
    #expect(resultsOfBatch(writeBytes: (1_000, 1_000)).entry != nil)
  }

  @Test mutating func itRunsAnywayWhenNothingIsFreed() throws {
    try add("EVAL set,k1,a1 1 b x", of: 1)
    discardBatch()
    decide(.forced)
    #expect(scripts.isReady && admit(room: -1) == .max / 2)
    _ = try runBatch()
    #expect(admit(room: 2_000) == 2_000)
  }

  @Test mutating func itIsDiscardedFiveTimesAtMost() throws {
    try add("EVAL set,k1,a1 1 b x", of: 1)
    var runs = 0
    while admit(room: 2_000) == 2_000, runs < 10 {
      discardBatch()
      decide(.granted)
      runs += 1
    }
    #expect(runs == 5 && scripts.isReady)
  }

  @Test mutating func aBatchWaitsForLargeCommandsThatItsCopyHasNoRoomFor() throws {
    try add("EVAL set,k1,a1 1 b x", of: 1)
    #expect(admit(room: -1) == nil)
    #expect(!scripts.isReady && scripts.holdsLargeWrites)
    decide(.granted)
    #expect(scripts.isReady && admit(room: 2_000) == 2_000 && !scripts.holdsLargeWrites)
  }

  @Test mutating func aScriptThatDoesNotEndRefusesWritesAndIsGivenUp() throws {
    try add("EVAL set,k1,a1 1 b x", of: 1)
    _ = scripts.begin(seeing: .zero, now: 0)
    scripts.hold(ProposedWrite([], for: client(2)), now: 0)
    var seen: [String] = []
    for seconds in [4, 5, 60, 65] as [UInt64] {
      if case .order(let order)? = scripts.next(
        isLeader: true, applied: .zero, now: seconds * second)
      {
        seen.append("\(order)")
      }
      seen += effects().map { "\(seconds): \($0)" }
    }
    #expect(
      seen == ["yield(1)", "5: 2 busy", "stop(1)", "60: warning", "65: warning", "65: 1 error"])
  }

  @Test mutating func aFormerLeaderRefusesWhatItHasNotProposed() throws {
    try add("EVAL set,k1,a1 1 b x", of: 1)
    try add("EVALSHA \(String(repeating: "0", count: 40)) 0", of: 2)
    _ = scripts.next(isLeader: false, applied: .zero, now: 0)
    let refusals = effects()
    #expect(refusals.count == 2 && refusals.allSatisfy { $0.contains("notReady") })
    #expect(!scripts.isBusy)
  }

  @Test mutating func anUnknownScriptIsLoadedFromAnotherGroupFirst() throws {
    try add("EVALSHA \(String(repeating: "0", count: 40)) 0", of: 1)
    scripts.askForScripts(group.machine, &group.clerk, now: group.now)
    let operations = group.operations()
    #expect(!scripts.isReady && operations.map(\.tag) == [OperationOwner.scriptSearch.rawValue])
    let found = StoreResult.scripts(.bulk("get,k1")).encoded()
    scripts.answered(try #require(operations.first).id, .reply(.redis(found)))
    let origins = scripts.begin(seeing: .zero, now: 0)?.jobs.map(\.requester.origin)
    #expect(origins == [.scripts, .redis])
  }
}
