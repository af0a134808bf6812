import KVRESP

/// Finds names of commands among the bytes of a request, whatever the case of their letters. A hash
/// table, because each request needs it, and a dictionary would need a `String` first.
package struct NameTable: Sendable {
  /// The first eight bytes of a name in lower case, its length, and its position plus 1; 0: none.
  private struct Bucket: Sendable {
    var word: UInt64 = 0
    var length: Int32 = 0
    var place: Int32 = 0
  }

  private let names: [[UInt8]]
  private var buckets: [Bucket]
  private let shift: UInt64

  /// - Parameter names: in lower case. Of equal names, the first is found.
  package init(_ names: [[UInt8]]) {
    self.names = names
    var bits: UInt64 = 10
    while 1 << bits < 4 * names.count { bits += 1 }
    shift = 64 - bits
    buckets = [Bucket](repeating: Bucket(), count: 1 << Int(bits))
    for (place, name) in names.enumerated()
    where self.place(of: name, in: 0..<name.count) == nil {
      let word = name.withUnsafeBytes { Self.word($0, 0..<name.count) }
      var bucket = hash(word, name.count)
      while buckets[bucket].place != 0 { bucket = (bucket + 1) & (buckets.count - 1) }
      buckets[bucket] = Bucket(
        word: word, length: Int32(clamping: name.count), place: Int32(place + 1))
    }
  }

  /// The position of the name that is this part of `bytes`; `nil`: it is unknown.
  package func place(of bytes: [UInt8], in range: Range<Int>) -> Int? {
    bytes.withUnsafeBytes { place(in: $0, range) }
  }

  @inline(__always)
  func place(in bytes: UnsafeRawBufferPointer, _ range: Range<Int>) -> Int? {
    let word = Self.word(bytes, range)
    return buckets.withUnsafeBufferPointer { buckets in
      var bucket = hash(word, range.count)
      while case let found = buckets[bucket], found.place != 0 {
        if found.word == word, Int(found.length) == range.count,
          range.count <= 8 || hasSameEnd(bytes[range], as: Int(found.place) - 1)
        {
          return Int(found.place) - 1
        }
        bucket = (bucket + 1) & (buckets.count - 1)
      }
      return nil
    }
  }

  @inline(__always)
  private func hash(_ word: UInt64, _ length: Int) -> Int {
    Int(((word ^ UInt64(truncatingIfNeeded: length)) &* 0x9E37_79B9_7F4A_7C15) >> shift)
  }

  /// Compares what follows the first eight bytes of names with the same length.
  private func hasSameEnd(_ name: Slice<UnsafeRawBufferPointer>, as place: Int) -> Bool {
    zip(name.dropFirst(8), names[place].dropFirst(8)).allSatisfy { asciiLowercased($0) == $1 }
  }

  /// The first eight bytes in lower case, followed by zeros.
  @inline(__always)
  private static func word(_ bytes: UnsafeRawBufferPointer, _ range: Range<Int>) -> UInt64 {
    var word: UInt64 = 0
    if range.lowerBound + 8 <= bytes.count {
      // What follows a short name is shifted out.
      word = bytes.loadUnaligned(fromByteOffset: range.lowerBound, as: UInt64.self)
      let surplus = UInt64(truncatingIfNeeded: 64 - 8 * range.count)
      if range.count < 8 { word = range.isEmpty ? 0 : (word &<< surplus) &>> surplus }
    } else {
      for (index, byte) in bytes[range].prefix(8).enumerated() {
        word |= UInt64(byte) << UInt64(8 * index)
      }
    }
    // For each byte its highest bit says whether it is a letter from A to Z.
    let low = word & 0x7F7F_7F7F_7F7F_7F7F
    let fromA = low &+ 0x3F3F_3F3F_3F3F_3F3F
    let aboveZ = low &+ 0x2525_2525_2525_2525
    let capitals = (fromA ^ aboveZ) & ~word & 0x8080_8080_8080_8080
    return word | capitals >> 2
  }
}
