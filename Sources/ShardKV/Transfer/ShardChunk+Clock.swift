import KVBasics
import KVKeyspace
import KVSessions
import KVShardMap

// Deadlines are times of the clock of the group that has the key. The clocks of groups are nearly
// equal, and with a shard the later one is adopted, so that no expired key returns. But a clock
// that is far ahead is wrong, and would make the keys of all other shards expire too early.
extension ShardChunk {
  /// How far the source's clock may be ahead of the destination's to be adopted, in milliseconds.
  static let leadMax: UInt64 = 250

  /// The position of a deadline in a chunk.
  private struct Place {
    var range: Range<Int>
    var deadline: UInt64
    /// The key whose value continues here, if the previous chunk began it.
    var continued: [UInt8]?
  }

  /// The chunk for a group whose clock shows `clock`, in milliseconds. If the source's clock is far
  /// ahead, the deadlines are changed so that each key keeps the time to live that it had when the
  /// shard was lost.
  ///
  /// `state` is the destination's shard, to which the chunk will be added.
  /// - Throws: if the bytes are not a chunk of this shard and fence.
  static func fitted(
    _ bytes: [UInt8], shard: ShardID, left: ConfigNumber, onto state: Shard, clock: UInt64
  ) throws(ByteError) -> [UInt8] {
    var reader = ByteReader(bytes)
    try readHead(from: &reader, shard: shard, left: left)
    _ = try reader.blob("cursor")
    let places = try Shard.deadlines(in: &reader, limits: state.sessions.limits) {
      Place(range: $0, deadline: $1, continued: $2)
    }
    _ = try reader.blob("cursor")
    let end = reader.offset
    let source = try reader.varint("clock")
    try reader.finish("chunk")
    guard source > clock, source - clock > leadMax else { return bytes }
    var writer = ByteWriter()
    writer.reserve(bytes.count)
    var copied = 0
    for place in places where place.deadline > 0 {
      writer.raw(Array(bytes[copied..<place.range.lowerBound]))
      // The rest of a value must have the same deadline as its beginning.
      let begun = place.continued.flatMap {
        state.keys.map.withElement(of: $0) { $0.marks.deadline }
      }
      let lead = min(source - clock, place.deadline - 1)
      writer.varint(begun ?? place.deadline - lead)
      copied = place.range.upperBound
    }
    writer.raw(Array(bytes[copied..<end]))
    writer.varint(clock)
    return writer.bytes
  }
}

extension ShardGroupMachine {
  /// A chunk of `shard` from its source in the form in which it is proposed, while the group's
  /// clock shows `clock` milliseconds; see ``ShardChunk/fitted(_:shard:left:onto:clock:)``.
  /// - Parameter left: the fence of the migration; zero for a copy.
  /// - Throws: if this program cannot read the chunk, so that proposing it would be useless.
  package func fitted(
    _ chunk: [UInt8], of shard: ShardID, left: ConfigNumber, clock: UInt64
  ) throws(ByteError) -> [UInt8] {
    guard shard.index < shards.count else { throw .malformed(field: "shard", offset: 0) }
    return try ShardChunk.fitted(
      chunk, shard: shard, left: left, onto: shards[shard.index], clock: clock)
  }
}

extension ShardGroupMachine {
  /// Whether a chunk has what a group of this feature level cannot store: a value that is too long,
  /// deadlines of fields, or a suspended expiry.
  package static func isTooNew(_ chunk: [UInt8], for level: FeatureLevel) -> Bool {
    let needed: FeatureLevel = ShardChunk.level(of: chunk)
    return needed.allowsLargeValues && needed > level
  }
}
