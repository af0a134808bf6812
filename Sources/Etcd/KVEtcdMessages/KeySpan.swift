/// A range of keys in the order of their bytes.
package struct KeySpan: Hashable, Sendable {
  package let start: [UInt8]
  /// The first key after it; `nil`: it has no end.
  package let end: [UInt8]?

  /// The range that the fields `key` and `range_end` of a request name: without an end only the
  /// key, and with a zero byte as its end all keys from there on.
  package init(_ key: [UInt8], _ rangeEnd: [UInt8]) {
    start = key
    end = rangeEnd.isEmpty ? key + [0] : rangeEnd == [0] ? nil : rangeEnd
  }

  /// The fields `key` and `range_end` for all keys that begin with these bytes.
  package static func fields(ofPrefix prefix: [UInt8]) -> (key: [UInt8], rangeEnd: [UInt8]) {
    guard let last = prefix.lastIndex(where: { $0 < 0xFF }) else {
      return (prefix.isEmpty ? [0] : prefix, [0])
    }
    return (prefix, prefix[..<last] + [prefix[last] + 1])
  }

  package var isEmpty: Bool { end.map { !start.lexicographicallyPrecedes($0) } ?? false }

  /// Whether it can only have the key ``start``.
  package var isSingle: Bool {
    end.map { $0.count == start.count + 1 && $0.last == 0 && $0.starts(with: start) } ?? false
  }

  /// Whether it has exactly the keys that begin with ``start``.
  package var isPrefix: Bool { end == Self.fields(ofPrefix: start).rangeEnd }

  @inline(__always)
  package func contains(_ key: some Sequence<UInt8>) -> Bool {
    !key.lexicographicallyPrecedes(start) && end.map { key.lexicographicallyPrecedes($0) } ?? true
  }
}
