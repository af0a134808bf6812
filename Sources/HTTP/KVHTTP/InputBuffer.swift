import KVBasics

/// Bytes that have come and are not read yet. Each is looked at once for the end of a line, however
/// small the pieces are.
struct InputBuffer: Sendable {
  /// What was read may still stand before `start`.
  private(set) var bytes: [UInt8] = []
  /// Where the head begins that is being read. It stays until it is complete, because its fields
  /// refer to it.
  private(set) var start = 0
  /// The next byte to read.
  private(set) var offset = 0
  /// The line from `offset` has no end before this place.
  private var scanned = 0

  var count: Int { bytes.count - offset }
  var first: UInt8? { offset < bytes.count ? bytes[offset] : nil }
  /// Whether no byte of the next line was looked at yet.
  var isAtNewLine: Bool { scanned == offset }

  mutating func append(_ piece: [UInt8]) {
    let before = start
    bytes.append(piece, read: &start)
    offset -= before - start
    scanned -= before - start
  }

  /// The next line without its end, as a range of `bytes`; `nil` until it is complete. Throws
  /// `error` if it has more than `bytesMax`.
  ///
  /// - Parameter isStrict: A line ends with CR LF; else LF alone ends it, too.
  mutating func line(
    bytesMax: Int, isStrict: Bool = false, orThrow error: @autoclosure () -> HTTPError
  ) throws(HTTPError) -> Range<Int>? {
    let place = scanned
    scanned = bytes.withUnsafeBufferPointer { $0.lineEnd(from: place) }
    guard scanned < bytes.count else {
      // One byte more may be the CR of a line end.
      guard count - 1 <= bytesMax else { throw error() }
      return nil
    }
    let hasReturn = scanned > offset && bytes[scanned - 1] == 0x0D
    let line = offset..<(hasReturn ? scanned - 1 : scanned)
    guard line.count <= bytesMax else { throw error() }
    guard hasReturn || !isStrict else {
      throw .badRequest("badLineEnd", "a line of a chunked body does not end with CR LF")
    }
    read(to: scanned + 1)
    return line
  }

  /// Everything before this place was read.
  mutating func read(to place: Int) {
    offset = place
    scanned = place
  }

  /// Nothing refers to what was read.
  mutating func drop() { start = offset }

  /// Ends a head, and returns it with or without the bytes that follow it. Places within it count
  /// from ``start``.
  mutating func endHead() -> [UInt8] {
    defer { drop() }
    // Mostly it need not be copied. But a head may be kept for long, and should not keep much else.
    if start == 0, count <= Self.keptBytesMax { return bytes }
    return Array(bytes[start..<offset])
  }

  private static let keptBytesMax = 2 << 10

  /// Joins two parts of the present head, with a blank or nothing between them. There must be room
  /// for it.
  ///
  /// - Returns: where the joined text ends.
  mutating func join(_ end: Int, with rest: Range<Int>, byBlank: Bool) -> Int {
    var place = end
    if byBlank {
      bytes[place] = 0x20
      place += 1
    }
    for index in rest {
      bytes[place] = bytes[index]
      place += 1
    }
    return place
  }

  /// The next bytes, at most `countMax`. If that is all there is, they are not copied.
  mutating func take(_ countMax: Int) -> [UInt8] {
    let end = offset + min(countMax, count)
    let taken = offset == 0 && end == bytes.count ? bytes : Array(bytes[offset..<end])
    skip(end - offset)
    return taken
  }

  mutating func skip(_ count: Int) {
    read(to: offset + count)
    drop()
    releaseMemory()
  }

  /// An idle connection keeps no buffer.
  mutating func releaseMemory() {
    guard start == bytes.count, start > 0 else { return }
    bytes = []
    read(to: 0)
    drop()
  }
}
