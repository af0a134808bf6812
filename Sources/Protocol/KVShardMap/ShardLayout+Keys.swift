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
    case .databases:
      DatabasePrefix.database(amongOthers: key).flatMap(shard(ofDatabase:))
        ?? shard(ofSlot: Self.slot(of: key))
    }
  }

  /// The shard with all keys of a database; `nil`: they are spread.
  package func shard(ofDatabase database: Int) -> ShardID? {
    guard mapping == .databases, 1..<DatabasePrefix.count ~= database else { return nil }
    // Groups begin with ranges of shards. With the bits of their numbers reversed, consecutive
    // databases are as far apart as possible.
    let place = (0..<4).reduce(0) { $0 << 1 | (database - 1) >> $1 & 1 }
    return ShardID(place * shardCount / DatabasePrefix.count)
  }

  /// The databases that are in one shard each, in ascending order.
  package var placedDatabases: [(database: Int, shard: ShardID)] {
    (1..<DatabasePrefix.count).compactMap { number in shard(ofDatabase: number).map { (number, $0) }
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

  /// The first name behind all those that are equal to `key` up to the end of its hash tag, and so
  /// are in its slot; `nil`: it has no hash tag.
  package static func name(behindTagOf key: UnsafeRawBufferPointer) -> [UInt8]? {
    hashTag(of: key).map { key[..<$0.upperBound] + [UInt8(ascii: "}") + 1] }
  }

  private static func hashedPart(of key: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
    hashTag(of: key).map { UnsafeRawBufferPointer(rebasing: key[$0]) } ?? key
  }

  private static func hashTag(of key: UnsafeRawBufferPointer) -> Range<Int>? {
    guard let open = key.firstIndex(of: UInt8(ascii: "{")),
      let close = key[(open + 1)...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
    else { return nil }
    return open + 1..<close
  }
}

extension Configuration {
  package func owner(ofKey key: [UInt8]) -> GroupID { owner(of: layout.shard(of: key)) }
}
