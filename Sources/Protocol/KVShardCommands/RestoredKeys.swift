import KVBasics
import KVEtcdMessages
import KVKeyspace
import KVSessions
import KVShardMap

/// Keys of one shard from a backup, which are restored by one entry of the log.
package struct RestoredKeys: Equatable, Sendable {
  /// The positions of a key and its value in ``entry``, and the key's marks.
  package struct Item: Sendable {
    package var key: Range<Int>
    package var value: Range<Int>
    package var version: UInt64
    /// 0: no deadline.
    package var deadline: UInt64
    package var kind: ValueKind
    /// How many elements the collection has before these are added; `nil`: this is the key's value.
    package var before: Int?
    /// In a tracked restore: whether more parts of this key follow.
    package var isContinued: Bool
  }

  /// Names the record in which a shard counts the keys of a restore, from feature level 7 on.
  package struct Tracking: Sendable {
    package let shard: ShardID
    /// A random number.
    package let id: UInt64
    /// A bit for each database whose flush must remove the record from now on. With none, and
    /// without keys, the entry itself removes it.
    package let databases: UInt64

    package init(_ shard: ShardID, id: UInt64, databases: UInt64) {
      (self.shard, self.id, self.databases) = (shard, id, databases)
    }
  }

  /// Prevents that a repeated entry is applied again.
  package let id: WriteID
  /// Existing keys that have changed after this change number are not overwritten.
  package let last: UInt64
  package let tracking: Tracking?
  package let items: [Item]
  /// The feature level that a program needs to read the entry.
  package let level: FeatureLevel
  /// The entry as it is in the log.
  package let entry: [UInt8]

  package static func == (left: Self, right: Self) -> Bool { left.entry == right.entry }

  package var count: Int { items.count }
  /// The size of the whole entry.
  package var bytes: Int { entry.count }

  /// The shard that contains all keys; `nil`: they are in several, or it is unknown.
  package func shard(in layout: ShardLayout) -> ShardID? {
    guard let shard = tracking?.shard ?? items.first.map({ layout.shard(of: entry, in: $0.key) })
    else { return nil }
    return items.allSatisfy { layout.shard(of: entry, in: $0.key) == shard } ? shard : nil
  }

  /// Reads an entry that a ``Builder`` has made.
  package init(entry: [UInt8]) throws(ByteError) {
    guard case .restore(let keys) = try ShardCommand.decode(entry, level: .newest) else {
      throw .malformed(field: "kind of command", offset: 1)
    }
    self = keys
  }

  /// Reads the rest of an entry. Refuses keys and values that exceed ``Limits``, numbers that have
  /// no successor, and values that are not of their kind.
  init(_ entry: [UInt8], _ reader: inout ByteReader, hasKinds: Bool) throws(ByteError) {
    level = hasKinds ? max(.collections, ShardCommand.rules(of: entry)) : .restores
    id = try reader.writeID()
    last = try reader.varint("last change")
    tracking =
      level.tracksRestores
      ? Tracking(
        try reader.shardID("shard"), id: try reader.u64("restore"),
        databases: try reader.varint("databases")) : nil
    let flags = Self.moreFlag | (level.tracksRestores ? Self.continuedFlag : 0)
    let count = try reader.count("number of keys", limit: reader.remaining / Self.itemBytesMin)
    var items: [Item] = []
    items.reserveCapacity(count)
    for _ in 0..<count {
      var before: Int?
      var (kind, isContinued) = (ValueKind.string, false)
      if hasKinds {
        let code = try reader.u8("kind of value")
        guard let known = ValueKind(rawValue: code & ~flags) else {
          throw .newer(field: "kind of value", offset: reader.offset - 1)
        }
        (kind, isContinued) = (known, code & Self.continuedFlag != 0)
        guard kind != .string || !isContinued else {
          throw .malformed(field: "kind of value", offset: reader.offset - 1)
        }
        if code & Self.moreFlag != 0 { before = try reader.count("number of elements") }
      }
      let version = try reader.lowerHalf("version")
      let deadline = try reader.lowerHalf("deadline")
      guard version > 0 else { throw .malformed(field: "version", offset: reader.offset) }
      let key = try reader.place("key", limit: Limits.keyBytesMax)
      // A part of a collection has at least one element, and an entry of a stream has many values.
      let most =
        kind == .string || !level.allowsLargeValues
        ? Limits.valueBytesMax(at: level) : Self.partBytesMax
      let value = try reader.place("value", limit: most)
      let isUsable =
        before != nil
        || entry.withUnsafeBytes {
          CollectionValue.isFirstPart(UnsafeRawBufferPointer(rebasing: $0[value]), kind)
        }
      let isNamed: Bool =
        kind != .namespace || level.allowsNamespaces && NamespaceName(key: entry[key]) != nil
      guard isUsable, isNamed else { throw .malformed(field: "value", offset: value.lowerBound) }
      items.append(
        Item(
          key: key, value: value, version: version, deadline: deadline, kind: kind, before: before,
          isContinued: isContinued))
    }
    self.items = items
    self.entry = entry
  }

  private static let partBytesMax = Limits.commandBytesMax + (1 << 20)

  /// Marks more elements of a collection.
  fileprivate static let moreFlag: UInt8 = 0x10
  /// Marks a part that is not the last one.
  fileprivate static let continuedFlag: UInt8 = 0x20

  /// Two numbers and two lengths.
  private static let itemBytesMin = 4
}

extension RestoredKeys {
  /// Collects the keys of one entry.
  package struct Builder: Sendable {
    private var writer = ByteWriter()
    /// For each key, where it begins in the bytes, and the kind of its value with the flags.
    private var kinds: [(start: Int, code: UInt8, before: Int?)] = []
    private var itemCount = 0
    /// The feature level that a program needs to read the entry.
    private var level: FeatureLevel
    /// The number of keys. One in parts counts with its last if tracked, else with its first.
    package private(set) var count = 0
    /// Whether there are elements for collections of earlier entries, which must be applied first.
    package private(set) var hasMore = false
    /// A bit for the database of each key.
    package private(set) var databases: UInt64 = 0

    package init(isTracked: Bool = false) { level = isTracked ? .trackedRestores : .restores }

    /// The size of the keys and values with their marks.
    package var bytes: Int { writer.count }

    /// - Parameters:
    ///   - version: from 1 on.
    ///   - deadline: the last millisecond since 1970 in which the key exists; 0: none.
    ///   - before: for more elements of a collection: how many it has without them.
    ///   - isContinued: whether more parts of this key follow.
    package mutating func add(
      key: [UInt8], value: [UInt8], version: UInt64, deadline: UInt64, kind: ValueKind = .string,
      before: Int? = nil, isContinued: Bool = false
    ) {
      let isStaged = isContinued && level.tracksRestores
      let flags = (before == nil ? 0 : moreFlag) | (isStaged ? continuedFlag : 0)
      kinds.append((writer.count, kind.rawValue | flags, before))
      databases |= RestoreTally.bit(ofDatabaseOf: key)
      writer.varint(version)
      writer.varint(deadline)
      writer.blob(key)
      writer.blob(value)
      itemCount += 1
      if kind != .string { level = max(level, .collections) }
      if value.count > Limits.valueBytesMax(at: .smallValues) { level = max(level, .largeValues) }
      if kind == .hash, before != nil, CollectionValue.hasDeadlines(part: value) {
        level = max(level, .newerRedis)
      }
      if kind == .namespace { level = max(level, .namespaces) }
      if level.tracksRestores ? !isContinued : before == nil { count += 1 }
      if flags != 0 { hasMore = true }
    }

    /// The bytes of the entry.
    /// - Parameters:
    ///   - ticket: the ticket of the keys' shard.
    ///   - number: this entry's number in the ticket's session, from 1 on.
    ///   - first: the lowest number that may still be sent, or sent again.
    ///   - isReplacing: also overwrite existing keys, unless they have changed since the ticket was
    ///     issued.
    ///   - tracking: required if the builder is tracked.
    package func entry(
      _ ticket: RestoreTicket, number: UInt64, first: UInt64, isReplacing: Bool,
      tracking: Tracking? = nil
    ) -> [UInt8] {
      invariant(level.tracksRestores == (tracking != nil), "only tracked entries name a record")
      let hasKinds = level.allowsCollections
      var entry = ByteWriter(reserving: writer.count + 64 + (hasKinds ? itemCount : 0))
      entry.raw(ShardCommand.headOfRestore(level))
      entry.writeID(
        WriteID(session: ticket.session, sequence: number, firstUnanswered: first))
      entry.varint(isReplacing ? ticket.changes : 0)
      if let tracking {
        entry.shardID(tracking.shard)
        entry.u64(tracking.id)
        entry.varint(tracking.databases)
      }
      entry.varint(itemCount)
      guard hasKinds else {
        entry.raw(writer.bytes)
        return entry.bytes
      }
      let bytes = writer.bytes
      for (place, item) in kinds.enumerated() {
        entry.u8(item.code)
        if let before = item.before { entry.varint(before) }
        let end = place + 1 < itemCount ? kinds[place + 1].start : bytes.count
        bytes[item.start..<end].withUnsafeBytes { entry.raw($0) }
      }
      return entry.bytes
    }
  }
}
