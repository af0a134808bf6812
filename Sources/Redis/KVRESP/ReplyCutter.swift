import KVBasics

/// Divides the bytes of a server into replies, which stay bytes so that they can be forwarded.
/// Supports RESP2 and RESP3. The bytes may arrive in any pieces, and each is read a constant number
/// of times.
package struct ReplyCutter: Sendable {
  /// One reply, including an attribute before it.
  package struct Cut: Hashable, Sendable {
    /// The range in ``ReplyCutter/bytes``, which is valid until more bytes are appended.
    package let range: Range<Int>
    /// Whether the reply was longer than the limit, so that its bytes were dropped.
    package let isTooLong: Bool
  }

  /// The bytes that have arrived and were not dropped.
  package private(set) var bytes: [UInt8] = []
  /// The longest allowed reply, in bytes.
  private let bytesMax: Int
  /// The beginning of the next reply.
  private var offset = 0
  /// The position up to which the reply was read: after a line, or after the announced end of a
  /// bulk string, which may not have arrived yet.
  private var place = 0
  /// The line at `place` does not end before this position.
  private var scanned = 0
  /// Whether a bulk string ends at `place` whose line end was not checked yet.
  private var endsBulk = false
  /// How many more replies the present one contains.
  private var left = 1
  private var isTooLong = false
  private var failure: ReplyError?

  package init(bytesMax: Int) { self.bytesMax = bytesMax }

  /// How many bytes of the present reply have arrived or were announced by a bulk string. Valid
  /// after ``next()`` has returned `nil`.
  package var unfinishedBytes: Int { max(place, bytes.count) - offset }

  package mutating func append(_ piece: [UInt8]) {
    guard failure == nil else { return }
    let before = offset
    bytes.append(piece, read: &offset)
    place -= before - offset
    scanned -= before - offset
  }

  /// The next reply, or `nil` until more bytes arrive. After an error, every call throws the same
  /// error.
  package mutating func next() throws(ReplyError) -> Cut? {
    if let failure { throw failure }
    do throws(ReplyError) {
      while left > 0 {
        guard try step() else {
          try drop()
          return nil
        }
      }
      guard try finishBulk() else {
        try drop()
        return nil
      }
    } catch {
      failure = error
      bytes = []
      throw error
    }
    let cut = Cut(range: offset..<place, isTooLong: isTooLong)
    offset = place
    left = 1
    isTooLong = false
    return cut
  }

  /// Drops the bytes of a reply that is too long. A line can only be dropped when its end has
  /// arrived.
  private mutating func drop() throws(ReplyError) {
    guard isTooLong || bytes.count - offset > bytesMax else { return }
    isTooLong = true
    offset = min(place, bytes.count)
    guard bytes.count - offset <= bytesMax else {
      throw .tooLarge(what: "the bytes of a line", limit: bytesMax)
    }
  }

  /// Whether the bulk string before `place` has arrived completely, with its line end.
  private mutating func finishBulk() throws(ReplyError) -> Bool {
    guard endsBulk else { return true }
    guard place <= bytes.count else { return false }
    // If the bulk string was dropped, its line end may be gone.
    if place - 2 >= offset, bytes[place - 2] != 0x0D || bytes[place - 1] != 0x0A {
      throw .malformed(kind: UInt8(ascii: "$"))
    }
    endsBulk = false
    return true
  }

  /// Reads one line and what it announces; `false` until it has arrived.
  private mutating func step() throws(ReplyError) -> Bool {
    guard try finishBulk() else { return false }
    guard let end = lineEnd() else { return false }
    let kind = bytes[place]
    let content = place + 1..<max(place + 1, end)
    switch kind {
    case UInt8(ascii: "+"), UInt8(ascii: "-"), UInt8(ascii: ":"), UInt8(ascii: "_"),
      UInt8(ascii: "#"), UInt8(ascii: ","), UInt8(ascii: "("):
      left -= 1
    case UInt8(ascii: "$"), UInt8(ascii: "="), UInt8(ascii: "!"):
      left -= 1
      if let length = try number(content, kind, max: Self.lengthMax) {
        place = end + 2 + length + 2
        scanned = place
        endsBulk = true
        return true
      }
    case UInt8(ascii: "*"), UInt8(ascii: "~"), UInt8(ascii: ">"):
      left += (try number(content, kind, max: Self.elementsMax) ?? 0) - 1
    case UInt8(ascii: "%"): left += 2 * (try number(content, kind, max: Self.elementsMax) ?? 0) - 1
    // The reply after an attribute takes the attribute's place.
    case UInt8(ascii: "|"): left += 2 * (try number(content, kind, max: Self.elementsMax) ?? 0)
    default: throw .unknownKind(kind)
    }
    guard left <= Self.elementsMax else {
      throw .tooLarge(what: "the elements", limit: Self.elementsMax)
    }
    place = end + 2
    scanned = place
    return true
  }

  /// The end of the line at `place`.
  private mutating func lineEnd() -> Int? {
    let found = bytes.withUnsafeBytes { bytes -> Int? in
      var index = scanned
      while index + 1 < bytes.count {
        if bytes[index] == 0x0D, bytes[index + 1] == 0x0A { return index }
        index += 1
      }
      scanned = max(scanned, index)
      return nil
    }
    return found
  }

  /// `nil` for -1, the null of RESP2.
  private func number(_ range: Range<Int>, _ kind: UInt8, max: Int) throws(ReplyError) -> Int? {
    var value = 0
    for index in range {
      let digit = bytes[index] &- 0x30
      guard digit < 10 else {
        guard range.count == 2, bytes[index] == UInt8(ascii: "-"),
          bytes[index + 1] == UInt8(ascii: "1")
        else { throw .malformed(kind: kind) }
        return nil
      }
      value = value * 10 + Int(digit)
      guard value <= max else { throw .tooLarge(what: "the bytes or elements", limit: max) }
    }
    guard !range.isEmpty else { throw .malformed(kind: kind) }
    return value
  }

  /// The longest allowed bulk string, whether it is kept or not.
  private static let lengthMax = 1 << 40
  /// The most elements of one reply, including nested ones.
  private static let elementsMax = 1 << 32
}
