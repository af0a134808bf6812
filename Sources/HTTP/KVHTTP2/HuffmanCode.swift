/// The Huffman code of HPACK (RFC 7541, appendix B). It is canonical: the codes of one length are
/// consecutive numbers in the order of their symbols, so the lengths define it.
enum HuffmanCode {
  /// In bits, for each byte and then for the end-of-string symbol.
  private static let lengths: [Int] = [
    13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28,
    28, 28, 28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5,
    6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
    7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5,
    6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23,
    23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20,
    22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22,
    22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26,
    27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25,
    25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
  ]

  /// The symbols in the order of their codes, and how many codes have each length.
  private static let table: (symbols: [Int], counts: [Int]) = (
    lengths.indices.sorted { (lengths[$0], $0) < (lengths[$1], $1) },
    (0...30).map { length in lengths.count { $0 == length } }
  )

  static func decode(_ bytes: ArraySlice<UInt8>) throws(HTTP2Error) -> [UInt8] {
    let (symbols, counts): ([Int], [Int]) = table
    var text: [UInt8] = []
    text.reserveCapacity(bytes.count * 8 / 5)
    // The bits so far, the first code of their length, and the number of shorter codes.
    var (code, length, first, shorter): (Int, Int, Int, Int) = (0, 0, 0, 0)
    for byte in bytes {
      for shift in (0..<8).reversed() {
        (code, length) = (code << 1 | Int(byte >> shift & 1), length + 1)
        // The code is complete: any 30 bits begin with a symbol.
        guard code - first < counts[length] else {
          (first, shorter) = ((first + counts[length]) << 1, shorter + counts[length])
          continue
        }
        guard let symbol = UInt8(exactly: symbols[shorter + code - first]) else {
          throw HTTP2Error(.compression, "a string contains the end-of-string symbol")
        }
        text.append(symbol)
        (code, length, first, shorter) = (0, 0, 0, 0)
      }
    }
    guard length < 8, code == 1 << length - 1 else {
      throw HTTP2Error(.compression, "a string has invalid padding")
    }
    return text
  }
}
