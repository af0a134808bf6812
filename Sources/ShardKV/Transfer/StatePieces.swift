import KVBasics
import KVKeyspace
import KVShardCommands
import KVShardMap

extension ShardGroupMachine {
  /// The formats of the whole state and of a range. Take a new number whenever equal states result
  /// in other pieces than before.
  package static let piecesFormat = 1
  package static let rangePiecesFormat = 2

  /// Captures the present state in O(1), in pieces that are equal on all replicas, to be hashed
  /// while the machine continues.
  package func pieces() -> Pieces { Pieces(self, from: nil, bytesMax: .max) }

  /// Like ``pieces()``, for a range of the state; `nil` if the cursor is not valid.
  /// - Parameters:
  ///   - cursor: the ``Pieces/rest`` of an earlier range, also of an earlier state.
  ///   - bytesMax: the range ends with the piece that reaches about so many bytes of memory, or
  ///     with the last shard. Part 0 is never divided.
  package func pieces(from cursor: [UInt8], bytesMax: Int) -> Pieces? {
    if cursor.isEmpty { return Pieces(self, from: nil, bytesMax: bytesMax) }
    guard let start = PieceCursor(encoded: cursor), start.shard < shards.count else { return nil }
    return Pieces(self, from: start.resumed(in: shards[start.shard]), bytesMax: bytesMax)
  }

  /// Returns a captured state piece by piece. Part 0 is everything outside of the shards, and part
  /// n + 1 is shard n, unless it is blank.
  package struct Pieces: Sendable {
    /// The approximate size of a piece. This is not a setting, since the division into pieces
    /// affects the hashes.
    private static let pieceBytes = Limits.keyBytesMax + (64 << 10)

    /// Where the next range begins, once the last piece was returned; empty for the beginning of
    /// the state.
    package private(set) var rest: [UInt8] = []
    /// The state without the shards that have been returned.
    private var machine: ShardGroupMachine
    /// `nil`: the head was not returned yet.
    private var cursor: PieceCursor?
    /// How many bytes of incomplete commands were returned.
    private var partBytes = 0
    private var bytesLeft: Int

    fileprivate init(_ state: ShardGroupMachine, from start: PieceCursor?, bytesMax: Int) {
      (machine, cursor, bytesLeft) = (state, start, bytesMax)
      machine.discarded = []
      if start != nil { machine.parts = CommandParts() }
    }

    /// The next piece and the number of its part; `nil` after the last one.
    package mutating func nextPiece() -> (part: Int, bytes: [UInt8])? {
      guard let start = cursor else {
        cursor = PieceCursor(shard: 0)
        var writer = ByteWriter()
        machine.encodeHead(into: &writer)
        if let letters = machine.notifications { writer.text(letters) }
        if !machine.eviction.policies.isEmpty {
          writer.evictionPolicies(machine.eviction.policies)
        }
        if machine.eviction.changedAt > 0 { writer.varint(machine.eviction.changedAt) }
        if !machine.scripts.isEmpty { writer.blob(machine.scripts.encoded()) }
        if !machine.shared.isBlank { writer.blob(machine.encodedVersions()) }
        if !machine.locks.isBlank { writer.blob(machine.locks.encoded()) }
        if machine.scriptTime > 0 { writer.varint(machine.scriptTime) }
        bytesLeft -= writer.count
        return (0, writer.bytes)
      }
      if partBytes < machine.parts.bytes {
        var writer = ByteWriter()
        partBytes = machine.parts.encode(from: partBytes, bytesMax: Self.pieceBytes, into: &writer)
        bytesLeft -= writer.count
        return (0, writer.bytes)
      }
      machine.parts = CommandParts()
      guard let shard = machine.shards[start.shard...].firstIndex(where: { !$0.isBlank }) else {
        return nil
      }
      let next = shard == start.shard ? start : PieceCursor(shard: shard)
      guard bytesLeft > 0 else {
        rest = next.encoded()
        return nil
      }
      return (shard + 1, piece(at: next))
    }

    private mutating func piece(at start: PieceCursor) -> [UInt8] {
      let state = machine.shards[start.shard]
      var writer = ByteWriter(reserving: 1 << 10)
      if start.position == .start { state.encodeHead(of: ShardID(start.shard), into: &writer) }
      let end = state.encodePiece(
        from: start.position, into: &writer, sizes: (Self.pieceBytes, Self.pieceBytes),
        withLending: true, isForHash: true)
      bytesLeft -= Self.memoryBytes(ofPiece: writer.count, in: state.keys)
      cursor = start.advanced(to: end, by: writer.count, in: state)
      if end == .end { machine.forget(start.shard) }
      return writer.bytes
    }

    /// About how much memory a piece stands for. Small keys take much longer to visit than their
    /// bytes suggest. The numbers are part of ``ShardGroupMachine/rangePiecesFormat``.
    private static func memoryBytes(ofPiece bytes: Int, in keys: Keyspace) -> Int {
      let entries = keys.map.count + keys.runs.map.count + 1
      let percent = 100 * (keys.bytes + 64 * entries) / (keys.bytes + 8 * entries)
      return bytes * percent / 100
    }
  }
}

extension ShardGroupMachine {
  /// Flips a bit of a key's value, as bad memory does; false if there is no such bit. For tests:
  /// nothing else changes a state in this way.
  package mutating func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool {
    let shard = layout.shard(of: key).index
    return shards[shard].keys.flipBit(bit, ofValueOf: key)
  }
}
