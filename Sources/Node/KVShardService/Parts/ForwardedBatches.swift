import KVBasics
import KVClerk
import KVPorts
import KVRedisCommands
import KVRedisPort
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// Sends each group the short commands of all clients of a turn in one request. A group carries out
/// a prefix of it, so each key keeps its order. What is left is not repeated here: it may have to
/// wait, which it must do without the commands of other clients.
struct ForwardedBatches: Sendable {
  /// Commands of different kinds do not share a request. Reads need no entry, and pops must not
  /// overtake the blocked clients that a push serves.
  private enum Kind: Sendable {
    case reads, briefWrites, otherWrites, orderedReads, checks

    var isWrite: Bool { self == .briefWrites || self == .otherWrites }
    var batching: KeyedCommands.Batching {
      self == .orderedReads ? .repliesAndVersions : self == .checks ? .versions : .replies
    }
  }

  private struct Batch: Sendable {
    let group: GroupID
    let shard: ShardID
    let kind: Kind
    var commands = EncodedCommands()
    /// For each command, its position in ``runs`` and in that run.
    var origins: [(run: Int, place: Int)] = []
  }

  /// The commands of one client.
  private struct Run: Sendable {
    var result: BatchResult
    var commands: KeyedCommands
    var kind: Kind
    /// How many of them wait for an answer.
    var awaited = 0
    /// Of ordered reads: what the first round has found; `nil`: nothing to check.
    var versions: [UInt64?] = []
  }

  /// A batch takes no more clients from this size on.
  private static let batchBytes = 48 << 10

  private let bugs: PlantedBugs
  private var runs: [Run] = []
  /// The positions in ``runs`` that can be used again.
  private var free: [Int] = []
  private var open: [Batch] = []
  private var full: [Batch] = []
  private var sent: [OperationID: Batch] = [:]
  /// Whether there is something to send. It is stored, because each turn asks.
  private(set) var isWaiting = false

  init(bugs: PlantedBugs) { self.bugs = bugs }

  /// Takes commands that the configuration can split. Atomic ones must be reads: if their keys are
  /// unchanged in a second round, all replies were true together between the rounds.
  mutating func add(
    _ commands: KeyedCommands, of requester: Requester, _ configuration: Configuration
  ) {
    var kind: Kind = commands.isAtomic ? .orderedReads : .reads
    if commands.isWrite { kind = commands.repliesBriefly ? .briefWrites : .otherWrites }
    var run = Run(
      result: BatchResult(requester, count: commands.count), commands: commands, kind: kind)
    if kind == .orderedReads { run.versions = Array(repeating: nil, count: commands.count) }
    let number = free.popLast() ?? runs.count
    if number == runs.count { runs.append(run) } else { runs[number] = run }
    scatter(number, configuration)
  }

  private mutating func scatter(_ run: Int, _ configuration: Configuration) {
    let commands = runs[run].commands
    for place in commands.indices {
      var kind = runs[run].kind
      if kind == .checks, runs[run].versions[place] == nil { continue }
      if bugs.contains(.readsOvertakeWrites), kind.isWrite, !commands.facts[place].isWrite {
        kind = .reads
      }
      let group = configuration.owner(ofCommand: place, in: commands) ?? .none
      let batch = open.indices.first { open[$0].group == group && open[$0].kind == kind }
      if batch == nil {
        let shard = configuration.layout.shard(of: commands[place].keys.first ?? [])
        open.append(Batch(group: group, shard: shard, kind: kind))
      }
      open[batch ?? open.count - 1].commands.add(place, of: commands)
      open[batch ?? open.count - 1].origins.append((run, place))
      runs[run].awaited += 1
      isWaiting = true
    }
    // Only here, because one request may overtake another. A leader serves a request in one turn,
    // so slow reads of several clients must not share it. It divides slow writes itself.
    let bytesMax = commands.scansKeys && !commands.isWrite ? 0 : Self.batchBytes
    for batch in open.indices.reversed() where open[batch].commands.byteCount >= bytesMax {
      full.append(open.remove(at: batch))
    }
  }

  /// - Parameter timeout: in nanoseconds.
  mutating func send(_ clerk: inout Clerk, _ now: Moment, timeout: UInt64) {
    for var batch in full + open {
      let work = StoreRequest.encoded(batch.commands, batch.kind.batching)
      let operation = clerk.askGroup(
        .redis(batch.shard, work: work, isWrite: batch.kind.isWrite), for: .batches,
        timeout: timeout, isExempt: false, now: now)
      batch.commands = EncodedCommands()
      sent[operation] = batch
    }
    (full, isWaiting) = ([], false)
    open.removeAll(keepingCapacity: true)
  }

  /// Takes the outcome of a request, and returns the results that are complete now.
  mutating func answered(
    _ operation: OperationID, _ outcome: ClerkOutcome, _ configuration: Configuration
  ) -> [BatchResult] {
    guard let batch = sent.removeValue(forKey: operation) else { return [] }
    take(Forwarding.answer(outcome), to: batch)
    var results: [BatchResult] = []
    for (run, _) in batch.origins {
      runs[run].awaited -= 1
      if runs[run].awaited == 0, runs[run].kind == .orderedReads {
        runs[run].kind = .checks
        if !bugs.contains(.pipelineReadsUnchecked) { scatter(run, configuration) }
      }
      guard runs[run].awaited == 0 else { continue }
      results.append(runs[run].result)
      (runs[run].result.outcomes, runs[run].commands, runs[run].versions) = ([], [], [])
      free.append(run)
    }
    return results
  }

  private mutating func take(_ answer: Forwarding.Answer, to batch: Batch) {
    switch (answer, batch.kind) {
    case (.refused(.unknown), _): fail(batch, .outcomeUnknown)
    case (.refused(.failed(let reason)), _): fail(batch, .unavailable(reason))
    case (.result(.observed(.seen(_, let witness))), .checks): check(batch, witness.marks)
    case (_, .checks): check(batch, [])
    case (.result(.observed(.seen(let found, let witness))), .orderedReads):
      for ((run, place), (reply, version)) in zip(batch.origins, zip(found.replies, witness.marks))
      {
        if reply.isTooLong { break }
        (runs[run].result.outcomes[place], runs[run].versions[place]) = (.reply(reply), version)
      }
    case (.result(.commands(let outcomes)), _):
      for ((run, place), outcome) in zip(batch.origins, outcomes) {
        guard case .reply(let reply) = outcome else { continue }
        // Alone, the reply has more room. No write follows one that is too long.
        if reply.isTooLong, !runs[run].commands.facts[place].isWrite { break }
        runs[run].result.outcomes[place] = outcome
      }
    case (.result, _): fail(batch, .outcomeUnknown)
    case (.refused, _): break
    }
  }

  private mutating func check(_ batch: Batch, _ versions: [UInt64]) {
    var versions = versions.makeIterator()
    for (run, place) in batch.origins where runs[run].versions[place] != versions.next() {
      runs[run].result.outcomes[place] = .notReady
    }
  }

  private mutating func fail(_ batch: Batch, _ error: CommandError) {
    for (run, place) in batch.origins {
      runs[run].result.outcomes[place] = .reply(.error(error.text))
      runs[run].result.hasTimedOut = true
    }
  }
}
