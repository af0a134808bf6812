import Basics
import ShardMap

/// Where a run is divided that has become too long.
extension CollectionValue {
  /// The number of the first element of the second part. Where elements are added one after the
  /// other at an end, full runs are left behind.
  /// - Returns: `nil` if no part would have a short enough place.
  func cut(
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
  func isShort(_ placeBytes: Int) -> Bool {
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

  static func dividedByHash(
    _ run: Run, _ elements: [Run.Element], _ order: ElementOrder
  ) -> (parts: (low: Run, high: Run), place: [UInt8]) {
    let keys = elements.map { element in
      run.bytes.withUnsafeBytes {
        order.sortKey(UnsafeRawBufferPointer(rebasing: $0[element.name]))
      }
    }
    let sorted = keys.sorted { $0.lexicographicallyPrecedes($1) }
    let middle = sorted.count / 2
    let place = bound(sorted[middle - 1], sorted[middle])
    var parts = (low: Run(hasValues: run.hasValues), high: Run(hasValues: run.hasValues))
    for (element, key) in zip(elements, keys) {
      let bytes = Array(run.bytes[element.start..<element.end])
      if key.lexicographicallyPrecedes(place) {
        parts.low.replace(at: parts.low.bytes.count, removing: 0, with: bytes, count: 1)
      } else {
        parts.high.replace(at: parts.high.bytes.count, removing: 0, with: bytes, count: 1)
      }
    }
    return (parts, place)
  }

  /// The shortest bytes above `low` and not above `high`.
  static func bound(_ low: [UInt8], _ high: [UInt8]) -> [UInt8] {
    let shared = low.withUnsafeBytes { low in high.withUnsafeBytes { commonPrefix(low, $0) } }
    return Array(high.prefix(shared + 1))
  }
}
