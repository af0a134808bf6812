/// The pending entries of a stream, by group and ID.
///
/// From feature level 8 on, a second order has their IDs by group and consumer. A stream gets it
/// with the first change of a pending entry; until then, questions about a consumer go through all
/// pending entries of the group. Backups and payloads do not contain it.
extension CollectionValue {
  /// A delivery that was not acknowledged.
  package struct Delivery {
    package let id: StreamID
    package var consumer: [UInt8]
    /// In milliseconds since 1970.
    package var time: UInt64
    package var count: UInt64

    package init(id: StreamID, consumer: [UInt8], time: UInt64, count: UInt64) {
      self.id = id
      self.consumer = consumer
      self.time = time
      self.count = count
    }
  }

  package func delivery(_ id: StreamID, of group: Group) -> Delivery? {
    value(of: group.prefix + id.bytes, .pending).map { Self.delivery(id, RunBytes($0)) }
  }

  private static func delivery(_ id: StreamID, _ value: RunBytes) -> Delivery {
    Delivery(
      id: id, consumer: Array(value.dropFirst(16)), time: StreamState.number(value),
      count: StreamState.number(value.dropFirst(8)))
  }

  package mutating func set(_ delivery: Delivery, of group: Group) {
    reassign(delivery.id, of: group, to: delivery.consumer)
    let times = withUnsafeBytes(of: (delivery.time.bigEndian, delivery.count.bigEndian)) {
      Array($0)
    }
    set(group.prefix + delivery.id.bytes, to: times + delivery.consumer, .pending)
  }

  package mutating func removeDelivery(_ id: StreamID, of group: Group) -> Bool {
    reassign(id, of: group, to: nil)
    return remove(group.prefix + id.bytes, .pending)
  }

  /// Visits the deliveries of a group from an ID on until `body` returns `false`.
  package func forEachDelivery(
    of group: Group, from id: StreamID = .zero, _ body: (Delivery) -> Bool
  ) {
    let range = numbers(ofGroup: group, .pending)
    let first = numbers(from: group.prefix + id.bytes, below: nil, .pending).lowerBound
    forEachDelivery(max(first, range.lowerBound)..<max(first, range.upperBound), of: group, body)
  }

  /// The same for those with these numbers among all pending entries.
  package func forEachDelivery(_ numbers: Range<Int>, of group: Group, _ body: (Delivery) -> Bool) {
    forEach(numbers, .pending) { name, value in
      body(Self.delivery(StreamID(name.dropFirst(group.prefix.count)), value))
    }
  }
}

extension CollectionValue {
  /// The number of deliveries that each of these consumers has not acknowledged.
  package func pendingCounts(of consumers: [[UInt8]], in group: Group) -> [Int] {
    if hasConsumerIndex {
      return consumers.map { numbers(withPrefix: Self.prefix($0, group.prefix), .assigned).count }
    }
    var counts: [[UInt8]: Int] = [:]
    forEachDelivery(of: group) { delivery in
      counts[delivery.consumer, default: 0] += 1
      return true
    }
    return consumers.map { counts[$0] ?? 0 }
  }

  /// Visits the deliveries to one consumer from an ID on until `body` returns `false`.
  package func forEachDelivery(
    to consumer: [UInt8], of group: Group, from id: StreamID = .zero, _ body: (Delivery) -> Bool
  ) {
    guard hasConsumerIndex else {
      return forEachDelivery(of: group, from: id) { $0.consumer != consumer || body($0) }
    }
    let prefix = Self.prefix(consumer, group.prefix)
    let first = numbers(from: prefix + id.bytes, below: nil, .assigned).lowerBound
    forEach(first..<size(.assigned), .assigned) { name, _ in
      name.starts(with: prefix)
        && delivery(StreamID(name.dropFirst(prefix.count)), of: group).map(body) ?? true
    }
  }

  /// Sets a pending entry as a backup has it.
  mutating func restoreDelivery(_ name: RunBytes, _ value: RunBytes) {
    let group = Group(name: Array(name.dropFirst(4).dropLast(StreamID.byteCount)), last: .zero)
    let id = StreamID(name.suffix(StreamID.byteCount))
    if name.elementsEqual(group.prefix + id.bytes) {
      reassign(id, of: group, to: Array(value.dropFirst(16)))
    }
    set(Array(name), to: Array(value), .pending)
  }

  /// The beginning of a consumer's names in the index.
  private static func prefix(_ consumer: [UInt8], _ groupPrefix: [UInt8]) -> [UInt8] {
    groupPrefix + withUnsafeBytes(of: UInt32(consumer.count).bigEndian) { Array($0) } + consumer
  }

  /// Updates the index before a delivery changes.
  /// - Parameter consumer: `nil`: the delivery is removed.
  private mutating func reassign(_ id: StreamID, of group: Group, to consumer: [UInt8]?) {
    guard rules.indexesConsumers, case let old = delivery(id, of: group)?.consumer, old != consumer
    else { return }
    if !hasConsumerIndex { buildConsumerIndex() }
    if let old { remove(Self.prefix(old, group.prefix) + id.bytes, .assigned) }
    if let consumer { set(Self.prefix(consumer, group.prefix) + id.bytes, to: [], .assigned) }
  }

  private mutating func buildConsumerIndex() {
    // A group of a lower level leaves the index behind without updating it.
    remove(0..<size(.assigned), .assigned)
    let source = self
    source.forEach(0..<size(.pending), .pending) { name, value in
      let (group, id) = (name.dropLast(StreamID.byteCount), name.suffix(StreamID.byteCount))
      set(Self.prefix(Array(value.dropFirst(16)), Array(group)) + id, to: [], .assigned)
      return true
    }
    hasConsumerIndex = true
  }
}
