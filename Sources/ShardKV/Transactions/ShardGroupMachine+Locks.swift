import KVBasics
import KVDataCommands
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVSessions
import KVShardCommands
import KVShardMap

/// Transactions over several groups. While a key is locked, nothing but its transaction changes
/// it: it does not expire, is not evicted, and its shard is not handed over.
extension ShardGroupMachine {
  /// Whether a transaction has locked one of these keys.
  @inline(__always)
  package func isLocked(_ keys: @autoclosure () -> some Sequence<[UInt8]>) -> Bool {
    !locks.isEmpty && keys().contains { locks.isLocked($0) }
      && !(bugs.contains(.flushesUnlocked) && locks.keyCount == 0)
  }

  /// The same for transactions that may write, for which reads must wait.
  package func mayChange(_ keys: [[UInt8]]) -> Bool {
    isLocked(keys)
      && keys.contains { key in
        locks.holderID(of: key).map { locks.locks[$0]?.owner.onlyReads != true } ?? false
      }
  }

  /// Whether a write that is being applied is locked out.
  @inline(__always)
  func locksOut(_ keys: @autoclosure () -> some Sequence<[UInt8]>) -> Bool {
    isLocked(keys()) && !bugs.contains(.writesIgnoreLocks)
  }

  /// Whether a lock with this serial number or a lower one has a key of these shards.
  package func hasLocks(in shards: Range<Int>, upTo serial: UInt64) -> Bool {
    locks.locks.values.contains { lock in
      lock.serial <= serial && lock.shards.contains { shards.contains($0.index) }
    }
  }

  /// Whether the command would change keys that it does not name, and some of them are locked.
  func sweepsLockedKeys(_ command: ShardCommand) -> Bool {
    switch command {
    case .flush(let range), .flushDatabase(_, let range), .suspendExpiry(let range, _):
      locks.hasLocks(in: range)
    case .swapDatabases: true
    case .restore(let keys) where keys.count > 0:
      keys.shard(in: layout).map { locks.hasLocks(in: $0.index) } ?? false
    default: false
    }
  }

  /// Whether a frozen shard must stay for now. A group without shards may be shut down, so it must
  /// have delivered its decisions before its last shard is gone.
  func keepsForTransactions(_ shard: Int) -> Bool {
    locks.hasLocks(in: shard) && !bugs.contains(.handoverWithLocks)
      || !locks.decisions.isEmpty && !ownsAny
  }

  /// Whether this group is still in this configuration, or has had some shard ever since.
  package func hasOwnedShard(since number: ConfigNumber) -> Bool {
    configuration.number == number
      || shards.indices.contains { owns(ShardID($0)) && configuration.shards[$0].since <= number }
  }

  private var ownsAny: Bool { shards.indices.contains { owns(ShardID($0)) } }

  mutating func apply(_ step: LockStep) -> Output {
    switch step {
    case .lock(let owner, let keys, let time): lock(keys, for: owner, time: time ?? clock)
    case .lockShards(let owner, let scope): lock(scope, for: owner)
    case .commit(let id, let writes, let note): return commit(id, writes, note)
    case .commitUnlocked(let id, let part, let others, let note):
      return commit(id, part, others, note)
    case .resolve(let id, let serial, let commands):
      guard let lock = locks.locks[id], lock.owner.isPipeline, lock.serial == serial else {
        return .resolved(id, unlocked: resolve(id, serial: serial, commands))
      }
      var outcomes: [CommandOutcome] = []
      let unlocked = resolve(id, serial: serial, commands) { command, reply in
        outcomes.append(.reply(command.repliesBriefly ? reply : .null))
      }
      return .pipelined(id, outcomes, unlocked: unlocked)
    case .forget(let confirmations):
      for confirmation in confirmations { locks.forget(confirmation.id, of: confirmation.group) }
    }
    return .resolved(unlocked: [])
  }

  mutating func lock(_ keys: [[UInt8]], for owner: LockOwner, time: UInt64) {
    guard standing(of: keys, for: owner) == .free || bugs.contains(.locksUncheckedWhenApplied),
      !keys.isEmpty
    else { return }
    let time = locks.locks[owner.id]?.time ?? time
    var used = ShardSet()
    for key in keys {
      let shard = layout.shard(of: key).index
      used.insert(ShardID(shard))
      guard shards[shard].keys.firstExpiry < max(clock, time), !locks.isLocked(key) else {
        continue
      }
      // A key that is missing for this group or for the transaction must stay so for both.
      let now: UInt64 = expiryTime(in: shard, at: max(clock, time))
      guard shards[shard].keys.marks(of: key, now: 0)?.isAlive(at: now) == false else {
        // The same holds for fields.
        if shards[shard].keys.fields.deadline(of: key) < now {
          _ = expireFields(of: key, in: shard, now: now, max: .max)
        }
        continue
      }
      shards[shard].keys.remove(key)
      keyCounts.expired += 1
      if listsEvents { events.append(KeyEvent(.expired, "expired", key)) }
    }
    locks.add(keys, for: owner, time: time, clock: clock, rules: rules, layout)
    for shard in used.members { noteDeadline(shard.index) }
  }

  /// The earliest deadline in a shard, without those of locked keys that are past.
  func firstUnlockedDeadline(in shard: Int) -> UInt64 {
    if shards[shard].keys.isExpirySuspended { return .max }
    return min(
      shards[shard].keys.firstDeadline(now: clock, except: locks.isLocked),
      shards[shard].keys.fields.first(now: clock, except: locks.isLocked))
  }

  mutating func commit(
    _ id: TransactionID, _ writes: [GroupWrites], _ note: LockStep.SessionNote?
  ) -> Output {
    let (own, lock) = (writes.first { $0.group == group }, locks.locks[id])
    var refusal: TransactOutcome?
    if own.map({ $0.serial != lock?.serial }) ?? (lock == nil && !ownsAny) {
      refusal = .notReady
    } else if let note {
      refusal = admit(note)
    }
    if let refusal { return .committed(refusal, unlocked: resolve(id, serial: 0, [])) }
    let unlocked = resolve(id, serial: own?.serial ?? 0, own?.commands ?? [])
    locks.decide(id, writes.filter { $0.group != group })
    return .committed(.answer(note.map { record($0) } ?? .applied(0)), unlocked: unlocked)
  }

  /// The outcome unless the session accepts the transaction as new.
  private mutating func admit(_ note: LockStep.SessionNote) -> TransactOutcome? {
    guard canServe(note.home) else { return awaitsData(note.home) ? .notReady : .wrongGroup }
    return switch shards[note.home.index].sessions.admit(note.id, clock: clock) {
    case .expired: .expired
    case .repeated(let code): .answer(answer(code, Transaction(commands: [])))
    case .new: nil
    }
  }

  private mutating func record(_ note: LockStep.SessionNote) -> TransactAnswer {
    let answer: TransactAnswer =
      switch note.answer {
      case .refused: .refused([])
      case .failed: .failed([])
      case .revision, .version:
        applied(to: note.key, home: note.home, answersVersion: note.answer == .version)
      }
    shards[note.home.index].sessions.record(note.id, answer: Self.code(of: answer), clock: clock)
    return answer
  }

  /// - Returns: the keys that were unlocked.
  mutating func resolve(
    _ id: TransactionID, serial: UInt64, _ commands: KeyedCommands,
    _ take: (KeyedCommand, RESPReply) -> Void = { _, _ in }
  ) -> [[UInt8]] {
    if let lock = locks.flush, lock.owner.id == id, let scope = lock.scope {
      resolveFlush(lock, scope, serial: serial)
      return []
    }
    guard let lock = locks.remove(id) else {
      if bugs.contains(.resolveRepeated) { for next in commands { _ = perform(next, at: clock) } }
      return []
    }
    // A late copy of a request may have locked the keys again after the commands were carried out.
    if lock.serial == serial || bugs.contains(.prepareRepeated) {
      followScriptTime(commands.scriptTime)
      var count = WriteCounts()
      perform(commands, under: lock, writes: &count) { command, reply in
        take(command, reply)
        return true
      }
    }
    for shard in lock.shards { noteDeadline(shard.index) }
    return lock.keys
  }

  /// A frozen shard is deleted despite its locks if its next owner was given up.
  func hasData(_ shard: Int) -> Bool { isServed(shard) || shards[shard].status == .bePulling }
}
