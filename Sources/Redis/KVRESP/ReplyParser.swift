import KVBasics

/// The limits for one reply of a ``ReplyParser``.
package struct ReplyLimits: Hashable, Sendable {
  /// The longest bulk string and line, in bytes.
  package var bulkBytesMax: Int
  /// The most elements of one reply, including nested ones.
  package var elementsMax: Int
  /// The deepest nesting of arrays.
  package var depthMax: Int
  /// Whether another node of this program has written the replies.
  package var isFromNode = false

  package init(bulkBytesMax: Int, elementsMax: Int, depthMax: Int) {
    self.bulkBytesMax = bulkBytesMax
    self.elementsMax = elementsMax
    self.depthMax = depthMax
  }

  /// 64 MiB, 4,194,304 elements, a depth of 16.
  package static let standard = ReplyLimits(
    bulkBytesMax: 64 << 20, elementsMax: 1 << 22, depthMax: 16)
}

/// Why the bytes of a server are not a valid reply. The connection cannot be used any more.
package enum ReplyError: Error, Hashable, Sendable, CustomStringConvertible {
  case unknownKind(UInt8)
  case malformed(kind: UInt8)
  case tooLarge(what: String, limit: Int)

  package var description: String {
    switch self {
    case .unknownKind(let kind): "a reply begins with the invalid byte \(kind)"
    case .malformed(let kind): "a reply of type '\(UnicodeScalar(kind))' is malformed"
    case .tooLarge(let what, let limit): "\(what) of a reply exceed the limit of \(limit)"
    }
  }
}

/// Reads replies from the bytes of a server, in RESP2 and RESP3. The bytes may arrive in any
/// pieces, and each is read a constant number of times. Attributes are skipped.
package struct ReplyParser: Sendable {
  private let limits: ReplyLimits
  private var buffer: [UInt8] = []
  private var offset = 0
  /// The line at `offset` does not end before this position.
  private var scanned = 0
  /// A bulk string whose line was read and whose bytes have not all arrived.
  private var bulk: (kind: UInt8, length: Int)?
  /// Replies whose elements have not all arrived, the outermost first.
  private var open: [Aggregate] = []
  private var elements = 0
  private var failure: ReplyError?

  private struct Aggregate: Sendable {
    let kind: UInt8
    /// How many elements are missing; for a map, keys and values count separately.
    var left: Int
    var replies: [RESPReply] = []
  }

  package init(limits: ReplyLimits = .standard) { self.limits = limits }

  package mutating func append(_ bytes: [UInt8]) {
    guard failure == nil else { return }
    let before = offset
    buffer.append(bytes, read: &offset)
    scanned -= before - offset
  }

  /// The next reply, or `nil` until more bytes arrive. After an error, every call throws the same
  /// error.
  package mutating func next() throws(ReplyError) -> RESPReply? {
    if let failure { throw failure }
    do throws(ReplyError) {
      while let token = try token() {
        if let reply = close(with: token) {
          elements = 0
          return reply
        }
      }
      return nil
    } catch {
      failure = error
      buffer = []
      open = []
      throw error
    }
  }

  /// A reply without elements, or the beginning of one with elements.
  private enum Token {
    case reply(RESPReply)
    case opened
  }

  /// Adds a finished reply to the innermost open one, which may finish that one, too. Returns the
  /// outermost reply if it is complete.
  private mutating func close(with token: Token) -> RESPReply? {
    var finished: RESPReply?
    if case .reply(let reply) = token { finished = reply }
    while let last = open.indices.last {
      if let reply = finished {
        open[last].replies.append(reply)
        open[last].left -= 1
        finished = nil
      }
      guard open[last].left == 0 else { return nil }
      // An attribute is not an element: the reply after it takes its place.
      guard let closed = open.popLast(), closed.kind != UInt8(ascii: "|") else { return nil }
      finished = Self.reply(closed)
    }
    return finished
  }

  /// Between nodes, the kind of ``RESPReply/pairs(_:)``.
  static let pairsKind = UInt8(ascii: "&")
  /// Between nodes, the kind of ``RESPReply/table(_:)``.
  static let tableKind = UInt8(ascii: "@")

  private static func reply(_ aggregate: Aggregate) -> RESPReply {
    let replies = aggregate.replies
    switch aggregate.kind {
    case UInt8(ascii: "~"): return .set(replies)
    case UInt8(ascii: ">"): return .push(replies)
    case UInt8(ascii: "%"), pairsKind, tableKind:
      let pairs = stride(from: 0, to: replies.count - 1, by: 2).map {
        RESPReply.Pair(replies[$0], replies[$0 + 1])
      }
      if aggregate.kind == tableKind { return .table(pairs) }
      return aggregate.kind == pairsKind ? .pairs(pairs) : .map(pairs)
    default: return .array(replies)
    }
  }

  private mutating func token() throws(ReplyError) -> Token? {
    if let bulk { return try finish(bulk).map(Token.reply) }
    guard let line = try line() else { return nil }
    let kind = buffer[line.lowerBound]
    let content = line.lowerBound + 1..<line.upperBound
    elements += 1
    guard elements <= limits.elementsMax else {
      throw .tooLarge(what: "the elements", limit: limits.elementsMax)
    }
    switch kind {
    case UInt8(ascii: "$"), UInt8(ascii: "="), UInt8(ascii: "!"):
      let length = try length(content, kind, max: limits.bulkBytesMax, "the bytes")
      guard let length else { return .reply(.null) }
      bulk = (kind, length)
      return try finish((kind, length)).map(Token.reply)
    case Self.pairsKind where !limits.isFromNode, Self.tableKind where !limits.isFromNode:
      throw .unknownKind(kind)
    case UInt8(ascii: "*"), UInt8(ascii: "~"), UInt8(ascii: ">"), UInt8(ascii: "%"),
      UInt8(ascii: "|"), Self.pairsKind, Self.tableKind:
      guard let count = try length(content, kind, max: limits.elementsMax, "the elements") else {
        return .reply(.nullArray)
      }
      guard open.count < limits.depthMax else {
        throw .tooLarge(what: "the levels", limit: limits.depthMax)
      }
      let isMap = [UInt8(ascii: "%"), UInt8(ascii: "|"), Self.pairsKind, Self.tableKind].contains(
        kind)
      open.append(Aggregate(kind: kind, left: isMap ? 2 * count : count))
      return .opened
    default:
      return .reply(try scalar(kind, Array(buffer[content])))
    }
  }

  private func scalar(_ kind: UInt8, _ text: [UInt8]) throws(ReplyError) -> RESPReply {
    switch kind {
    case UInt8(ascii: "+"): return .simple(text)
    case UInt8(ascii: "-"): return .error(text)
    case UInt8(ascii: ":"):
      if let value = strictInteger(text) { return .integer(value) }
    case UInt8(ascii: "_"):
      if text.isEmpty { return .null }
    case UInt8(ascii: "#"):
      if text == [UInt8(ascii: "t")] { return .boolean(true) }
      if text == [UInt8(ascii: "f")] { return .boolean(false) }
    case UInt8(ascii: ","):
      if let value = Double(String(decoding: text, as: UTF8.self)) {
        let isExact = !limits.isFromNode || DoubleText.bytes(value) == text
        return isExact ? .double(value) : .decimal(text)
      }
    case UInt8(ascii: "("):
      let digits = text.first == UInt8(ascii: "-") ? text.dropFirst() : text[...]
      if !digits.isEmpty, digits.allSatisfy({ (0x30...0x39) ~= $0 }) { return .bigNumber(text) }
    default: throw .unknownKind(kind)
    }
    throw .malformed(kind: kind)
  }

  /// `nil` for -1, which is the null of RESP2 for bulk strings and arrays.
  private func length(_ range: Range<Int>, _ kind: UInt8, max: Int, _ what: String)
    throws(ReplyError) -> Int?
  {
    guard let length = strictInteger(buffer, in: range) else { throw .malformed(kind: kind) }
    if length == -1, kind == UInt8(ascii: "$") || kind == UInt8(ascii: "*") { return nil }
    guard length >= 0 else { throw .malformed(kind: kind) }
    guard length <= max else { throw .tooLarge(what: what, limit: max) }
    return Int(length)
  }

  private mutating func finish(_ awaited: (kind: UInt8, length: Int)) throws(ReplyError)
    -> RESPReply?
  {
    let end = offset + awaited.length
    guard buffer.count >= end + 2 else { return nil }
    guard buffer[end] == 0x0D, buffer[end + 1] == 0x0A else { throw .malformed(kind: awaited.kind) }
    let content = Array(buffer[offset..<end])
    offset = end + 2
    scanned = offset
    bulk = nil
    switch awaited.kind {
    case UInt8(ascii: "!"): return .error(content)
    case UInt8(ascii: "="):
      guard content.count >= 4, content[3] == UInt8(ascii: ":") else {
        throw .malformed(kind: awaited.kind)
      }
      return .verbatim(format: Array(content.prefix(3)), Array(content.dropFirst(4)))
    default: return .bulk(content)
    }
  }

  /// The line at `offset` without its end, at least one byte, and moves behind it.
  private mutating func line() throws(ReplyError) -> Range<Int>? {
    let start = offset
    while scanned + 1 < buffer.count, scanned - start <= limits.bulkBytesMax {
      if buffer[scanned] == 0x0D, buffer[scanned + 1] == 0x0A {
        guard scanned > start else { throw .malformed(kind: 0x0D) }
        let end = scanned
        offset = end + 2
        scanned = offset
        return start..<end
      }
      scanned += 1
    }
    guard scanned - start <= limits.bulkBytesMax else {
      throw .tooLarge(what: "the bytes", limit: limits.bulkBytesMax)
    }
    return nil
  }
}
