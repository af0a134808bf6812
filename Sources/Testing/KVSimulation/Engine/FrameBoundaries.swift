/// Splits a stream of bytes into frames by the lengths in their headers.
struct FrameBoundaries {
  /// The complete frames.
  var whole: [UInt8]
  /// The end of each frame, as an offset in `whole`.
  var ends: [Int] = []
  /// The bytes after the last complete frame.
  var rest: [UInt8] = []
  var count: Int { ends.count }

  init(continuing partial: [UInt8], _ bytes: [UInt8]) {
    whole = partial.isEmpty ? bytes : partial + bytes
    var offset = 0
    while whole.count - offset >= 16 {
      let end = offset + 16 + word(offset + 4) + word(offset + 8)
      guard end <= whole.count else { break }
      ends.append(end)
      offset = end
    }
    if offset < whole.count {
      rest = Array(whole[offset...])
      whole.removeLast(rest.count)
    }
  }

  private func word(_ offset: Int) -> Int {
    (0..<4).reduce(0) { $0 | Int(whole[offset + $1]) << (8 * $1) }
  }
}
