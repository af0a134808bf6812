import Basics
import RESP
import RedisCommands
import ShardMap

/// A coordinator's request to a group: lock these keys, and say what the commands would answer.
/// Repeating it does no harm.
package struct Preparation: Equatable, Sendable {
  package let owner: LockOwner
  /// All keys of the other fields, and those that later commands are known to need.
  package var keys: [[UInt8]] = []
  package var conditions: [KeyCondition] = []
  /// The transaction's earlier writes in this group, which the commands must see.
  package var writes = KeyedCommands()
  package var commands = KeyedCommands()
  /// Keys whose versions the answer shows.
  package var shown: [[UInt8]] = []
  /// Whether it also shows their values.
  package var showsValues = false
  /// `nil`: for programs that do not know these terms.
  package var terms: Terms?
  /// What a flush locks instead of ``keys``.
  package var scope: FlushScope?
  /// Whether the commands are tried without a lock, for an ``UnlockedPart``. It is only asked of
  /// the coordinator's own group.
  package var isUnlocked = false

  package struct Terms: Equatable, Sendable {
    /// When the commands run, in milliseconds since 1970.
    package var time: UInt64
    /// The size of the commands that a later request will bring. The group agrees only if it has
    /// the memory for them.
    package var announcedBytes: Int
    /// The most bytes of the replies.
    package var replyBytesMax: Int

    package init(
      time: UInt64, announcedBytes: Int = 0, replyBytesMax: Int = Limits.commandBytesMax
    ) {
      self.time = time
      self.announcedBytes = announcedBytes
      self.replyBytesMax = replyBytesMax
    }
  }

  package init(owner: LockOwner) { self.owner = owner }

  /// The size of all commands, or the announced one.
  package var bytes: Int {
    max(terms?.announcedBytes ?? 0, writes.argumentBytes + commands.argumentBytes)
  }
}

/// The answer to a ``Preparation``.
package enum Prepared: Hashable, Sendable {
  /// The keys are locked, until the coordinator or its successor resolves the transaction.
  case locked(DryRun)
  /// An older transaction has one of the keys, or the group does not serve it now.
  case refused
  /// The same if nothing has failed, so that the keys will be free. Only a request with
  /// ``Preparation/terms`` or a ``Preparation/scope`` gets this answer.
  case busy
  /// The replies would be too long together.
  case tooLong

  /// The result of commands on a copy of the state.
  package struct DryRun: Hashable, Sendable {
    package var serial: UInt64
    /// Whether all conditions hold. Otherwise there are no replies.
    package var holds: Bool
    package var replies: [RESPReply]
    package var shown: [FoundKey]
    /// `nil`: the group has not taken over the time of the ``Preparation/terms``.
    package var validity: Validity?
    /// The state of each key; `nil`: they are locked. It is not sent to other nodes.
    package var conditions: [KeyCondition]?

    package init(serial: UInt64, holds: Bool, replies: [RESPReply], shown: [FoundKey]) {
      self.serial = serial
      self.holds = holds
      self.replies = replies
      self.shown = shown
    }
  }

  /// The times at which exactly those of the locked keys exist that a trial has found, in
  /// milliseconds since 1970.
  package struct Validity: Hashable, Sendable {
    /// Keys with earlier deadlines are removed.
    package var from: UInt64
    /// The earliest deadline of the others.
    package var until: UInt64

    package init(from: UInt64 = 0, until: UInt64 = .max) {
      self.from = from
      self.until = until
    }

    package var isEmpty: Bool { until < from }

    package mutating func formIntersection(_ other: Validity) {
      (from, until) = (max(from, other.from), min(until, other.until))
    }
  }
}

/// Whether a transaction can lock some keys.
package enum LockStanding: Sendable {
  /// It has all of them.
  case held
  case free
  /// A younger transaction has one of them, or its shard has not arrived yet.
  case awaited
  case refused
}

extension ShardGroupMachine {
  package func standing(of preparation: Preparation) -> LockStanding {
    preparation.scope.map { standing(of: $0, for: preparation.owner) }
      ?? standing(of: preparation.keys, for: preparation.owner)
  }

  package func standing(of keys: [[UInt8]], for owner: LockOwner) -> LockStanding {
    var standing = LockStanding.held
    for key in keys {
      let id = locks.holderID(of: key)
      if id == owner.id { continue }
      let holder = id.flatMap { locks.locks[$0] }
      let shard = layout.shard(of: key)
      let isKept = bugs.contains(.lockedWhenFrozen) && shards[shard.index].status == .bePulling
      if let holder {
        guard holder.scope == nil, owner.isOlder(than: holder.owner) else { return .refused }
        standing = .awaited
      } else if canServe(shard) || isKept {
        if standing == .held { standing = .free }
      } else {
        guard awaitsData(shard) else { return .refused }
        standing = .awaited
      }
    }
    return standing
  }

  /// Carries out the commands on a copy of the state. The keys must be ``LockStanding/held``, so
  /// they do not change, and the commands will have the same effects when they are resolved.
  package func tryOut(_ preparation: Preparation) -> Prepared {
    guard let lock = locks.locks[preparation.owner.id],
      [preparation.writes, preparation.commands].allSatisfy({ areLocked($0, by: lock) })
    else { return .refused }
    let room = preparation.showsValues ? limits.replyBytesMax : -1
    var trial = Prepared.DryRun(
      serial: lock.serial, holds: holds(preparation.conditions, now: lock.time), replies: [],
      shown: preparation.shown.reduce(into: (found: [FoundKey](), room: room)) {
        $0.found.append(found($1, now: lock.time, room: &$0.room))
      }.found)
    if lock.rules.hasTransactionTime, lock.time == preparation.terms?.time {
      trial.validity = Prepared.Validity(from: lock.checkedAt, until: firstDeadline(of: lock))
    }
    guard trial.holds, !preparation.commands.isEmpty else { return .locked(trial) }
    var copy = self
    copy.listsEvents = false
    var (count, left) = (
      WriteCounts(), min(limits.replyBytesMax, preparation.terms?.replyBytesMax ?? .max)
    )
    for command in preparation.writes { _ = copy.perform(command, under: lock, writes: &count) }
    for command in preparation.commands {
      let reply = copy.perform(command, under: lock, writes: &count)
      left -= ReplyBudget.bytes(of: reply)
      guard left >= 0 else { return .tooLong }
      trial.replies.append(reply)
    }
    return .locked(trial)
  }

  private func firstDeadline(of lock: LockTable.Lock) -> UInt64 {
    lock.keys.reduce(.max) { first, key in
      let shard: Int = layout.shard(of: key).index
      if shards[shard].keys.isExpirySuspended { return first }
      let deadline: UInt64 = shards[shard].keys.marks(of: key, now: 0)?.deadline ?? 0
      return min(
        first, deadline == 0 ? .max : deadline, shards[shard].keys.fields.deadline(of: key))
    }
  }

  private func areLocked(_ commands: KeyedCommands, by lock: LockTable.Lock) -> Bool {
    !commands.runsScript
      && commands.allSatisfy { $0.keys.allSatisfy { locks.holderID(of: $0) == lock.owner.id } }
  }
}
