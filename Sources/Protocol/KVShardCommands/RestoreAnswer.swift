import KVBasics
import KVKeyspace
import KVSessions

/// A shard's answer to a client that restores a backup.
package enum RestoreAnswer: Hashable, Sendable {
  /// What the client must know before it sends keys.
  case ticket(RestoreTicket)
  /// The ``RestoredKeys`` are stored, now or by an earlier copy of the same entry.
  case done(RestoreCounts)
  /// Nothing was done, because it is no longer known whether this entry was applied before.
  case expired
  /// Nothing was done: this group does not serve the shard, or the keys are in several shards.
  case elsewhere
  /// A new ticket, and what the shard has counted for a tracked restore.
  indirect case audit(RestoreTicket, RestoreTally)
}

/// How many keys of a backup were stored or skipped as expired. The others already existed, and
/// were not changed.
package struct RestoreCounts: Hashable, Sendable {
  package var stored: Int
  /// The number of expired keys, which were skipped.
  package var expired: Int

  package init(stored: Int, expired: Int) {
    self.stored = stored
    self.expired = expired
  }

  /// The form in which a ``SessionTable`` stores the counts.
  package var code: UInt64 { UInt64(stored) | UInt64(expired) << 32 }

  package init(code: UInt64) {
    self.init(stored: Int(code & 0xFFFF_FFFF), expired: Int(code >> 32))
  }
}

/// What a client must know about a shard before it restores keys into it.
package struct RestoreTicket: Hashable, Sendable {
  /// The session in which the client numbers its entries.
  package private(set) var session: SessionID
  /// The change number of the shard when the ticket was issued.
  package let changes: UInt64
  /// The number of keys in the shard.
  package let keys: Int

  package init(session: SessionID, changes: UInt64, keys: Int) {
    self.session = session
    self.changes = changes
    self.keys = keys
  }

  /// Changes to the session of a newer ticket, because this one's session is forgotten.
  package mutating func renew(from newer: RestoreTicket) { session = newer.session }

  package func write(into writer: inout ByteWriter) {
    writer.sessionID(session)
    writer.varint(changes)
    writer.varint(keys)
  }

  package init(from reader: inout ByteReader) throws(ByteError) {
    session = try reader.sessionID()
    changes = try reader.lowerHalf("changes")
    keys = try reader.count("keys")
  }
}

// The form in bytes between nodes and `shardkv-cli`. The numbers of kinds never change.

extension RestoreAnswer {
  package func write(into writer: inout ByteWriter) {
    switch self {
    case .ticket(let ticket):
      writer.u8(1)
      ticket.write(into: &writer)
    case .done(let counts):
      writer.u8(2)
      writer.varint(counts.stored)
      writer.varint(counts.expired)
    case .expired: writer.u8(3)
    case .elsewhere: writer.u8(4)
    case .audit(let ticket, let tally):
      writer.u8(5)
      ticket.write(into: &writer)
      writer.varint(tally.keys)
      writer.varint(tally.databases)
    }
  }

  package init(from reader: inout ByteReader) throws(ByteError) {
    switch try reader.u8("answer") {
    case 1: self = .ticket(try RestoreTicket(from: &reader))
    case 2:
      let stored = try reader.count("stored keys")
      self = .done(RestoreCounts(stored: stored, expired: try reader.count("expired keys")))
    case 3: self = .expired
    case 4: self = .elsewhere
    case 5:
      self = .audit(
        try RestoreTicket(from: &reader),
        RestoreTally(keys: try reader.varint("keys"), databases: try reader.varint("databases")))
    default: throw .malformed(field: "answer", offset: reader.offset)
    }
  }
}
