import KVBasics
import KVKeyspace
import KVRDB
import KVRedisCommands

/// Some keys of a held shard as a part of an RDB file. A piece can end within a collection, so its
/// size depends only on that of single elements.
package struct RDBPiece {
  package var bytes: [UInt8] { output.bytes }
  /// The keys that begin in it, and the elements that it has.
  package private(set) var written = ShardDigest()
  /// The cursor of the next piece; `nil`: this is the last one.
  package private(set) var next: [UInt8]?

  private var output: RDBOutput
  private let bytesMax: Int
  private var database: Int?
  /// The elements of the present collection in this piece.
  private var elements = 0
  private var isFull: Bool { output.bytes.count >= bytesMax }

  /// The most keys that a piece looks at.
  private static let looksMax: Int = 16_384
  /// About how many bytes, and at most how many entries, a node of a stream has.
  private static let (nodeBytes, nodeEntriesMax): (Int, Int) = (64 << 10, 100)

  /// How far a collection was written. Step 0 has its elements. In a stream, each group then has a
  /// step for its pending entries and one for its consumers.
  private struct Place {
    var step: Int = 0
    var item: Int = 0
  }

  /// - Parameter cursor: the ``next`` of the piece before; `nil`: this is the first one.
  package init(of shard: HeldShard, after cursor: [UInt8]?, _ dialect: RDBDialect, bytesMax: Int)
    throws(ByteError)
  {
    (output, self.bytesMax) = (RDBOutput(dialect), bytesMax)
    var last: [UInt8]?
    if let cursor {
      var reader: ByteReader = ByteReader(cursor)
      let key: [UInt8] = try reader.blob("key")
      last = key
      if !reader.isAtEnd {
        let place: Place = Place(step: try reader.count("step"), item: try reader.count("item"))
        let rest: Place?? = shard.withElement(of: key) { add($0, from: place, shard) }
        if let rest = rest ?? nil {
          next = Self.cursor(key, rest)
          return
        }
      }
    }
    var looksLeft: Int = Self.looksMax
    shard.forEach(after: last) { element in
      looksLeft -= 1
      let rest: Place? = shard.isOver(element) ? nil : begin(element, shard)
      if rest != nil || isFull || looksLeft == 0 { next = Self.cursor(Array(element.key), rest) }
      return next == nil
    }
  }

  private static func cursor(_ key: [UInt8], _ place: Place?) -> [UInt8] {
    var writer: ByteWriter = ByteWriter()
    writer.blob(key)
    if let place {
      writer.varint(place.step)
      writer.varint(place.item)
    }
    return writer.bytes
  }

  // Each of the following functions returns where the next piece continues; `nil`: all is written.

  private mutating func begin(_ element: ByteMap.Element, _ shard: HeldShard) -> Place? {
    if element.marks.kind == .namespace { return nil }
    let (number, name): (Int, [UInt8]) = DatabaseNames.split(Array(element.key))
    if number != database { output.select(number) }
    database = number
    let kind: RDBOutput.Kind =
      switch element.marks.kind {
      case .string, .namespace: .string
      case .hash: .hash
      case .list: .list
      case .set: .set
      case .sortedSet: .sortedSet
      case .stream: .stream
      }
    let expires: Bool =
      kind == .hash && CollectionValue.firstDeadline(ofHash: element.value) != .max
    output.key(name, deadline: element.marks.deadline, kind, hasFieldDeadlines: expires)
    written.add(element.key, element.marks, length: kind == .string ? element.value.count : 0)
    guard kind == .string else { return add(element, from: Place(), shard) }
    output.string(element.value)
    return nil
  }

  private mutating func add(_ element: ByteMap.Element, from place: Place, _ shard: HeldShard)
    -> Place?
  {
    let value: CollectionValue = CollectionValue(
      element.value, element.marks.kind, shard.runs, rules: .newest)
    elements = 0
    defer { written.add(elements: elements, of: element.key) }
    if value.kind == .stream { return add(stream: value, from: place) }
    let first: UInt64? = value.hasDeadlines ? value.firstDeadline : nil
    if place.item == 0 { output.beginHash(count: value.count, firstDeadline: first) }
    var item: Int = min(place.item, value.count)
    value.forEach(item..<value.count, value.home) { name, text in
      switch value.kind {
      case .hash: output.field(name, text, deadline: value.deadline(of: name), firstDeadline: first)
      case .sortedSet: output.member(name.dropFirst(Score.byteCount), Score.value(name))
      default: output.string(name)
      }
      (item, elements) = (item + 1, elements + 1)
      return !isFull
    }
    return isFull && item < value.count ? Place(item: item) : nil
  }

  private mutating func add(stream: CollectionValue, from start: Place) -> Place? {
    let groups: [CollectionValue.Group] = stream.groups
    var place: Place = start
    while place.step <= 2 * groups.count {
      let rest: Int? =
        if place.step == 0 {
          addEntries(of: stream, from: place.item, groups: groups.count)
        } else if place.step % 2 == 1 {
          addPending(of: groups[place.step / 2], stream, from: place.item)
        } else {
          addConsumers(of: groups[place.step / 2 - 1], stream, from: place.item)
        }
      if let rest { return Place(step: place.step, item: rest) }
      place = Place(step: place.step + 1)
    }
    return nil
  }

  private mutating func addEntries(of stream: CollectionValue, from first: Int, groups: Int) -> Int?
  {
    // The number of nodes comes first, so all have as many entries as the first one.
    var (size, bytes): (Int, Int) = (0, 0)
    stream.forEachEntry(0..<Self.nodeEntriesMax) { _, fields in
      (size, bytes) = (size + 1, bytes + fields.count)
      return bytes < Self.nodeBytes
    }
    size = max(1, size)
    if first == 0 { output.length(UInt64((stream.count + size - 1) / size)) }
    for item in stride(from: first, to: stream.count, by: size) {
      if isFull, item > first { return item }
      let entries = stream.portableEntries(item..<item + size)
      output.node(entries[...])
      elements += entries.count
    }
    output.endEntries(
      of: RDBStream(stream.stream), count: stream.count,
      first: stream.entryID(0).map { RDBStream.ID($0) }, groups: groups)
    return nil
  }

  private mutating func addPending(
    of group: CollectionValue.Group, _ stream: CollectionValue, from first: Int
  ) -> Int? {
    let numbers: Range<Int> = stream.numbers(ofGroup: group, .pending)
    if first == 0 {
      output.beginGroup(
        RDBStream.Group(group.name, last: RDBStream.ID(group.last), read: group.read),
        pending: numbers.count)
    }
    var item: Int = first
    stream.forEachDelivery(numbers.dropFirst(first), of: group) { delivery in
      output.delivery(RDBStream.Delivery(delivery))
      item += 1
      return !isFull
    }
    return isFull && item < numbers.count ? item : nil
  }

  private mutating func addConsumers(
    of group: CollectionValue.Group, _ stream: CollectionValue, from first: Int
  ) -> Int? {
    let consumers: [CollectionValue.Consumer] = stream.consumers(of: group)
    if first == 0 { output.length(UInt64(consumers.count)) }
    var pending: [[UInt8]: [RDBStream.ID]] = [:]
    stream.forEachDelivery(of: group) { delivery in
      pending[delivery.consumer, default: []].append(RDBStream.ID(delivery.id))
      return true
    }
    for (item, consumer) in consumers.enumerated().dropFirst(first) {
      if isFull, item > first { return item }
      output.consumer(
        RDBStream.Consumer(consumer.name, seen: consumer.seen),
        pending: pending[consumer.name] ?? [])
    }
    return nil
  }
}
