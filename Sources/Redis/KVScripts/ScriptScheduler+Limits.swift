import KVRedisCommands
import ShardKV

/// What happens to scripts that take long.
extension ScriptScheduler {
  /// When to look at the running scripts again.
  @inline(__always)
  package var deadline: UInt64 {
    main.hasBatch || slow.hasBatch ? nextLimit : held.resumeAt
  }

  private var nextLimit: UInt64 {
    guard let running = main.running else { return min(slow.deadline, held.resumeAt) }
    let refusal = held.isEmpty ? .max : running.since + RunningBatch.busyAfter
    let yield = mustYield(running) ? running.since + RunningBatch.yieldAfter : .max
    return min(min(main.deadline, slow.deadline), min(refusal, yield))
  }

  private func mustYield(_ batch: RunningBatch) -> Bool {
    !batch.isAskedToYield && !slow.isLost && !isMemoryShort
      && (isAwaited || !held.isEmpty || !main.waiting.isEmpty)
  }

  /// Refuses what has waited for too long, and interrupts scripts that run for too long.
  mutating func watch(now: UInt64) -> ScriptOrder? {
    if refusesWrites(now) {
      refuse(main.waiting.removeAll(), .scriptBusy)
      for client in held.removeAll() { effects.append(.busy(client)) }
    }
    if slow.isLost || slow.running?.isOverdue(now) == true {
      refuse(slow.waiting.removeAll(), .scriptBusy)
    }
    if let running = main.running, mustYield(running), running.age(now) >= RunningBatch.yieldAfter {
      main.running?.isAskedToYield = true
      return .yield(running.number)
    }
    if isMemoryShort, let running = slow.running, !running.isAskedToYield {
      slow.running?.isAskedToYield = true
      return .yield(running.number)
    }
    return main.enforceLimit(now: now, &effects) ?? slow.enforceLimit(now: now, &effects)
  }

  /// SCRIPT KILL: ends the script that keeps clients waiting, or else the slow one. There is no
  /// step if its thread was told before.
  package mutating func kill(now: UInt64) -> (wasRunning: Bool, step: Step?) {
    let wasRunning = main.hasBatch || slow.isBusy
    if slow.isReady, !refusesWrites(now) {
      refuse(slow.takeJobs(max: 1, now: now) { _ in false }.next, .scriptKilled)
      return (true, nil)
    }
    let order =
      slow.hasBatch && !refusesWrites(now)
      ? slow.running?.stop(now: now) : main.running?.stop(now: now)
    return (wasRunning, order.map { .order($0) })
  }

  /// The turn at `begin` has taken `duration`.
  package mutating func wasBusy(since begin: UInt64, for duration: UInt64) {
    main.wasBusy(since: begin, for: duration)
    slow.wasBusy(since: begin, for: duration)
  }
}
