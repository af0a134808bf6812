import KVBasics
import KVShardMap

/// The division of a run that has become too long.
extension CollectionValue {
  /// The elements of one of the two parts, and where they are stored.
  private typealias Half = (elements: [Run.Element], key: [UInt8])

  /// Stores a run in two parts, which may be divided again. It is freed first, or each division
  /// would keep another copy of a long element.
  mutating func divide(
    _ run: consuming Run, at key: [UInt8], _ order: ElementOrder, _ growth: Growth
  ) {
    guard let halves = halves(of: run, at: key, order, growth) else { return store.put(key, run) }
    let low: Run = run.part(halves.low.elements)
    let high: Run = run.part(halves.high.elements)
    _ = consume run
    // In this order neither part is joined with the other again.
    put(consume high, at: halves.high.key, order, growth: .inside)
    put(consume low, at: halves.low.key, order, growth: .inside)
  }

  /// - Returns: `nil` if the run stays whole.
  private func halves(
    of run: Run, at key: [UInt8], _ order: ElementOrder, _ growth: Growth
  ) -> (low: Half, high: Half)? {
    let prefix: [UInt8] = prefix(order)
    let elements: [Run.Element] = run.elements
    // Damaged runs can have fewer elements than they say, or the same one twice.
    guard elements.count > 1 else { return nil }
    if order.kind == .hashed {
      let (low, high, place) = Self.dividedByHash(run, elements, order)
      guard !low.isEmpty, isShort(place.count) else { return nil }
      return (Half(low, key), Half(high, prefix + place))
    }
    guard let cut = cut(run, elements, order, growth) else { return nil }
    let (low, high) = (Array(elements[..<cut]), Array(elements[cut...]))
    guard order.kind == .listed else {
      let place = Self.bound(Array(run.name(elements[cut - 1])), Array(run.name(elements[cut])))
      return (Half(low, key), Half(high, prefix + place))
    }
    let here = Array(key.dropFirst(RunStore.prefixBytes))
    if growth == .start { return (Half(low, prefix + ListPlace.before(here)), Half(high, key)) }
    let next = next(after: key, order).map { Array($0.key.dropFirst(RunStore.prefixBytes)) }
    let place = next.map { ListPlace.between(here, $0) } ?? ListPlace.after(here)
    return (Half(low, key), Half(high, prefix + place))
  }

  /// The number of the first element of the second part. Where elements are added one after the
  /// other at an end, full runs are left behind.
  /// - Returns: `nil` if no part would have a short enough place.
  private func cut(
    _ run: Run, _ elements: [Run.Element], _ order: ElementOrder, _ growth: Growth
  ) -> Int? {
    let best = Self.cut(elements, growth)
    if order.kind == .listed || isShort(run.bytes.count) { return best }
    return ([best] + (1..<elements.count)).first { cut in
      let (low, high) = (run.name(elements[cut - 1]), run.name(elements[cut]))
      return isShort(
        low.withUnsafeBytes { low in high.withUnsafeBytes { commonPrefix(low, $0) } } + 1)
    }
  }

  /// Whether the place of a run can have so many bytes. It contains what the elements on both sides
  /// begin with, and pieces of a shard cannot divide it. So elements that differ only later stay in
  /// one run.
  private func isShort(_ placeBytes: Int) -> Bool {
    !rules.correctsCommands || placeBytes <= Limits.keyBytesMax
  }

  private static func cut(_ elements: [Run.Element], _ growth: Growth) -> Int {
    switch growth {
    case .end: return elements.count - 1
    case .start: return 1
    case .inside:
      let middle = (elements[0].start + elements[elements.count - 1].end) / 2
      let cut = elements.firstIndex { $0.end > middle } ?? 1
      return max(1, min(elements.count - 1, cut))
    }
  }

  private static func dividedByHash(
    _ run: Run, _ elements: [Run.Element], _ order: ElementOrder
  ) -> (low: [Run.Element], high: [Run.Element], place: [UInt8]) {
    let keys = elements.map { run.name($0).withUnsafeBytes(order.sortKey) }
    let sorted = keys.sorted { $0.lexicographicallyPrecedes($1) }
    let middle = sorted.count / 2
    let place = bound(sorted[middle - 1], sorted[middle])
    var (low, high): ([Run.Element], [Run.Element]) = ([], [])
    for (element, key) in zip(elements, keys) {
      if key.lexicographicallyPrecedes(place) { low.append(element) } else { high.append(element) }
    }
    return (low, high, place)
  }

  /// The shortest bytes above `low` and not above `high`.
  static func bound(_ low: [UInt8], _ high: [UInt8]) -> [UInt8] {
    let shared = low.withUnsafeBytes { low in high.withUnsafeBytes { commonPrefix(low, $0) } }
    return Array(high.prefix(shared + 1))
  }
}
