/// Splits a text that arrives in parts into lines, which end in LF, CRLF or at the end of the text.
struct SavedLines {
  private var text: [UInt8] = []
  private var start = 0
  /// There is no line ending before this position.
  private var searched = 0
  private(set) var number = 0

  /// The size of the incomplete line.
  var openBytes: Int { text.count - start }

  mutating func append(_ bytes: [UInt8]) {
    if start > 0 {
      text.removeFirst(start)
      searched -= start
      start = 0
    }
    text += bytes
  }

  /// The next line without its ending. `isLast`: the text is complete, so its last line may lack an
  /// ending.
  mutating func next(isLast: Bool) -> ArraySlice<UInt8>? {
    var end = text[searched...].firstIndex(of: UInt8(ascii: "\n"))
    searched = end.map { $0 + 1 } ?? text.count
    if end == nil, isLast, start < text.count { end = text.count }
    guard let end else { return nil }
    var line = text[start..<end]
    if line.last == UInt8(ascii: "\r") { line.removeLast() }
    start = min(end + 1, text.count)
    number += 1
    return line
  }
}
