import KVAccess
import KVBasics
import KVDataCommands
import KVPorts
import KVRESP
import KVRaftMessages
import KVRedisCommands
import KVStoreRequests
import ShardKV

/// What the thread for scripts must do.
package enum ScriptOrder: Sendable {
  case run(ScriptBatch)
  /// End the script that runs now, if it belongs to the batch with this number.
  case stop(UInt64)
  /// End the batch with this number as soon as possible: after the script that runs now, or at once
  /// if that has not written. What is left runs again.
  case yield(UInt64)
}

/// Requests with scripts, which run one after the other in a thread beside the loop, on a copy of
/// the leader's state.
package struct ScriptBatch: Sendable {
  package enum Work: Sendable {
    case request(StoreRequest)
    /// A script of a transaction over several groups; `nil`: that was given up.
    case continued(Requester, ScriptContinuation?)
  }

  /// Identifies the batch among all of its leader.
  package let number: UInt64
  fileprivate let tasks: [Work]
  /// The applied state, and the entries that were proposed after it.
  fileprivate let machine: ShardGroupMachine
  fileprivate let proposed: [Entry]
  /// The group's feature level.
  fileprivate let level: FeatureLevel
  /// In milliseconds of the replicated clock.
  fileprivate let time: UInt64
  fileprivate let refusesGrowth: Bool
  fileprivate let allowsDebug: Bool
  fileprivate let random: SeededGenerator
  /// The memory that large requests can still take, in bytes.
  package var spareBytes = Int.max
  /// How many bytes the engine may grow. If it needs more, its results must be
  /// ``ScriptResults/discarded(wanting:)``.
  package var engineGrowthMax: Int = .max / 2
  /// The bytes of memory for what the scripts write. If they need more, they fail; or, if they were
  /// granted less than is assured, they run again once that is free.
  package var writeBytes: (granted: Int, assured: Int) = (.max / 2, 0)

  /// The cursors of SCAN that the node knows.
  package var cursors = ScanCursors()
  /// The latest time that this node has given to a script, in microseconds since 1970.
  var earlierTime: UInt64 = 0

  /// Whether it runs in the lane for slow scripts. It then has one request, which must not write.
  package var isSlow: Bool = false
  /// Whether its first script may be interrupted by ``ScriptOrder/yield(_:)``.
  package var firstMayYield: Bool = true

  /// The positions of the requests that must run again later if their answers are long.
  package var withoutAnswerRoom: Set<Int> = []

  /// The bytes of memory that a script may have in a process with this limit.
  package static func scriptBytesMax(memoryMax: Int) -> Int { min(256 << 20, memoryMax / 16) }

  package init(
    number: UInt64, _ tasks: [Work], on machine: ShardGroupMachine,
    after proposed: [Entry], level: FeatureLevel, time: UInt64, refusesGrowth: Bool,
    allowsDebug: Bool, random: SeededGenerator
  ) {
    self.level = level
    self.allowsDebug = allowsDebug
    self.number = number
    self.tasks = tasks
    self.machine = machine
    self.proposed = proposed
    self.time = time
    self.refusesGrowth = refusesGrowth
    self.random = random
  }

  /// Runs the scripts.
  package consuming func run(_ engine: inout some ScriptEngine) -> ScriptResults {
    var machine = machine
    if !proposed.isEmpty { machine.makeTemporary() }
    for entry in proposed {
      if entry.kind == .command {
        _ = machine.apply(
          index: entry.index.rawValue, stamp: entry.stamp, payload: entry.payload)
      } else {
        machine.advanceClock(to: entry.stamp)
      }
    }
    machine.advanceClock(to: time)
    var stage = ScriptStage(
      machine, level: level, time: time, refusesGrowth: refusesGrowth, allowsDebug: allowsDebug,
      random: random)
    // The stage may still exist when its entry is applied.
    stage.growthMax = spareBytes / 2
    stage.budget = ScriptWriteBudget(limit: writeBytes.granted)
    stage.onlyReads = isSlow
    var run = ScriptRun(consume stage)
    run.stage.cursors = cursors
    run.stage.clock.advance(past: earlierTime)
    var hasFirstYielded: Bool = false
    var results = [StoreResult?](repeating: nil, count: tasks.count)
    var (handedOn, postponed): ([Int], [Int]) = ([], [])
    var continued: [(Requester, ScriptContinuation)] = []
    for (place, task) in tasks.enumerated() {
      switch task {
      case .request(let request):
        guard run.takesMore else { continue }
        run.stage.isTouching = request.keyedCommands?.isTouching ?? true
        run.stage.mayYield = place > 0 || firstMayYield
        let bytesMax: Int =
          withoutAnswerRoom.contains(place) ? MemoryAllowance.shortAnswerBytes : .max
        let result = run.withShortReplies(bytesMax: bytesMax) {
          Self.result(of: request, &$0, &engine)
        }
        if result == nil {
          postponed.append(place)
        } else if run.needsOtherGroups {
          handedOn.append(place)
        } else if run.hasYielded {
          hasFirstYielded = place == 0
        } else {
          results[place] = result
        }
      case .continued(let requester, let script):
        if run.hasYielded { continue }
        run.stage.mayYield = place > 0 || firstMayYield
        guard var script else {
          handedOn.append(place)
          continue
        }
        run.resume(&script, &engine)
        guard !run.hasYielded else {
          hasFirstYielded = place == 0
          continue
        }
        handedOn.append(place)
        continued.append((requester, script))
      }
    }
    var ran: ScriptResults = ScriptResults(
      number: number, isOfSlowLane: isSlow, results: results, handedOn: handedOn,
      continued: continued,
      entry: isSlow ? nil : run.stage.entry, messages: run.stage.published, lines: run.stage.lines,
      counts: run.counts, keyCounts: run.stage.keyCounts, readKeys: run.stage.readKeys)
    (ran.denials, ran.cursors) = (run.stage.denials, run.stage.newCursors)
    ran.latestTime = run.stage.clock.latest
    (ran.hasFirstYielded, ran.postponed, ran.replyBytes) = (
      hasFirstYielded, postponed, run.replyBytes
    )
    if isSlow, run.stage.hasEffects { return ran.discarded(wanting: 0) }
    let runsAgain: Bool = run.stage.budget.isExceeded && writeBytes.granted < writeBytes.assured
    return runsAgain ? ran.discarded(wanting: writeBytes.assured) : ran
  }

  private static func result(
    of request: StoreRequest, _ run: inout ScriptRun, _ engine: inout some ScriptEngine
  ) -> StoreResult {
    switch request {
    case .commands(let commands): .commands(run.run(commands, &engine))
    case .multiExec(let transaction): .multiExec(run.run(transaction, &engine))
    case .keyspace(let question) where !run.require(oneOf: question.shards): .elsewhere
    case .keyspace(let question):
      switch question.topic {
      case .scripts(.load(let text)): .scripts(run.load(text, &engine))
      case .scripts(.loadLibrary(let code, let isReplacing)):
        .scripts(run.loadLibrary(code, isReplacing: isReplacing, &engine))
      case .scripts(.restoreLibraries(let payload, let policy)):
        .scripts(run.restoreLibraries(payload, policy, &engine))
      default: .elsewhere
      }
    case .nativeTransaction, .versions, .values, .backup, .restore, .observe: .elsewhere
    }
  }
}

/// What came of a ``ScriptBatch``. Nothing of it counts before ``entry`` is applied.
package struct ScriptResults: Sendable {
  package let number: UInt64
  let isOfSlowLane: Bool
  /// One for each request; `nil`: it must run again, in another batch, or was handed on.
  let results: [StoreResult?]
  /// The positions of the requests that go on in a transaction over several groups.
  let handedOn: [Int]
  /// The scripts of such transactions. They need no entry here.
  package let continued: [(Requester, ScriptContinuation)]
  /// What the scripts have changed; `nil`: nothing.
  package let entry: [UInt8]?
  /// What the scripts have published.
  let messages: [ChannelMessage]
  /// What the scripts have written to the log, also those that run again.
  package let lines: [ScriptStage.Line]
  package var denials: [Denial] = []
  /// The latest cursors that SCAN has given to the scripts, with their keys.
  package var cursors: [(cursor: UInt64, key: [UInt8])] = []
  /// See ``ScriptClock/latest``.
  var latestTime: UInt64 = 0
  /// How many scripts have run to their end, and how many were ended.
  let counts: (finished: Int, ended: Int)
  let keyCounts: KeyCounts
  /// The keys that they have read, for eviction.
  package var readKeys: [[UInt8]] = []
  /// How many bytes must be free for the engine before the batch runs again; `nil`: it counts.
  var wantedBytes: Int?
  /// Whether the first request was interrupted, because it is slow.
  var hasFirstYielded: Bool = false
  /// The positions of the requests whose answers have found no memory.
  var postponed: [Int] = []
  /// The size of the other answers, in bytes.
  var replyBytes: Int = 0

  /// The results of the same batch if all of it must run again, once so many bytes are free.
  package func discarded(wanting bytes: Int) -> ScriptResults {
    ScriptResults(
      number: number, isOfSlowLane: isOfSlowLane, results: results.map { _ in nil }, handedOn: [],
      continued: [], entry: nil,
      messages: [], lines: lines, counts: (0, 0), keyCounts: KeyCounts(), wantedBytes: bytes)
  }
}
