import KVBasics
import KVSessions

/// How much of a shard's content was sent: entries in ascending order of their keys, then the runs
/// of collections, then sessions, then the rest. It names what was sent last, so it has the same
/// meaning at every replica.
///
/// A copy of a shard that is still served uses another order: first entries, then the changes since
/// it was lent, and, once the shard is frozen, the sessions and the rest.
package enum ShardPosition: Hashable, Sendable {
  case start
  case entries(after: EntryKey)
  /// Within a value, of which `offset` bytes were sent.
  case inside(key: EntryKey, offset: Int)
  case sessions(after: SessionID?)
  /// Between the entries of a shard that was lent with this ticket.
  case copy(ticket: UInt64, after: EntryKey?)
  /// The copy has all changes up to this number.
  case changes(ticket: UInt64, after: UInt64)
  /// In a copy: within the value that a key got by the change `modified`, of which `offset` bytes
  /// were sent. Only from feature level 5 on.
  case insideCopy(ticket: UInt64, key: EntryKey, modified: UInt64, offset: Int)
  /// In a snapshot of a shard that is lent: between the removed keys, which follow the entries.
  case gone(after: EntryKey?)
  /// Everything was sent.
  case end

  /// The position as bytes, which only the source of a shard reads; empty for the beginning.
  package var cursor: [UInt8] {
    var writer = ByteWriter()
    switch self {
    case .start: break
    case .entries(let key):
      writer.u8(Self.code(1, key))
      writer.raw(key.bytes)
    case .inside(let key, let offset):
      writer.u8(Self.code(2, key))
      writer.varint(offset)
      writer.raw(key.bytes)
    case .sessions(nil): writer.u8(3)
    case .sessions(let id?):
      writer.u8(4)
      writer.varint(id.issued)
      writer.u64(id.nonce)
    case .end: writer.u8(5)
    case .copy(let ticket, let key):
      writer.u8(key.map { Self.code(7, $0) } ?? 6)
      writer.u64(ticket)
      writer.raw(key?.bytes ?? [])
    case .changes(let ticket, let number):
      writer.u8(8)
      writer.u64(ticket)
      writer.varint(number)
    case .insideCopy(let ticket, let key, let modified, let offset):
      writer.u8(Self.code(11, key))
      writer.u64(ticket)
      writer.varint(modified)
      writer.varint(offset)
      writer.raw(key.bytes)
    case .gone(let key):
      writer.u8(key.map { Self.code(10, $0) } ?? 9)
      writer.raw(key?.bytes ?? [])
    }
    return writer.bytes
  }

  /// Added to the code of a position that is the key of a run.
  private static let runCode: UInt8 = 16

  private static func code(_ code: UInt8, _ key: EntryKey) -> UInt8 {
    key.isRun ? code + runCode : code
  }

  /// `nil` if the bytes are not a valid position.
  package init?(cursor: [UInt8]) {
    var reader = ByteReader(cursor)
    guard !reader.isAtEnd else {
      self = .start
      return
    }
    guard let position = try? Self.read(&reader), reader.isAtEnd else { return nil }
    self = position
  }

  private static func read(_ reader: inout ByteReader) throws(ByteError) -> ShardPosition {
    let code = try reader.u8("kind of cursor")
    let isRun = [1, 2, 7, 10, 11].contains(code &- runCode)
    func key(_ reader: inout ByteReader) throws(ByteError) -> EntryKey {
      EntryKey(try reader.raw(count: reader.remaining, "cursor"), isRun: isRun)
    }
    switch isRun ? code - runCode : code {
    case 1: return .entries(after: try key(&reader))
    case 2:
      let offset = try reader.count("offset in a value")
      return .inside(key: try key(&reader), offset: offset)
    case 3: return .sessions(after: nil)
    case 4:
      return .sessions(
        after: SessionID(issued: try reader.varint("cursor"), nonce: try reader.u64("cursor")))
    case 5: return .end
    case 6: return .copy(ticket: try reader.u64("ticket"), after: nil)
    case 7:
      let ticket = try reader.u64("ticket")
      return .copy(ticket: ticket, after: try key(&reader))
    case 8:
      return .changes(ticket: try reader.u64("ticket"), after: try reader.varint("change"))
    case 9: return .gone(after: nil)
    case 10: return .gone(after: try key(&reader))
    case 11:
      let (ticket, modified) = (try reader.u64("ticket"), try reader.varint("change"))
      let offset = try reader.count("offset in a value")
      return .insideCopy(ticket: ticket, key: try key(&reader), modified: modified, offset: offset)
    default: throw .malformed(field: "kind of cursor", offset: reader.offset)
    }
  }
}
