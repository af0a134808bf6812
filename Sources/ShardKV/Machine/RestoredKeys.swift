import Basics
import EtcdMessages
import Sessions
import ShardMap

/// Keys of one shard from a backup, which are restored by one entry of the log.
package struct RestoredKeys: Equatable, Sendable {
  /// The positions of a key and its value in ``entry``, and the key's marks.
  struct Item: Sendable {
    var key: Range<Int>
    var value: Range<Int>
    var version: UInt64
    /// 0: no deadline.
    var deadline: UInt64
    var kind: ValueKind
    /// How many elements the collection has before these are added; `nil`: this is the key's value.
    var before: Int?
  }

  /// Prevents that a repeated entry is applied again.
  package let id: WriteID
  /// Existing keys that have changed after this change number are not overwritten.
  package let last: UInt64
  let items: [Item]
  /// The feature level that a program needs to read the entry.
  package let level: FeatureLevel
  /// The entry as it is in the log.
  let entry: [UInt8]

  package static func == (left: Self, right: Self) -> Bool { left.entry == right.entry }

  package var count: Int { items.count }
  /// The size of the whole entry.
  package var bytes: Int { entry.count }

  /// The shard that contains all keys; `nil`: they are in several, or there are no keys.
  package func shard(in layout: ShardLayout) -> ShardID? {
    guard let first = items.first else { return nil }
    let shard = layout.shard(of: entry, in: first.key)
    return items.allSatisfy { layout.shard(of: entry, in: $0.key) == shard } ? shard : nil
  }

  /// Reads an entry that a ``Builder`` has made.
  package init(entry: [UInt8]) throws(ByteError) {
    guard case .restore(let keys) = try ShardGroupMachine.decode(entry) else {
      throw .malformed(field: "kind of command", offset: 1)
    }
    self = keys
  }

  /// Reads the rest of an entry. Refuses keys and values that exceed ``Limits``, numbers that have
  /// no successor, and values that are not of their kind.
  init(_ entry: [UInt8], _ reader: inout ByteReader, hasKinds: Bool) throws(ByteError) {
    level = hasKinds ? max(.collections, ShardGroupMachine.rules(of: entry)) : .restores
    id = try reader.writeID()
    last = try reader.varint("last change")
    let count = try reader.count("number of keys", limit: reader.remaining / Self.itemBytesMin)
    var items: [Item] = []
    items.reserveCapacity(count)
    for _ in 0..<count {
      var before: Int?
      var kind = ValueKind.string
      if hasKinds {
        let code = try reader.u8("kind of value")
        guard let known = ValueKind(rawValue: code & ~Self.moreFlag) else {
          throw .newer(field: "kind of value", offset: reader.offset - 1)
        }
        kind = known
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
          key: key, value: value, version: version, deadline: deadline, kind: kind, before: before))
    }
    self.items = items
    self.entry = entry
  }

  private static let partBytesMax = Limits.commandBytesMax + (1 << 20)

  /// Marks more elements of a collection.
  fileprivate static let moreFlag: UInt8 = 0x10

  /// Two numbers and two lengths.
  private static let itemBytesMin = 4
}

extension RestoredKeys {
  /// Collects the keys of one entry.
  package struct Builder: Sendable {
    private var writer = ByteWriter()
    /// For each key, where it begins in the bytes, and the kind of its value.
    private var kinds: [(start: Int, kind: ValueKind, before: Int?)] = []
    private var itemCount = 0
    /// The feature level that a program needs to read the entry.
    private var level = FeatureLevel.restores
    /// The number of keys.
    package private(set) var count = 0
    /// Whether there are elements for collections of earlier entries, which must be applied first.
    package private(set) var hasMore = false

    package init() {}

    /// The size of the keys and values with their marks.
    package var bytes: Int { writer.count }

    /// - Parameters:
    ///   - version: from 1 on.
    ///   - deadline: the last millisecond since 1970 in which the key exists; 0: none.
    ///   - before: for more elements of a collection: how many it has without them.
    package mutating func add(
      key: [UInt8], value: [UInt8], version: UInt64, deadline: UInt64, kind: ValueKind = .string,
      before: Int? = nil
    ) {
      kinds.append((writer.count, kind, before))
      writer.varint(version)
      writer.varint(deadline)
      writer.blob(key)
      writer.blob(value)
      itemCount += 1
      if kind != .string { level = max(level, .collections) }
      if value.count > Limits.valueBytesMax(at: .smallValues) { level = max(level, .largeValues) }
      if kind == .hash, before != nil, CollectionValue.hasDeadlines(part: value) {
        level = .newerRedis
      }
      if kind == .namespace { level = .namespaces }
      if before == nil { count += 1 } else { hasMore = true }
    }

    /// The bytes of the entry.
    /// - Parameters:
    ///   - ticket: the ticket of the keys' shard.
    ///   - number: this entry's number in the ticket's session, from 1 on.
    ///   - first: the lowest number that may still be sent, or sent again.
    ///   - isReplacing: also overwrite existing keys, unless they have changed since the ticket was
    ///     issued.
    package func entry(
      _ ticket: RestoreTicket, number: UInt64, first: UInt64, isReplacing: Bool
    ) -> [UInt8] {
      let hasKinds = level.allowsCollections
      var entry = ByteWriter(reserving: writer.count + 64 + (hasKinds ? itemCount : 0))
      entry.raw(ShardGroupMachine.headOfRestore(level))
      entry.writeID(
        WriteID(session: ticket.session, sequence: number, firstUnanswered: first))
      entry.varint(isReplacing ? ticket.changes : 0)
      entry.varint(itemCount)
      guard hasKinds else {
        entry.raw(writer.bytes)
        return entry.bytes
      }
      let bytes = writer.bytes
      for (place, item) in kinds.enumerated() {
        entry.u8(item.kind.rawValue | (item.before == nil ? 0 : RestoredKeys.moreFlag))
        if let before = item.before { entry.varint(before) }
        let end = place + 1 < itemCount ? kinds[place + 1].start : bytes.count
        bytes[item.start..<end].withUnsafeBytes { entry.raw($0) }
      }
      return entry.bytes
    }
  }
}
