import KVBasics

/// Writes the messages of one direction of a connection: a head, pieces of the body as the head
/// says that they are framed, an end; then the next.
package struct HTTPWriter: Sendable {
  /// What was written and not taken yet.
  package private(set) var bytes: [UInt8] = []
  /// How the rest of the body is sent; with `.none` what is written is left out, with `.length` so
  /// many bytes have to follow.
  private var body = HTTPFraming.none

  package init() {}

  package mutating func takeBytes() -> [UInt8] {
    defer { bytes = [] }
    return bytes
  }

  /// Begins a request for a server that is no proxy, so without the host of the target. Whatever
  /// the fields say, `Content-Length` or `Transfer-Encoding` is written as the framing wants it.
  ///
  /// - Parameters:
  ///   - fields: those to send instead of the head's own.
  ///   - omitted: fields that are left out.
  ///   - added: fields that follow the others.
  mutating func begin(
    _ head: HTTPRequestHead, fields: HTTPFields,
    without omitted: KnownFields = [], adding added: HTTPFields = HTTPFields()
  ) {
    invariant(head.framing != .untilClose, "a request that ends with the connection")
    body = head.framing
    reserve(fields, added)
    if head.method == "GET" {
      text("GET ")
    } else {
      bytes += head.method.utf8
      bytes.append(0x20)
    }
    if head.target.authority != nil {
      bytes += head.target.originForm(for: head.method).bytes
    } else {
      head.target.withBytes { bytes += $0 }
    }
    text(" HTTP/1.1\r\n")
    write(fields, without: omitted, adding: added, head.framing)
  }

  /// Begins a response. Framing is written as for requests; with `.none` the fields are written as
  /// they are, such as the length that a response to HEAD may name.
  ///
  /// - Parameter isForHEAD: The head is that of the response to GET, and the body is left out.
  package mutating func write(_ head: HTTPResponseHead, isForHEAD: Bool = false) {
    begin(head, isForHEAD: isForHEAD, framing: head.framing, fields: head.fields)
  }

  /// - Parameters:
  ///   - framing, fields: those to send instead of the head's own.
  ///   - first: lines before the fields.
  mutating func begin(
    _ head: HTTPResponseHead, isForHEAD: Bool, framing: HTTPFraming, first: StaticString = "",
    fields: HTTPFields, without omitted: KnownFields = [], adding added: HTTPFields = HTTPFields()
  ) {
    invariant((100...999).contains(head.status), "\(head.status) is no status")
    body = isForHEAD || HTTPResponseHead.hasNoBody(head.status) ? .none : framing
    reserve(fields, added)
    if head.status == 200, head.phrase == nil {
      text("HTTP/1.1 200 OK\r\n")
    } else {
      text("HTTP/1.1 ")
      number(head.status)
      text(" ")
      if let phrase = head.phrase { bytes += phrase } else { text(head.reason) }
      text("\r\n")
    }
    if first.utf8CodeUnitCount > 0 { text(first) }
    write(
      fields, without: omitted, adding: added,
      HTTPResponseHead.announcesBody(head.status) ? framing : .none)
  }

  /// Makes room for a head, so that the memory need not grow piece by piece. The bytes of fields
  /// that were read contain the first line, too, and often a short body.
  private mutating func reserve(_ fields: HTTPFields, _ added: HTTPFields) {
    bytes.reserveCapacity(bytes.count + fields.bytes.count + added.bytes.count + 64)
  }

  /// Ends a head with its fields, and with the one that the framing needs.
  private mutating func write(
    _ fields: HTTPFields, without omitted: KnownFields, adding added: HTTPFields,
    _ framing: HTTPFraming
  ) {
    write(fields, without: framing == .none ? omitted : omitted.union(.framing))
    if !added.isEmpty { write(added) }
    switch framing {
    case .none, .untilClose: text("\r\n")
    case .length(let length):
      text("Content-Length: ")
      number(length)
      text("\r\n\r\n")
    case .chunked: text("Transfer-Encoding: chunked\r\n\r\n")
    }
  }

  private mutating func write(_ fields: HTTPFields, without omitted: KnownFields = []) {
    fields.bytes.withUnsafeBufferPointer { source in
      // Lines that stand together are copied together.
      var together = 0..<0
      for line in fields.lines where !omitted.contains(line.field) {
        if line.isAsSent, line.name.lowerBound == together.upperBound {
          together = together.lowerBound..<line.all.upperBound
          continue
        }
        if !together.isEmpty { bytes += UnsafeBufferPointer(rebasing: source[together]) }
        together = line.isAsSent ? line.all : 0..<0
        if line.isAsSent { continue }
        bytes += UnsafeBufferPointer(rebasing: source[line.name])
        text(": ")
        bytes += UnsafeBufferPointer(rebasing: source[line.value])
        text("\r\n")
      }
      if !together.isEmpty { bytes += UnsafeBufferPointer(rebasing: source[together]) }
    }
  }

  /// Writes the next piece of the body. If nothing else waits it is not copied, but for chunks.
  package mutating func write(body piece: [UInt8]) {
    if !bytes.isEmpty || body == .chunked {
      piece.withUnsafeBufferPointer { write(body: $0) }
    } else if count(piece.count) {
      bytes = piece
    }
  }

  /// The same for bytes that are not in an array of their own.
  mutating func write(body piece: UnsafeBufferPointer<UInt8>) {
    guard count(piece.count) else { return }
    guard body == .chunked else { return bytes += piece }
    number(piece.count, radix: 16)
    text("\r\n")
    bytes += piece
    text("\r\n")
  }

  /// Whether a piece of so many bytes is sent. If so, it counts.
  private mutating func count(_ count: Int) -> Bool {
    // An empty chunk would end the body.
    if count == 0 || body == .none { return false }
    if case .length(let left) = body {
      invariant(count <= left, "a body has \(count - left) bytes more than its length")
      body = .length(left - count)
    }
    return true
  }

  /// Ends the message. Trailers are left out unless it is chunked. A body that breaks off is never
  /// ended: closing the connection tells the other side.
  package mutating func end(trailers: HTTPFields = HTTPFields()) {
    switch body {
    case .none, .untilClose: break
    case .length(let left): invariant(left == 0, "a body lacks \(left) bytes of its length")
    case .chunked:
      text("0\r\n")
      // Whoever adds them to the head must not find another length there.
      write(trailers, without: .framing)
      text("\r\n")
    }
    body = .none
  }

  /// A whole response that says `{"error":{"code":"…","message":"…"}}`.
  ///
  /// - Parameter keepsAlive: Another request is read from the connection, as never after an error
  ///   of a parser.
  package mutating func write(
    _ error: HTTPError, isForHEAD: Bool = false, keepsAlive: Bool = false
  ) {
    let body: [UInt8] = error.body
    let framing = HTTPFraming.length(body.count)
    begin(
      HTTPResponseHead(status: error.status), isForHEAD: isForHEAD, framing: framing,
      first: keepsAlive
        ? "Content-Type: application/json\r\n"
        : "Content-Type: application/json\r\nConnection: close\r\n",
      fields: error.fields)
    write(body: body)
    end()
  }

  private mutating func text(_ text: StaticString) {
    bytes += UnsafeBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount)
  }

  private mutating func number(_ value: Int, radix: Int = 10) {
    var unit = 1
    while value / unit >= radix { unit *= radix }
    while unit > 0 {
      let digit = UInt8(truncatingIfNeeded: value / unit % radix)
      bytes.append(digit + (digit < 10 ? 0x30 : 0x57))
      unit /= radix
    }
  }
}
