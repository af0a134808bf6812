import KVBasics
import KVKeyspace
import KVShardCommands

/// The keys that requests have waited for too long. New transactions get no locks on them.
/// Otherwise a request on many busy keys would never find all of them free. Times are monotonic
/// nanoseconds.
struct KeyReservations: Sendable {
  private struct Reservation: Sendable {
    let keys: [[UInt8]]
    let hashes: Set<KeyHash>
    let since: UInt64
    /// For how long a command's keys have stayed locked.
    var waitTime: UInt64 = 0

    init(_ keys: [[UInt8]], now: UInt64) {
      (self.keys, hashes, since) = (keys, Set(keys.lazy.map { KeyHash($0) }), now)
    }

    func overlaps(_ others: [[UInt8]]) -> Bool { others.contains { hashes.contains(KeyHash($0)) } }
  }

  /// Enough for the pause before a command is sent again.
  private static let retryTime = 100 * nanosecondsPerMillisecond
  private static let commandTimeMax = 1_000 * nanosecondsPerMillisecond
  private static let commandsMax = 32

  private var transactions: [TransactionID: (owner: LockOwner, reservation: Reservation)] = [:]
  /// Commands on keys of this group alone take no locks, and are not known by a number.
  private var commands: [Reservation] = []

  var hasCommands: Bool { !commands.isEmpty }

  /// Reserves the keys of a transaction against younger ones, until ``remove(_:)``.
  mutating func add(_ preparation: Preparation, now: UInt64) {
    guard transactions[preparation.owner.id] == nil else { return }
    transactions[preparation.owner.id] = (
      preparation.owner, Reservation(preparation.keys, now: now)
    )
  }

  mutating func remove(_ id: TransactionID) { if !transactions.isEmpty { transactions[id] = nil } }

  mutating func add(commandOn keys: [[UInt8]], now: UInt64) {
    guard commands.count < Self.commandsMax,
      !commands.contains(where: { $0.keys == keys })
    else { return }
    commands.append(Reservation(keys, now: now))
  }

  /// Ends the reservations of commands whose keys are free. A command that is on its way back gets
  /// as much time again as that has taken, since both depend on the network's delay.
  mutating func endCommands(now: UInt64, unless mustWait: ([[UInt8]]) -> Bool) {
    for place in commands.indices where mustWait(commands[place].keys) {
      commands[place].waitTime = now - commands[place].since
    }
    commands.removeAll {
      now - $0.since > min(Self.retryTime + 2 * $0.waitTime, Self.commandTimeMax)
    }
  }

  /// Whether a command or an older transaction has reserved one of its keys.
  func exclude(_ preparation: Preparation) -> Bool {
    commands.contains { $0.overlaps(preparation.keys) }
      || transactions.values.contains {
        $0.owner.isOlder(than: preparation.owner) && $0.reservation.overlaps(preparation.keys)
      }
  }
}
