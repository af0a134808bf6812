import KVBasics
import KVChecksums

extension ShardLayout {
  /// The shard of a key; `key2shard` in the classic design.
  package func shard(of key: [UInt8]) -> ShardID { shard(of: key, in: 0..<key.count) }

  /// The shard of the key in this part of `bytes`.
  package func shard(of bytes: [UInt8], in range: Range<Int>) -> ShardID {
    bytes.withUnsafeBytes { shard(of: UnsafeRawBufferPointer(rebasing: $0[range])) }
  }

  package func shard(of key: UnsafeRawBufferPointer) -> ShardID {
    switch mapping {
    case .slots: shard(ofSlot: Self.slot(of: key))
    case .firstByte: ShardID(Int(key.first ?? 0) % shardCount)
    }
  }

  /// The slot of `key`, 0..<``slotCount``, as in Redis Cluster: the CRC16 of the part between the
  /// first `{` and the next `}`, or of the whole key if there is no such part or it is empty.
  package static func slot(of key: [UInt8]) -> Int { slot(of: key, in: 0..<key.count) }

  /// The slot of the key in this part of `bytes`.
  package static func slot(of bytes: [UInt8], in range: Range<Int>) -> Int {
    bytes.withUnsafeBytes { slot(of: UnsafeRawBufferPointer(rebasing: $0[range])) }
  }

  package static func slot(of key: UnsafeRawBufferPointer) -> Int {
    let (checksum, hasNoTag) = CRC16.xmodem(key, before: UInt8(ascii: "{"))
    return Int(hasNoTag ? checksum : CRC16.xmodem(hashedPart(of: key))) % slotCount
  }

  /// The shard that contains a slot. Slots outside 0..<``slotCount`` do not exist.
  package func shard(ofSlot slot: Int) -> ShardID {
    invariant(0..<Self.slotCount ~= slot, "slot \(slot) of \(Self.slotCount)")
    return ShardID(slot * shardCount / Self.slotCount)
  }

  /// The slots of `shard`, a contiguous range. All shards together cover 0..<``slotCount`` in
  /// order, and their sizes differ by at most one slot. Empty for a shard that does not exist.
  package func slots(of shard: ShardID) -> Range<Int> {
    guard shard.index < shardCount else { return Self.slotCount..<Self.slotCount }
    return firstSlot(of: shard.index)..<firstSlot(of: shard.index + 1)
  }

  /// The lowest slot whose product with `shardCount` reaches `shard` × ``slotCount``.
  private func firstSlot(of shard: Int) -> Int {
    (shard * Self.slotCount + shardCount - 1) / shardCount
  }

  private static func hashedPart(of key: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
    guard let open = key.firstIndex(of: UInt8(ascii: "{")) else { return key }
    let tag = key[(open + 1)...]
    guard let close = tag.firstIndex(of: UInt8(ascii: "}")), close > tag.startIndex else {
      return key
    }
    return UnsafeRawBufferPointer(rebasing: tag[..<close])
  }
}
