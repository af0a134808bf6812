import KVBasics
import KVKeyspace
import KVShardCommands
import KVShardMap

extension ShardGroupMachine {
  /// Increase this number whenever equal states result in other pieces than before.
  package static let piecesFormat = 1

  /// Captures the present state in O(1), in pieces that are equal on all replicas, to be hashed
  /// while the machine continues.
  package func pieces() -> Pieces {
    var machine = self
    machine.discarded = []
    return Pieces(machine: machine)
  }

  /// Returns a captured state piece by piece. Part 0 is everything outside of the shards, and part
  /// n + 1 is shard n, unless it is blank.
  package struct Pieces: Sendable {
    /// The approximate size of a piece. This is not a setting, since the division into pieces
    /// affects the hashes.
    private static let pieceBytes = Limits.keyBytesMax + (64 << 10)

    /// The state without the shards that have been returned.
    private var machine: ShardGroupMachine
    /// `nil`: the head was not returned yet.
    private var shard: Int?
    /// How many bytes of incomplete commands were returned.
    private var partBytes = 0
    /// The position in the present shard.
    private var position = ShardPosition.start

    fileprivate init(machine: ShardGroupMachine) { self.machine = machine }

    /// The next piece and the number of its part; `nil` after the last one.
    package mutating func nextPiece() -> (part: Int, bytes: [UInt8])? {
      guard let first = shard else {
        shard = 0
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
        return (0, writer.bytes)
      }
      if partBytes < machine.parts.bytes {
        var writer = ByteWriter()
        partBytes = machine.parts.encode(from: partBytes, bytesMax: Self.pieceBytes, into: &writer)
        return (0, writer.bytes)
      }
      machine.parts = CommandParts()
      guard let next = machine.shards[first...].firstIndex(where: { !$0.isBlank }) else {
        return nil
      }
      let state = machine.shards[next]
      var writer = ByteWriter(reserving: 1 << 10)
      if position == .start { state.encodeHead(of: ShardID(next), into: &writer) }
      position = state.encodePiece(
        from: position, into: &writer, sizes: (Self.pieceBytes, Self.pieceBytes),
        withLending: true, isForHash: true)
      if position == .end {
        machine.forget(next)
        shard = next + 1
        position = .start
      } else {
        shard = next
      }
      return (next + 1, writer.bytes)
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
