/// An order in which a collection keeps its elements. A sorted set has two of them. The numbers are
/// part of keys in snapshots, and never change.
package struct ElementOrder: Equatable, Sendable {
  enum Kind: Sendable {
    /// By a hash of the names, and within a run in the order in which they came.
    case hashed
    /// By the names.
    case sorted
    /// As they were inserted.
    case listed
  }

  package let number: UInt8
  let kind: Kind
  let hasValues: Bool

  /// Fields of a hash with their values, or members of a sorted set with their scores.
  package static let fields = ElementOrder(number: 0, kind: .hashed, hasValues: true)
  package static let members = ElementOrder(number: 1, kind: .hashed, hasValues: false)
  /// Members of a sorted set; the name begins with the score.
  package static let scores = ElementOrder(number: 2, kind: .sorted, hasValues: false)
  package static let list = ElementOrder(number: 3, kind: .listed, hasValues: false)
  // Those of a stream. The names are IDs, names of groups, and both together.
  package static let entries = ElementOrder(number: 4, kind: .sorted, hasValues: true)
  package static let groups = ElementOrder(number: 5, kind: .sorted, hasValues: true)
  package static let consumers = ElementOrder(number: 6, kind: .sorted, hasValues: true)
  package static let pending = ElementOrder(number: 7, kind: .sorted, hasValues: true)
  // Those of a hash with deadlines: fields with their deadlines, and names that begin with these.
  package static let deadlines: ElementOrder = ElementOrder(
    number: 8, kind: .sorted, hasValues: true)
  static let expiring: ElementOrder = ElementOrder(number: 9, kind: .sorted, hasValues: false)
  /// The IDs of a stream's pending entries by group and consumer; it is derived from ``pending``.
  static let assigned = ElementOrder(number: 10, kind: .sorted, hasValues: true)

  package static let ofStream = [entries, groups, consumers, pending]

  /// The bytes after which an element is sorted among the runs.
  func sortKey(_ name: UnsafeRawBufferPointer) -> [UInt8] {
    kind == .hashed ? Self.hashBytes(name) + name : Array(name)
  }

  private static func hashBytes(_ name: UnsafeRawBufferPointer) -> [UInt8] {
    withUnsafeBytes(of: hash(name).bigEndian) { Array($0) }
  }

  /// A hash that decides where elements are stored, so it never changes.
  package static func hash(_ name: UnsafeRawBufferPointer) -> UInt64 {
    hash(name, seed: 0x9E37_79B9_7F4A_7C15)
  }

  @inline(__always)
  static func hash(_ name: UnsafeRawBufferPointer, seed: UInt64) -> UInt64 {
    var hash = mixed(UInt64(name.count) &+ seed)
    var place = 0
    while place < name.count {
      hash = mixed(hash ^ keyWord(name, at: place))
      place += 8
    }
    return hash
  }

  static func mixed(_ value: UInt64) -> UInt64 {
    var value = value
    value = (value ^ value >> 32) &* 0xD6E8_FEB8_6659_FD93
    value = (value ^ value >> 32) &* 0xD6E8_FEB8_6659_FD93
    return value ^ value >> 32
  }
}

/// Places of runs in a list: bytes with room between any two of them.
enum ListPlace {
  private static let step: UInt64 = 1 << 32

  static let first = bytes(1 << 63)

  private static func bytes(_ number: UInt64) -> [UInt8] {
    withUnsafeBytes(of: number.bigEndian) { Array($0) }
  }

  private static func number(_ place: [UInt8]) -> UInt64 {
    place.withUnsafeBytes { keyWord($0, at: 0) }
  }

  /// The places of so many runs, with equal room on both sides.
  static func place(_ index: Int, of count: Int) -> [UInt8] {
    bytes(1 << 63 &+ UInt64(truncatingIfNeeded: index - count / 2) &* step)
  }

  /// Whether there may soon be no place before or after this one. A queue gets there that is never
  /// empty while a terabyte passes through it.
  static func isAtEdge(_ place: ArraySlice<UInt8>) -> Bool {
    place.withUnsafeBytes { isAtEdge($0, after: 0) }
  }

  /// The same for a place that is in memory after so many bytes.
  static func isAtEdge(_ key: UnsafeRawBufferPointer, after skipped: Int) -> Bool {
    let number = keyWord(key, at: skipped)
    return number < 4 * step || number > .max - 4 * step
  }

  static func before(_ place: [UInt8]) -> [UInt8] { bytes(number(place) &- step) }
  static func after(_ place: [UInt8]) -> [UInt8] { bytes(number(place) &+ step) }

  /// A place above `low` and below `high`.
  static func between(_ low: [UInt8], _ high: [UInt8]) -> [UInt8] {
    var place: [UInt8] = []
    // Once the new place is below `high`, only `low` limits it.
    var isBelow = false
    while true {
      let index = place.count
      let least = index < low.count ? Int(low[index]) : 0
      let most = isBelow || index >= high.count ? 256 : Int(high[index])
      if most - least > 1 { return place + [UInt8((least + most) / 2)] }
      place.append(UInt8(least))
      if most > least { isBelow = true }
    }
  }
}
