/// The bytes of a ``Run``, or a slice of them, whose indices are positions in the run. They are in
/// an array, or still in the map: an element can have many MiB, for which a read has no memory.
package struct RunBytes: RandomAccessCollection, Sendable {
  /// Empty if the bytes are ``stored``.
  private var array: [UInt8]
  private var stored: RetainedValue?
  package private(set) var startIndex: Int = 0
  package private(set) var endIndex: Int

  package init(_ array: [UInt8]) { (self.array, endIndex) = (array, array.count) }

  /// The value of an entry, without a copy.
  init(retaining element: ByteMap.Element) {
    (array, stored, endIndex) = ([], RetainedValue(element), element.value.count)
  }

  @inline(__always)
  package subscript(place: Int) -> UInt8 {
    if let stored { stored.withUnsafeBytes { $0[place] } } else { array[place] }
  }

  @inline(__always)
  package subscript(range: Range<Int>) -> RunBytes {
    precondition(range.lowerBound >= startIndex && range.upperBound <= endIndex)
    var slice: RunBytes = self
    (slice.startIndex, slice.endIndex) = (range.lowerBound, range.upperBound)
    return slice
  }

  /// Reads the bytes, which are valid only during the call, and are numbered from 0.
  @inline(__always)
  package func withUnsafeBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
    func part(_ all: UnsafeRawBufferPointer) -> Result {
      body(UnsafeRawBufferPointer(rebasing: all[startIndex..<endIndex]))
    }
    return if let stored { stored.withUnsafeBytes(part) } else { array.withUnsafeBytes(part) }
  }

  /// How arrays take the bytes of a sequence. The default copies them one by one.
  package func _copyContents(
    initializing target: UnsafeMutableBufferPointer<UInt8>
  ) -> (IndexingIterator<RunBytes>, Int) {
    let copied: RunBytes = prefix(target.count)
    copied.withUnsafeBytes { UnsafeMutableRawBufferPointer(target).copyMemory(from: $0) }
    return (self[copied.endIndex..<endIndex].makeIterator(), copied.count)
  }

  /// The bytes as an array. It is a copy, unless they are all of an array.
  package var asArray: [UInt8] { isWholeArray ? array : Array(self) }

  private var isWholeArray: Bool { stored == nil && endIndex &- startIndex == array.count }

  /// Replaces a range, counted from 0. Of stored bytes, only those that remain are copied.
  mutating func replace(_ range: Range<Int>, with added: UnsafeRawBufferPointer) {
    let (old, growth): (Int, Int) = (count, added.count - range.count)
    guard isWholeArray else {
      self = RunBytes(withUnsafeBytes { Self.joined($0, replacing: range, with: added) })
      return
    }
    if growth > 0 {
      array.append(addingCapacity: growth) { $0.append(repeating: 0, count: growth) }
    }
    array.withUnsafeMutableBytes { bytes in
      if growth != 0 {
        UnsafeMutableRawBufferPointer(rebasing: bytes[(range.upperBound + growth)...]).copyMemory(
          from: UnsafeRawBufferPointer(rebasing: bytes[range.upperBound..<old]))
      }
      UnsafeMutableRawBufferPointer(rebasing: bytes[range.lowerBound...]).copyMemory(from: added)
    }
    if growth < 0 { array.removeLast(-growth) }
    endIndex = array.count
  }

  /// Changes the bytes in place, which are numbered from 0. Stored ones are copied first.
  @inline(__always)
  mutating func withUnsafeMutableBytes(_ body: (UnsafeMutableRawBufferPointer) -> Void) {
    if !isWholeArray { self = RunBytes(asArray) }
    array.withUnsafeMutableBytes(body)
  }

  @inline(never)
  private static func joined(
    _ bytes: UnsafeRawBufferPointer, replacing range: Range<Int>, with added: UnsafeRawBufferPointer
  ) -> [UInt8] {
    var joined: [UInt8] = []
    joined.reserveCapacity(bytes.count - range.count + added.count)
    joined += UnsafeRawBufferPointer(rebasing: bytes[..<range.lowerBound])
    joined += added
    joined += UnsafeRawBufferPointer(rebasing: bytes[range.upperBound...])
    return joined
  }
}
