import KVKeyspace
import KVShardCommands

/// What a shard says about a restore.
package struct ShardAudit {
  /// A new one, with the present number of keys.
  package let ticket: RestoreTicket
  /// `nil`: the restore is not tracked.
  package let tally: RestoreTally?

  package init(_ ticket: RestoreTicket, _ tally: RestoreTally?) {
    (self.ticket, self.tally) = (ticket, tally)
  }

  package var hasRecord: Bool { tally?.databases ?? 0 != 0 }
}

/// The progress of one shard.
package struct ShardRestore: Hashable {
  package var ticket: RestoreTicket
  /// The name of the record in which the shard counts the keys; `nil` below feature level 7.
  package let id: UInt64?
  /// All entries up to this number are stored.
  package var done: UInt64 = 0
  /// For those entries.
  package var totals = RestoreTotals()

  package init(ticket: RestoreTicket, id: UInt64? = nil) { (self.ticket, self.id) = (ticket, id) }

  /// Whether the shard still has what an interrupted restore has stored, as far as flushes,
  /// recoveries and other restores are concerned.
  package func canContinue(at audit: ShardAudit, isReplacing: Bool) -> Bool {
    guard id != nil else { return isThere(audit.ticket, isReplacing: isReplacing) }
    return audit.hasRecord && audit.tally?.isSuperseded == false
      && audit.tally?.keys ?? 0 >= totals.keys
  }

  /// At the end: whether the shard has counted the same keys. True if it cannot count.
  package func isConfirmed(by audit: ShardAudit) -> Bool {
    id == nil || audit.tally?.keys == UInt64(totals.keys)
  }

  /// At the end: a lower bound for the keys that were deleted, evicted or have expired.
  package func goneKeys(by audit: ShardAudit) -> Int {
    max(0, totals.stored + totals.kept - audit.ticket.keys)
  }

  /// An estimate from the shard's current ticket: it counts all changes, and each removes at most
  /// one key.
  func isThere(_ now: RestoreTicket, isReplacing: Bool) -> Bool {
    let changes = Int(now.changes) - Int(ticket.changes) - totals.stored
    // Parts of collections are changes, too, and would explain an empty shard.
    guard changes >= 0, now.keys > 0 || totals.stored + totals.kept == 0 else { return false }
    return now.keys + changes
      >= (isReplacing ? max(ticket.keys, totals.stored) : ticket.keys + totals.stored)
  }
}
