// Compares keys eight bytes at a time. Keys are ordered as sequences of unsigned bytes, where a
// prefix comes first.

/// The eight bytes of `key` from `offset` on as a big-endian number, with zeros after the end of
/// the key. Different numbers have the same order as their keys.
@inline(__always)
package func keyWord(_ key: UnsafeRawBufferPointer, at offset: Int) -> UInt64 {
  let rest = key.count - offset
  guard rest > 0, let base = key.baseAddress else { return 0 }
  if rest >= 8 { return UInt64(bigEndian: (base + offset).loadUnaligned(as: UInt64.self)) }
  let missing = UInt64(truncatingIfNeeded: 64 - 8 * rest)
  if key.count >= 8 {
    // The bytes before `offset` are shifted out.
    return UInt64(bigEndian: (base + key.count - 8).loadUnaligned(as: UInt64.self)) &<< missing
  }
  let start = base + offset
  if rest >= 4 {
    // Both halves may have bytes in common.
    let high = UInt64(UInt32(bigEndian: start.loadUnaligned(as: UInt32.self)))
    let low = UInt64(UInt32(bigEndian: (start + rest - 4).loadUnaligned(as: UInt32.self)))
    return high &<< 32 | low &<< missing
  }
  var word: UInt64 = 0
  for index in 0..<rest {
    word = word &<< 8 | UInt64(start.load(fromByteOffset: index, as: UInt8.self))
  }
  return word &<< missing
}

/// Whether so many bytes are equal.
@inline(__always)
func hasSameBytes(_ one: UnsafeRawPointer, _ other: UnsafeRawPointer, _ count: Int) -> Bool {
  guard count >= 8 else {
    if count >= 4 {
      // Both parts may have bytes in common.
      return one.loadUnaligned(as: UInt32.self) == other.loadUnaligned(as: UInt32.self)
        && one.loadUnaligned(fromByteOffset: count - 4, as: UInt32.self)
          == other.loadUnaligned(fromByteOffset: count - 4, as: UInt32.self)
    }
    for index in 0..<count
    where one.load(fromByteOffset: index, as: UInt8.self)
      != other.load(fromByteOffset: index, as: UInt8.self)
    { return false }
    return true
  }
  // Names that are stored together often differ only at their ends.
  var offset = count - 8
  while offset > 0 {
    guard
      one.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        == other.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
    else { return false }
    offset -= 8
  }
  return one.loadUnaligned(as: UInt64.self) == other.loadUnaligned(as: UInt64.self)
}

/// Negative, 0 or positive if `left` is before, equal to or after `right`. Both are known to be
/// equal before `offset`.
@inline(__always)
package func compareKeys(
  _ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer, from offset: Int
) -> Int {
  let shared = min(left.count, right.count)
  var position = offset
  while position < shared {
    let leftWord = keyWord(left, at: position)
    let rightWord = keyWord(right, at: position)
    if leftWord != rightWord { return leftWord < rightWord ? -1 : 1 }
    position += 8
  }
  return left.count - right.count
}

/// The length of the common prefix.
func commonPrefix(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Int {
  let shared = min(left.count, right.count)
  var position = 0
  while position < shared {
    let difference = keyWord(left, at: position) ^ keyWord(right, at: position)
    if difference != 0 { return min(shared, position + difference.leadingZeroBitCount / 8) }
    position += 8
  }
  return shared
}
