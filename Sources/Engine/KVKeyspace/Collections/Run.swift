import KVBasics

/// Consecutive elements of a collection as bytes: a byte with flags, the number of elements, and
/// for each its name and, if the order has values, its value, both after their length.
///
/// A small collection is one run in its key's value. A large one has many runs of their own.
package struct Run: Sendable {
  /// A run is divided when it becomes longer, unless it has only one element.
  static let bytesMax = 1_024
  /// A shorter run is joined with the next one, if both together have at most ``joinedMax`` bytes.
  static let bytesMin = 256
  static let joinedMax = 768
  /// The number has two bytes.
  static let countMax = 60_000
  /// Flags and number.
  package static let headBytes = 3

  package private(set) var bytes: RunBytes
  let hasValues: Bool

  /// The positions of an element's parts.
  package struct Element {
    let start: Int
    package let name: Range<Int>
    package let value: Range<Int>
    var end: Int { value.upperBound }
  }

  package init(hasValues: Bool) {
    bytes = RunBytes([0, 0, 0])
    self.hasValues = hasValues
  }

  /// A copy of a run in memory, with room for some more bytes.
  init(copying run: UnsafeRawBufferPointer, hasValues: Bool) {
    var bytes: [UInt8] = []
    bytes.append(addingCapacity: run.count + Self.spareBytes) { $0.append(copying: run) }
    self.init(bytes, hasValues: hasValues)
  }

  /// A run of a ``RunStore``. One with a long element is not copied before it is changed.
  init(stored run: ByteMap.Element, hasValues: Bool) {
    guard run.value.count > Self.bytesMax else {
      self.init(copying: run.value, hasValues: hasValues)
      return
    }
    self.init(RunBytes(retaining: run), hasValues: hasValues)
  }

  private static let spareBytes = 64

  package init(_ bytes: [UInt8], hasValues: Bool) {
    self.init(RunBytes(bytes.count < Self.headBytes ? [0, 0, 0] : bytes), hasValues: hasValues)
  }

  private init(_ bytes: RunBytes, hasValues: Bool) {
    self.bytes = bytes
    self.hasValues = hasValues
  }

  /// The number of elements of a run in memory.
  @inline(__always)
  package static func count(_ run: UnsafeRawBufferPointer) -> Int {
    run.count >= headBytes ? Int(run[1]) | Int(run[2]) << 8 : 0
  }

  /// The number of texts in bytes that have each after its length, like the fields of an entry.
  package static func count(ofTexts texts: RunBytes) -> Int {
    texts.withUnsafeBytes { bytes in
      var (count, place) = (0, 0)
      while place < bytes.count { (count, place) = (count + 1, part(bytes, at: place).upperBound) }
      return count
    }
  }

  @inline(__always)
  package var count: Int { bytes.withUnsafeBytes { Self.count($0) } }
  package var flags: UInt8 {
    get { bytes[0] }
    set { bytes.withUnsafeMutableBytes { $0[0] = newValue } }
  }

  /// The element that begins at this position; `nil`: the run ends there.
  package func element(at start: Int) -> Element? {
    guard start < bytes.count else { return nil }
    return bytes.withUnsafeBytes { bytes in
      let name = Self.part(bytes, at: start)
      let value =
        hasValues ? Self.part(bytes, at: name.upperBound) : name.upperBound..<name.upperBound
      return Element(start: start, name: name, value: value)
    }
  }

  /// A length, and where the bytes that have it begin.
  @inline(__always)
  private static func length(
    _ bytes: UnsafeRawBufferPointer, at start: Int
  ) -> (length: Int, place: Int) {
    var (length, shift, place) = (0, 0, start)
    while place < bytes.count {
      let byte = bytes[place]
      place += 1
      length |= Int(byte & 0x7F) << shift
      if byte < 0x80 { break }
      shift += 7
    }
    return (length, place)
  }

  @inline(__always)
  private static func part(_ bytes: UnsafeRawBufferPointer, at start: Int) -> Range<Int> {
    if start < bytes.count, case let length = Int(bytes[start]), length < 0x80,
      length < bytes.count - start
    {
      return start + 1..<start + 1 + length
    }
    return longPart(bytes, at: start)
  }

  private static func longPart(_ bytes: UnsafeRawBufferPointer, at start: Int) -> Range<Int> {
    let (length, place) = length(bytes, at: start)
    // Also a damaged length stays within the run.
    return place..<place + min(max(0, length), bytes.count - place)
  }

  /// Whether the bytes are a run with as many elements as it says.
  /// - Parameter isWanted: is asked for each element, and can refuse the run.
  static func isWhole(
    _ run: UnsafeRawBufferPointer, hasValues: Bool,
    _ isWanted: (_ name: UnsafeRawBufferPointer) -> Bool
  ) -> Bool {
    guard run.count >= headBytes else { return false }
    var (place, found) = (headBytes, 0)
    while place < run.count {
      var name = place..<place
      for part in 0..<(hasValues ? 2 : 1) {
        let (length, start) = length(run, at: place)
        guard 0...run.count - start ~= length else { return false }
        place = start + length
        if part == 0 { name = start..<place }
      }
      guard isWanted(UnsafeRawBufferPointer(rebasing: run[name])) else { return false }
      found += 1
    }
    return found == count(run)
  }

  /// All elements in order.
  package var elements: [Element] {
    var found: [Element] = []
    found.reserveCapacity(min(count, bytes.count))
    var place = Self.headBytes
    while let element = element(at: place) {
      found.append(element)
      place = element.end
    }
    return found
  }

  package func name(_ element: Element) -> RunBytes { bytes[element.name] }
  package func value(_ element: Element) -> RunBytes { bytes[element.value] }

  /// The first element with this name, or whose name ends with it after so many other bytes.
  func element(named name: UnsafeRawBufferPointer, after skipped: Int = 0) -> Element? {
    bytes.withUnsafeBytes { run in
      Self.element(named: name, after: skipped, in: run, hasValues: hasValues)
    }
  }

  /// The same in a run in memory.
  @inline(__always)
  static func element(
    named name: UnsafeRawBufferPointer, after skipped: Int = 0, in run: UnsafeRawBufferPointer,
    hasValues: Bool
  ) -> Element? {
    guard let base = run.baseAddress else { return nil }
    let wanted = name.count + skipped
    var place = headBytes
    while place < run.count {
      let found = part(run, at: place)
      let value =
        hasValues ? part(run, at: found.upperBound) : found.upperBound..<found.upperBound
      if found.count == wanted,
        name.baseAddress.map({ hasSameBytes(base + found.lowerBound + skipped, $0, name.count) })
          ?? true
      {
        return Element(start: place, name: found, value: value)
      }
      place = value.upperBound
    }
    return nil
  }

  /// The element that begins at this position of a list's run in memory.
  @inline(__always)
  static func listElement(at start: Int, of run: UnsafeRawBufferPointer) -> Element {
    let name = part(run, at: start)
    return Element(start: start, name: name, value: name.upperBound..<name.upperBound)
  }

  /// The first or the last element of a run in memory that has some.
  package static func element(
    at end: CollectionValue.End, of run: UnsafeRawBufferPointer, hasValues: Bool
  ) -> Element {
    var place = headBytes
    // Lengths stand only before their elements. Short ones take a few instructions to skip.
    while end == .right, !hasValues, place < run.count, run[place] < 0x80,
      case let next = place &+ 1 &+ Int(run[place]), next < run.count
    {
      place = next
    }
    while true {
      let name = part(run, at: place)
      let value = hasValues ? part(run, at: name.upperBound) : name.upperBound..<name.upperBound
      if end == .left || value.upperBound >= run.count || value.upperBound <= place {
        return Element(start: place, name: name, value: value)
      }
      place = value.upperBound
    }
  }

  /// The position and number of the first element whose name is not below `name`, in a run that is
  /// in the order of its names.
  func lowerBound(_ name: UnsafeRawBufferPointer) -> (place: Int, index: Int) {
    bytes.withUnsafeBytes { Self.lowerBound(name, in: $0, hasValues: hasValues) }
  }

  /// The same in a run in memory.
  static func lowerBound(
    _ name: UnsafeRawBufferPointer, in run: UnsafeRawBufferPointer, hasValues: Bool
  ) -> (place: Int, index: Int) {
    var (place, index) = (headBytes, 0)
    while place < run.count {
      let found = part(run, at: place)
      if compareKeys(UnsafeRawBufferPointer(rebasing: run[found]), name, from: 0) >= 0 { break }
      place = hasValues ? part(run, at: found.upperBound).upperBound : found.upperBound
      index += 1
    }
    return (place, index)
  }

  /// The position of an element by its number, which may be that after the last one.
  func place(ofElement number: Int) -> Int {
    number >= count ? bytes.count : end(ofElements: number, from: Self.headBytes)
  }

  /// Where so many elements end that begin at `start`.
  private func end(ofElements number: Int, from start: Int) -> Int {
    bytes.withUnsafeBytes { bytes in
      var place = start
      for _ in 0..<number where place < bytes.count {
        place = Self.part(bytes, at: place).upperBound
        if hasValues { place = Self.part(bytes, at: place).upperBound }
      }
      return place
    }
  }

  /// Replaces `removed` elements from a position on by others, which are given as bytes.
  package mutating func replace(
    at place: Int, removing removed: Int, with added: [UInt8], count: Int
  ) {
    let end = removed == 0 ? place : end(ofElements: removed, from: place)
    added.withUnsafeBytes { bytes.replace(place..<end, with: $0) }
    setCount(self.count - removed + count)
  }

  private mutating func setCount(_ count: Int) {
    bytes.withUnsafeMutableBytes {
      $0[1] = UInt8(truncatingIfNeeded: count)
      $0[2] = UInt8(truncatingIfNeeded: count >> 8)
    }
  }

  /// These elements as another run.
  func part(_ elements: [Element]) -> Run {
    var part: [UInt8] = []
    part.reserveCapacity(elements.reduce(Self.headBytes) { $0 + $1.end - $1.start })
    let count: Int = elements.count
    part += [0, UInt8(truncatingIfNeeded: count), UInt8(truncatingIfNeeded: count >> 8)]
    for element in elements { part += bytes[element.start..<element.end] }
    return Run(part, hasValues: hasValues)
  }

  mutating func append(_ other: Run) {
    let end: Int = bytes.count
    other.bytes.dropFirst(Self.headBytes).withUnsafeBytes { bytes.replace(end..<end, with: $0) }
    setCount(count + other.count)
  }

  /// The bytes of one element.
  package static func element(
    _ name: some Collection<UInt8>, value: (some Collection<UInt8>)? = [UInt8]?.none
  ) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(name.count + (value?.count ?? 0) + 4)
    append(name, to: &bytes)
    if let value { append(value, to: &bytes) }
    return bytes
  }

  static func append(_ part: some Collection<UInt8>, to bytes: inout [UInt8]) {
    var length = part.count
    while length >= 0x80 {
      bytes.append(UInt8(truncatingIfNeeded: length) | 0x80)
      length >>= 7
    }
    bytes.append(UInt8(length))
    bytes.append(contentsOf: part)
  }
}
