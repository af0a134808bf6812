/// Deadlines of the fields of a hash, in milliseconds since 1970. A field exists up to the
/// millisecond of its deadline. A hash gets runs of its own with its first deadline.
extension CollectionValue {
  @inline(__always)
  package var hasDeadlines: Bool { firstDeadline != .max }

  /// 0: the field has none.
  package func deadline(of field: some Sequence<UInt8>) -> UInt64 {
    hasDeadlines ? value(of: Array(field), .deadlines).map { StreamState.number($0) } ?? 0 : 0
  }

  /// Whether the field is still stored although its deadline is before ``now``.
  @inline(__always)
  package func hasExpired(_ field: some Sequence<UInt8>) -> Bool {
    firstDeadline < now && 1..<now ~= deadline(of: field)
  }

  /// The number of fields that have expired and are still stored.
  package var expiredCount: Int {
    guard firstDeadline < now else { return 0 }
    return min(count, number(of: lowerBound(Self.bytes(now), .expiring), .expiring))
  }

  /// A copy without the fields that have expired, for commands that read fields by their numbers.
  package var unexpired: CollectionValue {
    guard firstDeadline < now else { return self }
    if expiredCount == count { return CollectionValue(kind, RunStore(), rules: rules) }
    var copy: CollectionValue = self
    _ = copy.removeExpired(max: .max)
    return copy
  }

  /// - Parameter deadline: 0: none. Otherwise the field must be stored.
  package mutating func setDeadline(of field: some Sequence<UInt8>, to deadline: UInt64) {
    let name: [UInt8] = Array(field)
    let old: UInt64 = self.deadline(of: name)
    guard old != deadline else { return }
    enlarge()
    if old != 0 { remove(Self.bytes(old) + name, .expiring) }
    if deadline == 0 {
      remove(name, .deadlines)
    } else {
      set(name, to: Self.bytes(deadline), .deadlines)
      let place: [UInt8] = Self.bytes(deadline) + name
      replace(
        lowerBound(place, .expiring), .expiring, removing: 0, with: Run.element(place), count: 1)
    }
    if old == firstDeadline {
      findFirstDeadline()
    } else if deadline != 0 {
      firstDeadline = min(firstDeadline, deadline)
    }
  }

  /// Removes up to `max` fields that have expired, the earliest first, and returns their number.
  mutating func removeExpired(max: Int) -> Int {
    var names: [[UInt8]] = []
    forEach(0..<min(max, expiredCount), .expiring) { place, _ in
      names.append(Array(place.dropFirst(8)))
      return true
    }
    remove(0..<names.count, .expiring)
    for name in names {
      remove(name, .deadlines)
      let (spot, element) = name.withUnsafeBytes { find($0, .fields) }
      if element != nil { replace(consume spot, .fields, removing: 1) }
    }
    findFirstDeadline()
    return names.count
  }

  private mutating func findFirstDeadline() {
    var first: UInt64 = .max
    forEach(0..<1, .expiring) { place, _ in
      first = StreamState.number(place)
      return false
    }
    firstDeadline = first
  }

  private static func bytes(_ deadline: UInt64) -> [UInt8] {
    withUnsafeBytes(of: deadline.bigEndian) { Array($0) }
  }
}
