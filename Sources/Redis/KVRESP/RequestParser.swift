import KVBasics

/// Reads requests from the bytes of a client: arrays of bulk strings, or lines typed by people.
///
/// The bytes may arrive in any pieces, with the same result. Each byte is read a constant number of
/// times, except at the beginning of a request that is incomplete, and memory is used only for
/// bytes that have arrived, not for announced lengths. Like Redis 7.0 (networking.c) the parser
/// ignores the byte after the `\r` of a line, the two bytes after an argument, and empty requests,
/// and a line that contains a NUL never ends.
package struct RequestParser: Sendable {
  /// The limits for requests that were not read yet. Raise them after a login.
  package var limits: RequestLimits { didSet { if limits != oldValue { scan.clear() } } }
  private(set) var buffer: [UInt8] = []
  /// The position in `buffer` up to which everything was read.
  private(set) var offset = 0
  /// The line at `offset` does not end before this position.
  private var scanned = 0
  /// Whether the line at `offset` contains a NUL, so that it never ends.
  private var isLineEndless = false
  /// How many arguments of the present request have not arrived yet.
  private(set) var argumentsLeft = 0
  /// The announced length of the present argument.
  private var argumentLength: Int?
  /// How many bytes of a long argument are in ``partial`` already; `nil`: the argument is short.
  private var collected: Int?
  /// The arguments of the present request that have arrived; `nil`: none.
  private var partial: RESPRequest?
  /// Requests at `offset` that need no more work.
  private var scan = RequestScan()
  private var requestBytes = 0
  /// Where the present request begins, if the present call of ``next()`` has begun to read it.
  private var requestStart: Int?
  private(set) var failure: ProtocolError?
  /// Why the present request is skipped; `nil`: it is not.
  private var excess: RequestExcess?
  /// How many bytes of an argument must still be skipped.
  private var skippedLeft = 0
  /// Whether a request with too many bytes does not end the connection of a client that is logged
  /// in. Then call ``takeExcess()`` after each request.
  private let skipsExcess: Bool

  package init(limits: RequestLimits, skipsExcess: Bool = false) {
    self.limits = limits
    self.skipsExcess = skipsExcess
  }

  /// Why the last request was not read. It has only the command's name, and an empty one if that
  /// was too long.
  @inline(__always)
  package mutating func takeExcess() -> RequestExcess? {
    guard argumentsLeft == 0, excess != nil else { return nil }
    defer { excess = nil }
    return excess
  }

  /// The bytes held for an incomplete request.
  package var bufferedBytes: Int { buffer.count - offset + requestBytes }

  /// How many of these bytes were recognized as its arguments.
  package var argumentBytes: Int { requestBytes }

  /// Skips the rest of the request whose arguments are being read, because there is no memory for
  /// it. Only for a parser that skips excess.
  package mutating func abandon() {
    guard argumentsLeft > 0, excess == nil else { return }
    if let argumentLength { skippedLeft = argumentLength + 2 - (collected ?? 0) }
    beginSkipping(.memory)
  }

  package mutating func append(_ bytes: [UInt8]) {
    guard failure == nil else { return }
    scan.clear()
    let before = offset
    buffer.append(bytes, read: &offset)
    scanned -= before - offset
  }

  /// The arguments of the next request, at least one, or `nil` until more bytes arrive. After an
  /// error, every call throws the same error.
  package mutating func next() throws(ProtocolError) -> RESPRequest? {
    if let failure { throw failure }
    requestStart = nil
    do throws(ProtocolError) {
      if let request = takeScanned() { return try Self.checked(request) }
      guard let request = try read() else {
        rewind()
        releaseMemory()
        return nil
      }
      return try Self.checked(request)
    } catch {
      failure = error
      buffer = []
      offset = 0
      scan.clear()
      partial = nil
      requestBytes = 0
      throw error
    }
  }

  /// The next request, if it has the form that libraries write.
  @inline(__always)
  private mutating func takeScanned() -> RESPRequest? {
    var next = scan.take(from: buffer)
    if next == nil, argumentsLeft == 0, offset < buffer.count,
      scan.find(in: buffer, from: offset, limits)
    {
      next = scan.take(from: buffer)
    }
    guard let next else { return nil }
    moveOn(to: next.end)
    return next.request
  }

  /// Forgets what was read of a short request that is incomplete. The next time it is read from its
  /// beginning, so that ``RequestScan`` can find it.
  private mutating func rewind() {
    guard argumentsLeft > 0, let start = requestStart,
      buffer.count - start <= Self.rewoundBytesMax
    else { return }
    moveOn(to: start)
    (argumentsLeft, argumentLength, requestBytes) = (0, nil, 0)
    (partial, collected, excess, skippedLeft) = (nil, nil, nil, 0)
  }

  private static let rewoundBytesMax = 1 << 10

  /// Frees what was read of the buffer, if that is all or much: the next bytes may come late.
  private mutating func releaseMemory() {
    if offset == buffer.count, offset > 0 {
      buffer = []
    } else if offset > max(8 << 10, buffer.count / 2) {
      buffer = Array(buffer[offset...])
    } else {
      return
    }
    scanned -= offset
    offset = 0
    scan.clear()
  }

  private mutating func read() throws(ProtocolError) -> RESPRequest? {
    while offset < buffer.count {
      if argumentsLeft > 0 {
        guard try readArgument() else { return nil }
        if argumentsLeft == 0 {
          defer { (partial, requestBytes) = (nil, 0) }
          return partial
        }
      } else if buffer[offset] == UInt8(ascii: "*") {
        let start = offset
        guard try readArgumentCount() else { return nil }
        requestStart = start
      } else {
        guard let line = try line(.inline) else { return nil }
        guard let split = InlineArguments.split(buffer, in: line) else { throw .unbalancedQuotes }
        if !split.isEmpty { return RESPRequest(split) }
      }
    }
    return nil
  }

  /// Reads the number of arguments; `false` until the line is complete.
  private mutating func readArgumentCount() throws(ProtocolError) -> Bool {
    guard let line = try line(.argumentCount) else { return false }
    guard let count = strictInteger(buffer, in: line.lowerBound + 1..<line.upperBound),
      count <= (limits.isKnown ? limits.argumentsMax : Int(Int32.max))
    else { throw .badArgumentCount }
    guard count <= limits.argumentsMax else { throw .strangersArgumentCount }
    argumentsLeft = max(0, Int(count))
    return true
  }

  /// Reads one argument; `false` until it is complete.
  private mutating func readArgument() throws(ProtocolError) -> Bool {
    if argumentLength == nil {
      guard let line = try line(.argumentLength) else { return false }
      guard let first = line.first, buffer[first] == UInt8(ascii: "$") else {
        throw .expectedArgument(found: buffer[line.lowerBound])
      }
      let skips = skipsExcess && limits.isKnown
      let isPayload = partial?.count == 3 && partial?.isWord("RESTORE", at: 0) == true
      let most = isPayload ? limits.payloadBytesMax : limits.argumentBytesMax
      guard let length = strictInteger(buffer, in: first + 1..<line.upperBound), length >= 0,
        length <= (limits.isKnown && !skips ? most : Self.lengthMax)
      else { throw .badArgumentLength }
      guard skips || length <= most else { throw .strangersArgumentLength }
      let cost = Int(length) + RequestLimits.argumentUpkeepBytes
      let isTooLong = requestBytes + cost > limits.requestBytesMax
      guard skips || !isTooLong else { throw .requestTooLong }
      argumentLength = Int(length)
      if length > most {
        beginSkipping(.argument(bytes: Int(length), max: most))
      } else if isTooLong {
        beginSkipping(.request(max: limits.requestBytesMax))
      }
      if excess != nil { skippedLeft = Int(length) + 2 }
    }
    if excess != nil { return skipArgument() }
    guard let length = argumentLength else { return false }
    if length >= Self.collectedBytesMin { return collectArgument(length) }
    guard buffer.count - offset >= length + 2 else { return false }
    if partial == nil { partial = RESPRequest(announcing: argumentsLeft) }
    buffer.withUnsafeBytes {
      partial?.append(UnsafeRawBufferPointer(rebasing: $0[offset..<offset + length]))
    }
    requestBytes += length + RequestLimits.argumentUpkeepBytes
    moveOn(to: offset + length + 2)
    argumentLength = nil
    argumentsLeft -= 1
    return true
  }

  private static let collectedBytesMin = 256 << 10

  /// Takes what has arrived of a long argument, so that no call copies all of it; `false` until it
  /// is complete.
  private mutating func collectArgument(_ length: Int) -> Bool {
    if collected == nil {
      // A client that only announces a length gets no memory for it.
      guard buffer.count - offset >= Self.collectedBytesMin else { return false }
      if partial == nil { partial = RESPRequest(announcing: argumentsLeft) }
      partial?.beginArgument(count: length)
    }
    let count = min(length - (collected ?? 0), buffer.count - offset)
    buffer.withUnsafeBytes {
      partial?.extend(by: UnsafeRawBufferPointer(rebasing: $0[offset..<offset + count]))
    }
    collected = (collected ?? 0) + count
    requestBytes += count
    moveOn(to: offset + count)
    guard collected == length, buffer.count - offset >= 2 else { return false }
    partial?.endArgument(count: length)
    requestBytes += RequestLimits.argumentUpkeepBytes
    moveOn(to: offset + 2)
    (argumentLength, collected) = (nil, nil)
    argumentsLeft -= 1
    return true
  }

  /// From now on, only the command's name is kept of the present request.
  private mutating func beginSkipping(_ reason: RequestExcess) {
    guard excess == nil else { return }
    excess = reason
    partial = RESPRequest([partial?.first ?? []])
    collected = nil
    requestBytes = 0
  }

  /// Skips what has arrived of an argument; `false` until that is all.
  private mutating func skipArgument() -> Bool {
    let count = min(skippedLeft, buffer.count - offset)
    skippedLeft -= count
    moveOn(to: offset + count)
    guard skippedLeft == 0 else { return false }
    argumentLength = nil
    argumentsLeft -= 1
    return true
  }

  /// The line at `offset`, without its end, and moves behind it; `nil` until the line is complete.
  /// Typed lines end with `\n`, others with `\r` and one more byte.
  private mutating func line(_ use: ProtocolError.Line) throws(ProtocolError) -> Range<Int>? {
    let terminator: UInt8 = use == .inline ? 0x0A : 0x0D
    let limit = offset + limits.lineBytesMax
    let start = offset
    while !isLineEndless, scanned < buffer.count, scanned <= limit {
      let byte = buffer[scanned]
      if byte == terminator {
        let next = use == .inline ? scanned + 1 : scanned + 2
        guard next <= buffer.count else { return nil }
        let hasReturn = use == .inline && scanned > start && buffer[scanned - 1] == 0x0D
        let end = hasReturn ? scanned - 1 : scanned
        moveOn(to: next)
        return start..<end
      }
      if byte == 0 { isLineEndless = true } else { scanned += 1 }
    }
    guard buffer.count <= limit else { throw .lineTooLong(use) }
    return nil
  }

  mutating func moveOn(to next: Int) {
    offset = next
    scanned = next
    isLineEndless = false
  }

  /// Redis' own limit for a value. Before a login it only affects an error text, and afterwards
  /// longer arguments than this are not skipped.
  private static let lengthMax = 512 << 20

  /// Refuses what browsers send.
  @inline(__always)
  private static func checked(_ request: RESPRequest) throws(ProtocolError) -> RESPRequest {
    let length = request.range(0).count
    if length == 4 && request.isWord("POST", at: 0) || length == 5 && request.isWord("HOST:", at: 0)
    {
      throw .anotherProtocol
    }
    return request
  }
}
