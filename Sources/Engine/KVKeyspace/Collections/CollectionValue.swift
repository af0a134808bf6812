import KVBasics

/// The value of a key with many elements: a hash, list, set, sorted set or stream.
///
/// While a collection is changed, it owns the runs of its shard. A small one is a single run in the
/// key's value; a large one has its runs in ``store``, and its value only says where they are.
package struct CollectionValue: Sendable {
  /// The flags of the first byte.
  enum Flag {
    /// Redis would have changed the encoding; it never changes back.
    static let isConverted: UInt8 = 1
    static let isLarge: UInt8 = 2
    static let hasConsumerIndex: UInt8 = 4
  }

  package let kind: ValueKind
  /// See ``ShardGroupMachine/rules``.
  package let rules: FeatureLevel
  package var count: Int
  /// Whether an element was ever too long, or there were too many, for Redis' compact encoding.
  package var isConverted: Bool
  /// `nil`: the collection is large.
  private var small: Run?
  /// The number under which a large collection has its runs.
  private(set) var number: UInt64 = 0
  package var store: RunStore
  var hasChanged = false
  /// What a stream has besides its elements.
  package var stream = StreamState() {
    didSet { hasChanged = true }
  }
  /// Whether the order ``ElementOrder/assigned`` of a stream agrees with its pending entries.
  var hasConsumerIndex = false
  /// The earliest deadline of a field; `UInt64.max`: there is none.
  package var firstDeadline: UInt64 = .max {
    didSet { hasChanged = true }
  }
  /// Fields whose deadlines are before this time count as missing.
  var now: UInt64 = 0

  /// The order of the elements of a small collection.
  package var home: ElementOrder { Self.home(of: kind) }

  private static func home(of kind: ValueKind) -> ElementOrder {
    switch kind {
    case .string, .hash, .namespace: .fields
    case .stream: .entries
    case .set: .members
    case .sortedSet: .scores
    case .list: .list
    }
  }

  init(_ kind: ValueKind, _ store: RunStore, rules: FeatureLevel) {
    self.kind = kind
    self.rules = rules
    self.store = store
    count = 0
    isConverted = false
    // A stream always has runs of its own.
    if kind == .stream {
      number = store.changes + 1
    } else {
      small = Run(hasValues: Self.home(of: kind).hasValues)
    }
  }

  /// Reads the value of a key.
  package init(
    _ value: UnsafeRawBufferPointer, _ kind: ValueKind, _ store: RunStore,
    rules: FeatureLevel
  ) {
    self.kind = kind
    self.rules = rules
    self.store = store
    isConverted = (value.first ?? 0) & Flag.isConverted != 0
    if let large = Self.number(ofLarge: value) {
      number = large
      if kind == .stream {
        stream = StreamState(value.dropFirst(Self.headBytes))
        hasConsumerIndex = rules.indexesConsumers && value[0] & Flag.hasConsumerIndex != 0
      }
      if kind == .hash { firstDeadline = Self.firstDeadline(ofHash: value) }
      count = Self.count(value)
    } else {
      let run = Run(copying: value, hasValues: Self.home(of: kind).hasValues)
      count = run.count
      small = run
    }
  }

  /// Returns the value of the key. Afterwards a small collection has no elements.
  package mutating func takeHead() -> [UInt8] {
    let flags = isConverted ? Flag.isConverted : 0
    if var small = small.take() {
      small.flags = flags
      return small.bytes.asArray
    }
    var bytes: [UInt8] = []
    bytes.reserveCapacity(Self.headBytes + 8)
    bytes.append(flags | Flag.isLarge | (hasConsumerIndex ? Flag.hasConsumerIndex : 0))
    withUnsafeBytes(of: UInt64(count).littleEndian) { bytes.append(contentsOf: $0) }
    withUnsafeBytes(of: number.littleEndian) { bytes.append(contentsOf: $0) }
    if hasDeadlines { withUnsafeBytes(of: firstDeadline.littleEndian) { bytes += $0 } }
    return kind == .stream ? bytes + stream.bytes : bytes
  }

  /// Whether the elements are in runs of their own.
  package var isLarge: Bool { if case .none = small { true } else { false } }

  // Elements.

  /// The position of an element, or where it would be.
  package struct Spot {
    /// `nil`: in the only run of a small collection.
    package var key: [UInt8]?
    package var run: Run
    /// In ``run``, in bytes.
    package var place: Int
    /// The number of the element in its run.
    var index: Int
  }

  private func run(_ element: ByteMap.Element, _ order: ElementOrder) -> (key: [UInt8], run: Run) {
    (Array(element.key), Run(stored: element, hasValues: order.hasValues))
  }

  func prefix(_ order: ElementOrder) -> [UInt8] { RunStore.key(number, order.number) }

  /// The key of the first run of an order.
  private func firstKey(_ order: ElementOrder) -> [UInt8] {
    prefix(order) + (order.kind == .listed ? ListPlace.first : [])
  }

  /// The number of the first element of an order, counted over all collections.
  private func base(_ order: ElementOrder) -> Int {
    prefix(order).withUnsafeBytes { store.map.weight(below: $0) }
  }

  /// The number of elements of an order.
  package func size(_ order: ElementOrder) -> Int {
    order.number > ElementOrder.entries.number ? storedSize(order) : count
  }

  private func storedSize(_ order: ElementOrder) -> Int {
    let end = RunStore.key(number, order.number + 1)
    return end.withUnsafeBytes { store.map.weight(below: $0) } - base(order)
  }

  /// The number of elements in the runs of a large collection, which is ``count`` unless it is
  /// damaged.
  package var storedCount: Int { storedSize(home) }

  /// A copy of a run that a search has found; without one, the first run of the order.
  private func run(_ found: KeyEntry?, _ order: ElementOrder) -> ([UInt8], Run) {
    if let found { return run(ByteMap.Element(found), order) }
    return next(after: prefix(order), order) ?? (prefix(order), Run(hasValues: order.hasValues))
  }

  /// The run that has, or would have, the first element whose hash is not below this one.
  package func run(ofHash hash: UInt64, _ order: ElementOrder) -> (key: [UInt8], run: Run) {
    run(withUnsafeBytes(of: hash.bigEndian) { storedRun(of: $0, order, isSortKey: true) }, order)
  }

  /// The element with a name, in an order by hashes or in a small collection.
  /// - Parameter skipped: how many bytes of the stored name are before `name`.
  package func find(
    _ name: UnsafeRawBufferPointer, _ order: ElementOrder, after skipped: Int = 0
  ) -> (spot: Spot, element: Run.Element?) {
    let (key, run): ([UInt8]?, Run) =
      if let small { (nil, small) } else { self.run(storedRun(of: name, order), order) }
    let element = run.element(named: name, after: skipped)
    return (Spot(key: key, run: run, place: element?.start ?? run.bytes.count, index: 0), element)
  }

  /// The first element whose name is not below `name`, in an order by names.
  func lowerBound(_ name: UnsafeRawBufferPointer, _ order: ElementOrder) -> Spot {
    let (key, run): ([UInt8]?, Run) =
      if let small { (nil, small) } else {
        self.run(storedRun(of: name, order, isSortKey: true), order)
      }
    let (place, index) = run.lowerBound(name)
    return Spot(key: key, run: run, place: place, index: index)
  }

  /// The number of an element in its order.
  func number(of spot: Spot, _ order: ElementOrder) -> Int {
    guard let key = spot.key else { return spot.index }
    return key.withUnsafeBytes { store.map.weight(below: $0) } - base(order) + spot.index
  }

  /// The position of an element by its number; that of the number after the last is the end.
  package func spot(_ number: Int, _ order: ElementOrder) -> Spot {
    if let small {
      return Spot(key: nil, run: small, place: small.place(ofElement: number), index: number)
    }
    // The position after the last element is in the last run.
    let size = size(order)
    let isEnd = number >= size && size > 0
    let wanted = base(order) + (isEnd ? size - 1 : number)
    let isCorrected = rules.correctsCommands
    let found = store.map.withEntry(ofElement: wanted) { element, first -> Spot? in
      // Without elements of its own, the order has no run, and this one is another collection's.
      if isCorrected, !element.key.starts(with: prefix(order)) { return nil }
      let (key, run) = run(element, order)
      let index = wanted - first + (isEnd ? 1 : 0)
      return Spot(key: key, run: run, place: run.place(ofElement: index), index: index)
    }
    return (found ?? nil)
      ?? Spot(
        key: isCorrected ? firstKey(order) : prefix(order), run: Run(hasValues: order.hasValues),
        place: Run.headBytes, index: 0)
  }

  /// Visits the elements with these numbers until `body` returns `false`.
  package func forEach(
    _ range: Range<Int>, _ order: ElementOrder, isReversed: Bool = false,
    _ body: (_ name: RunBytes, _ value: RunBytes) -> Bool
  ) {
    var rest = range.clamped(to: 0..<size(order))
    while !rest.isEmpty {
      let spot = spot(isReversed ? rest.upperBound - 1 : rest.lowerBound, order)
      let first = (isReversed ? rest.upperBound - 1 : rest.lowerBound) - spot.index
      let part = rest.clamped(to: first..<first + spot.run.count)
      // A damaged collection may have fewer elements than it says.
      guard !part.isEmpty else { return }
      if isReversed, part.count > 1 {
        let elements = spot.run.elements
        let wanted = (part.lowerBound - first)..<(part.upperBound - first)
        for element in elements[wanted.clamped(to: elements.indices)].reversed() {
          guard body(spot.run.name(element), spot.run.value(element)) else { return }
        }
      } else {
        var place = spot.place
        for _ in part {
          guard let element = spot.run.element(at: place),
            body(spot.run.name(element), spot.run.value(element))
          else { return }
          place = element.end
        }
      }
      rest = isReversed ? rest.lowerBound..<part.lowerBound : part.upperBound..<rest.upperBound
    }
  }

  /// About how many bytes the elements with these numbers have: those of the runs that they are in.
  package func bytes(of range: Range<Int>, _ order: ElementOrder) -> Int {
    guard !range.isEmpty else { return 0 }
    let (first, last) = (spot(range.lowerBound, order), spot(range.upperBound - 1, order))
    guard let start = first.key, let end = last.key else { return first.run.bytes.count }
    return store.bytes(below: end) - store.bytes(below: start) + last.run.bytes.count
  }

  // Changes.

  /// Replaces `removed` elements from a position on, which must be in the same run.
  mutating func replace(
    _ spot: consuming Spot, _ order: ElementOrder, removing removed: Int,
    with added: consuming [UInt8] = [], count addedCount: Int = 0
  ) {
    hasChanged = true
    var run = Run(hasValues: false)
    // Otherwise both would refer to the bytes, which would then be copied.
    swap(&run, &spot.run)
    if spot.key == nil { small = nil }
    run.replace(at: spot.place, removing: removed, with: added, count: addedCount)
    let addedEnd = spot.place + added.count
    // A long element would otherwise be in memory once more while its run is stored.
    _ = consume added
    if order == home { count = max(0, count + addedCount - removed) }
    guard let key = spot.key else {
      let isTooLong = run.bytes.count > Run.bytesMax
      small = consume run
      if isTooLong { enlarge() }
      return
    }
    var growth = Growth.inside
    if run.bytes.count > Run.bytesMax {
      let atEnd = addedEnd == run.bytes.count
      let isFirst = order.kind == .listed && spot.index == 0 && number(of: spot, order) == 0
      growth = atEnd ? .end : isFirst ? .start : .inside
    }
    put(consume run, at: key, order, growth: growth)
  }

  /// Removes the elements with these numbers.
  mutating func remove(_ range: Range<Int>, _ order: ElementOrder) {
    var left = range.clamped(to: 0..<size(order)).count
    while left > 0 {
      let spot = spot(range.lowerBound, order)
      let removed = min(left, spot.run.count - spot.index)
      guard removed > 0 else { return }
      replace(spot, order, removing: removed)
      left -= removed
    }
  }

  /// Gives the runs of a large list new places, with as much room before as behind them.
  mutating func spreadRuns() {
    // Each run is in memory only once: in the store, or here.
    var runs: [Run] = []
    var found = store.map.withElement(of: prefix(.list)) { run($0, .list) }
    while let (key, run) = found.take() ?? next(after: prefix(.list), .list) {
      store.remove(key)
      runs.append(run)
    }
    let count = runs.count
    runs.reverse()
    while let run = runs.popLast() {
      store.put(prefix(.list) + ListPlace.place(count - 1 - runs.count, of: count), run)
    }
  }

  /// Gives a small collection runs of its own.
  mutating func enlarge() {
    guard let run = small.take() else { return }
    number = store.changes + 1
    var members = Run(hasValues: true)
    for element in kind == .sortedSet ? run.elements : [] {
      let name = run.name(element)
      let entry = Run.element(name.dropFirst(8), value: name.prefix(8))
      members.replace(at: members.bytes.count, removing: 0, with: entry, count: 1)
    }
    put(consume run, at: firstKey(home), home, growth: .inside)
    if kind == .sortedSet { put(consume members, at: prefix(.fields), .fields, growth: .inside) }
  }

  /// Where a run has become longer.
  enum Growth {
    case start, inside, end
  }

  /// Stores a run that has changed, which may be divided, or joined with the next one.
  mutating func put(_ run: consuming Run, at key: [UInt8], _ order: ElementOrder, growth: Growth) {
    if run.count == 0 { return removeRun(key, order) }
    if run.bytes.count > Run.bytesMax, run.count > 1 {
      return divide(consume run, at: key, order, growth)
    }
    if run.bytes.count < Run.bytesMin, let next = self.next(after: key, order),
      run.bytes.count + next.run.bytes.count <= Run.joinedMax
    {
      run.append(next.run)
      store.remove(next.key)
    }
    store.put(key, run)
  }

  private mutating func removeRun(_ key: [UInt8], _ order: ElementOrder) {
    // The first run of a sorted order keeps its place, which is below all elements.
    guard order.kind != .listed, key == prefix(order), let next = next(after: key, order) else {
      return store.remove(key)
    }
    store.remove(next.key)
    store.put(key, next.run)
  }

  package func next(after key: [UInt8], _ order: ElementOrder) -> (key: [UInt8], run: Run)? {
    var found: (key: [UInt8], run: Run)?
    store.map.forEach(after: key) { element in
      if element.key.starts(with: prefix(order)) { found = run(element, order) }
      return false
    }
    return found
  }
}
