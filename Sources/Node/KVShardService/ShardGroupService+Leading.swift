import KVBasics
import KVClerk
import KVEtcdService
import KVMigration
import KVPorts
import KVServices
import KVShardCommands
import KVShardMap
import ShardKV

/// The work that a leader does although no client has asked for it.
extension ShardGroupService {
  mutating func beginLeading(seed: UInt64) {
    (isLeading, reads.leadership) = (true, seed)
    traffic.restart(now: now.monotonic, seed: seed)
    lines.follow(machine.configuration.number)
    for change in waitReporter.all { lines.take(change) }
    tracking.beginLeading(number: seed)
    backups.beginLeading()
    transactions.beginLeading(seed: ~seed)
    pipelines.beginLeading(seed: seed.byteSwapped)
    namespaces.beginLeading(now: now.monotonic)
  }

  mutating func endLeading() {
    traffic.restart(now: now.monotonic, seed: reads.leadership ?? 0)
    for node in tracking.endLeading() + namespaces.endLeading() { outbox.append(.redirect(node)) }
    backups.endLeading()
    evictor.endLeading()
    (isLeading, reads.leadership, lines) = (false, nil, WaitingLines())
    migration.endLeading()
    transactions.endLeading()
    pipelines.endLeading()
  }

  package var isBehind: Bool {
    get { migration.isBehind }
    set { migration.noteRecovery(isBehind: newValue) }
  }

  package var nextBackgroundRequests: UInt64 {
    migration.isUrgent || evictor.isUrgent
      ? 0 : max(1, min(migration.nextRequests, namespaces.deadline))
  }

  package mutating func backgroundRequests(_ leader: LeaderContext) -> [BackgroundRequest] {
    evictor.isUrgent = false
    let time = leader.now.monotonic
    if namespaces.deadline <= time { answer(namespaces.takeDue(now: time)) }
    let loads = traffic.takeReport(now: time)
    migration.noteTraffic(operations: traffic.operations, loads: loads, now: time)
    return migration.requests(machine, leader, &random)
  }

  package mutating func finished(
    _ request: BackgroundRequest, _ outcome: ClerkOutcome, now: UInt64, clock: UInt64
  ) -> [[UInt8]] {
    migration.finished(request, outcome, machine, now: now, clock: clock)
      .map { ShardCommand.encode($0) }
  }

  package mutating func leaderProposals(_ leader: LeaderContext) -> [[UInt8]] {
    guard level.allowsShardCopies else { return [] }
    let unfinished = machine.parts.lanes.filter { !leader.busyLanes.contains($0) }
    let commands =
      migration.proposals(machine, leader) + evictions() + unfinished.map { .parts(.drop($0)) }
    return commands.map { ShardCommand.encode($0) } + namespaceProposals()
  }

  // Memory.

  mutating func measured(_ allowance: MemoryAllowance) {
    memory = allowance
    reads.measured(allowance)
    machine.temporaryBytesMax = allowance.temporaryBytesMax
    // A follower has a request as it has arrived, as it is forwarded, and as it comes back.
    redis.limitRequests(to: allowance.requests, copies: isLeading ? 1 : 2)
    redis.lacksMemoryForAnswers = allowance.answerRoom <= 0
    redis.learn(memoryMax: allowance.limit)
    transactions.measured(allowance)
    scripts.measured(allowance, now: now.monotonic)
    backups.measured(allowance, now: now.monotonic)
    if isLeading { evictor.check(machine, memory) }
  }

  mutating func memoryChanged(isShort: Bool) {
    backups.memoryChanged(isShort: isShort)
    scripts.isMemoryShort = isShort
  }

  /// Whether there may be ``reservations``. Each turn asks.
  @inline(__always)
  var awaitsMemory: Bool {
    !redis.large.isEmpty || scripts.awaitsMemory || !transactions.reservations.isEmpty
      || shortage.isReported(now: now.monotonic)
  }

  var reservations: [Reservation] {
    let lacking = shortage.lackingBytes(data: machine.memoryBytes, now: now.monotonic)
    return redis.large.reservations + transactions.reservations + scripts.reservations
      + (lacking > 0 ? [Reservation(Reservation.Key(.follower), .more(lacking))] : [])
  }

  mutating func take(_ verdicts: MemoryVerdicts) {
    redis.take(verdicts)
    transactions.take(verdicts)
    scripts.take(verdicts)
  }

  private mutating func evictions() -> [ShardCommand] {
    guard level.allowsEviction else { return [] }
    if let next = migration.nextEviction(machine) {
      return [.follow(next.policies, changedAt: next.changedAt)]
    }
    return evictor.proposals(machine, memory, areScriptsRunning: scripts.isRunning, &random)
  }
}
