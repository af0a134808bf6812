import KVBasics

/// Entries, groups, consumers and pending entries of a stream.
extension CollectionValue {
  // Elements in the order of their names.

  func value(of name: [UInt8], _ order: ElementOrder) -> [UInt8]? {
    let spot = lowerBound(name, order)
    guard let element = spot.run.element(at: spot.place), spot.run.name(element).elementsEqual(name)
    else { return nil }
    return Array(spot.run.value(element))
  }

  func lowerBound(_ name: [UInt8], _ order: ElementOrder) -> Spot {
    name.withUnsafeBytes { lowerBound($0, order) }
  }

  package mutating func set(_ name: [UInt8], to value: [UInt8], _ order: ElementOrder) {
    let spot = lowerBound(name, order)
    let isOld = spot.run.element(at: spot.place).map {
      spot.run.name($0).elementsEqual(name)
    }
    replace(
      spot, order, removing: isOld == true ? 1 : 0, with: Run.element(name, value: value),
      count: 1)
  }

  /// Returns whether there was such an element.
  @discardableResult
  package mutating func remove(_ name: [UInt8], _ order: ElementOrder) -> Bool {
    let spot = lowerBound(name, order)
    guard let element = spot.run.element(at: spot.place), spot.run.name(element).elementsEqual(name)
    else { return false }
    replace(spot, order, removing: 1)
    return true
  }

  /// The numbers of the elements from one name up to another.
  package func numbers(from low: [UInt8], below high: [UInt8]?, _ order: ElementOrder) -> Range<Int>
  {
    let first = number(of: lowerBound(low, order), order)
    let end = high.map { number(of: lowerBound($0, order), order) } ?? size(order)
    return first..<max(first, end)
  }

  // Entries.

  package func fields(of id: StreamID) -> [UInt8]? { value(of: id.bytes, .entries) }

  /// The numbers of the entries between two IDs, both included.
  package func entries(_ first: StreamID, _ last: StreamID) -> Range<Int> {
    guard first <= last else { return 0..<0 }
    return numbers(from: first.bytes, below: last.next?.bytes, .entries)
  }

  package func forEachEntry(
    _ range: Range<Int>, isReversed: Bool = false,
    _ body: (StreamID, RunBytes) -> Bool
  ) {
    forEach(range, .entries, isReversed: isReversed) { body(StreamID($0), $1) }
  }

  /// The ID of the entry with this number.
  package func entryID(_ number: Int) -> StreamID? {
    var found: StreamID?
    forEachEntry(number..<number + 1) { id, _ in
      found = id
      return false
    }
    return found
  }

  package mutating func deleteEntry(_ id: StreamID) -> Bool {
    guard remove(id.bytes, .entries) else { return false }
    if id > stream.deleted { stream.deleted = id }
    return true
  }

  /// Deletes the oldest entries.
  package mutating func trim(_ number: Int) {
    remove(0..<number, .entries)
  }

  // Groups.

  package struct Group {
    package let name: [UInt8]
    package var last: StreamID
    /// How many entries the group has read, counted from the first one ever; `nil`: unknown.
    package var read: UInt64?

    package init(name: [UInt8], last: StreamID, read: UInt64? = nil) {
      self.name = name
      self.last = last
      self.read = read
    }

    /// The beginning of the names of what belongs to the group.
    package var prefix: [UInt8] { CollectionValue.prefix(ofGroup: name) }
  }

  fileprivate static func prefix(ofGroup name: [UInt8]) -> [UInt8] {
    withUnsafeBytes(of: UInt32(name.count).bigEndian) { Array($0) } + name
  }

  package func group(_ name: [UInt8]) -> Group? {
    value(of: name, .groups).map { Self.group(name, RunBytes($0)) }
  }

  private static func group(_ name: [UInt8], _ value: RunBytes) -> Group {
    let read = value.dropFirst(StreamID.byteCount)
    return Group(
      name: name, last: StreamID(value),
      read: read.allSatisfy { $0 == .max } ? nil : StreamState.number(read))
  }

  package var groups: [Group] {
    var found: [Group] = []
    forEach(0..<size(.groups), .groups) { name, value in
      found.append(Self.group(Array(name), value))
      return true
    }
    return found
  }

  package mutating func set(_ group: Group) {
    let read = withUnsafeBytes(of: (group.read ?? .max).bigEndian) { Array($0) }
    set(group.name, to: group.last.bytes + read, .groups)
  }

  package mutating func removeGroup(_ group: Group) {
    remove(group.name, .groups)
    for order in [ElementOrder.consumers, .pending] + (hasConsumerIndex ? [.assigned] : []) {
      remove(numbers(ofGroup: group, order), order)
    }
  }

  /// The consumers or pending entries of a group.
  package func numbers(ofGroup group: Group, _ order: ElementOrder) -> Range<Int> {
    numbers(withPrefix: group.prefix, order)
  }

  /// The numbers of the elements whose names begin with a prefix.
  func numbers(withPrefix prefix: [UInt8], _ order: ElementOrder) -> Range<Int> {
    // The lowest name that is above all of them.
    var end = prefix
    while let last = end.popLast() {
      if last < .max {
        end.append(last + 1)
        break
      }
    }
    return numbers(from: prefix, below: end, order)
  }

  // Consumers.

  /// Times are milliseconds since 1970.
  package struct Consumer {
    package let name: [UInt8]
    /// When it last asked for entries.
    package var seen: UInt64
    /// When it last got one; 0: never.
    package var active: UInt64
  }

  package func consumer(_ name: [UInt8], of group: Group) -> Consumer? {
    value(of: group.prefix + name, .consumers).map { Self.consumer(name, RunBytes($0)) }
  }

  /// Below feature level 6 a consumer has only one time.
  private static func consumer(_ name: [UInt8], _ times: RunBytes) -> Consumer {
    Consumer(
      name: name, seen: StreamState.number(times), active: StreamState.number(times.suffix(8)))
  }

  mutating func set(_ consumer: Consumer, of group: Group) {
    let times: [UInt8] = withUnsafeBytes(of: (consumer.seen.bigEndian, consumer.active.bigEndian)) {
      Array($0.prefix(rules.hasNewerRedis ? 16 : 8))
    }
    set(group.prefix + consumer.name, to: times, .consumers)
  }

  /// Creates a consumer, or notes that it has asked for entries.
  /// - Parameter isServed: whether it gets one.
  package mutating func see(
    _ name: [UInt8], of group: Group, at time: UInt64, isServed: Bool = false
  ) {
    let active: UInt64 = isServed ? time : consumer(name, of: group)?.active ?? 0
    set(Consumer(name: name, seen: time, active: active), of: group)
  }

  package func consumers(of group: Group) -> [Consumer] {
    var found: [Consumer] = []
    forEach(numbers(ofGroup: group, .consumers), .consumers) { name, times in
      found.append(Self.consumer(Array(name.dropFirst(group.prefix.count)), times))
      return true
    }
    return found
  }
}
