import KVBasics

// Responses. Calls for a stream that is gone do nothing.
extension HTTP2Connection {
  /// Content waits while so many bytes are not taken, so that a turn stays short.
  private static var outputBytesMax: Int { 1 << 20 }
  /// How much a stream writes before the next one that waits.
  private static var shareBytes: Int { 4 * HTTP2Frame.payloadBytesMax }

  /// Begins a response. Its fields must fit into one frame.
  package mutating func begin(_ head: HeaderBlock, on id: Int) {
    guard let place = streams.index(forKey: id) else { return }
    streams.values[place].hasResponse = true
    write(head, on: id, flags: .endHeaders)
  }

  /// Sends content, as far as the windows allow; the rest waits.
  /// - Returns: how many bytes of the stream wait.
  package mutating func send(_ bytes: [UInt8], on id: Int) -> Int {
    guard let place = streams.index(forKey: id) else { return 0 }
    var rest: ArraySlice<UInt8> = bytes[...]
    if streams.values[place].unsent.isEmpty {
      rest = rest.dropFirst(write(rest, on: id, at: place))
      if rest.isEmpty { return 0 }
      (streams.values[place].unsent, streams.values[place].sent) = (bytes, rest.startIndex)
      waiting.append(id)
    } else {
      streams.values[place].unsent += rest
    }
    unsentBytes += rest.count
    return streams.values[place].unsent.count - streams.values[place].sent
  }

  /// Ends a response after its content: with any trailers, or with its head if it has not begun.
  package mutating func end(_ id: Int, with fields: HeaderBlock) {
    guard let place = streams.index(forKey: id) else { return }
    guard streams.values[place].unsent.isEmpty else {
      streams.values[place].trailers = fields
      return
    }
    if fields.bytes.isEmpty {
      output.appendHead(.data, .endStream, stream: id, count: 0)
      // At a reset, some versions of curl drop the response that they have got.
      streams.values[place].isAnswered = true
      if !streams.values[place].hasAllInput { return hold(id, false) }
    } else {
      write(fields, on: id, flags: [.endHeaders, .endStream])
    }
    // This tells the client to send no more (RFC 9113, section 8.1).
    if !streams.remove(at: place).value.hasAllInput { writeReset(id, .noError) }
  }

  /// Tells the client that no new stream is served, and why. It may repeat those that were not.
  package mutating func goAway(_ error: HTTP2Error) {
    (isGoingAway, announcedEnd) = (true, nil)
    writeGoAway(error, last: lastAccepted)
  }

  /// Asks the client to begin no more streams, and serves those that are on their way. The final
  /// GOAWAY follows after a round trip (RFC 9113, section 6.8).
  package mutating func announceEnd(_ error: HTTP2Error) {
    announcedEnd = error
    writeGoAway(error, last: 1 << 31 - 1)
    output.appendHead(.ping, count: 8)
    output += "stopping".utf8
  }

  private mutating func writeGoAway(_ error: HTTP2Error, last: Int) {
    output.appendHead(.goAway, count: 8 + error.reason.utf8.count)
    output.append(bigEndian: last << 32 | Int(error.code.rawValue), count: 8)
    output += error.reason.utf8
  }

  /// Whether ``writeWaiting()`` would write something once the output is taken.
  package var hasWaiting: Bool { !waiting.isEmpty && window > 0 && !isCongested }

  /// Writes content that waits, each stream in its turn.
  /// - Returns: the streams that have sent all of theirs.
  package mutating func writeWaiting() -> [Int] {
    var emptied: [Int] = []
    while hasWaiting, output.count < Self.outputBytesMax, let id = waiting.popFirst() {
      guard let place = streams.index(forKey: id) else { continue }
      let start: Int = streams.values[place].sent
      let count: Int = write(
        streams.values[place].unsent[start...].prefix(Self.shareBytes), on: id, at: place)
      unsentBytes -= count
      streams.values[place].sent += count
      if 2 * (start + count) >= streams.values[place].unsent.count {
        streams.values[place].unsent = Array(streams.values[place].unsent[(start + count)...])
        streams.values[place].sent = 0
      }
      if streams.values[place].unsent.isEmpty {
        emptied.append(id)
        if let trailers = streams.values[place].trailers { end(id, with: trailers) }
      } else if initialWindow + streams.values[place].credit > 0 {
        waiting.append(id)
      } else {
        blocked.insert(id)
      }
    }
    return emptied
  }

  /// The bytes to send.
  package mutating func takeOutput() -> [UInt8] {
    defer { output = [] }
    return output
  }

  /// Writes as much as is allowed now, and returns how many bytes that is.
  private mutating func write(
    _ bytes: ArraySlice<UInt8>, on id: Int, at place: Dictionary<Int, Stream>.Index
  ) -> Int {
    let room: Int = isCongested ? 0 : Self.outputBytesMax - output.count
    let count: Int = max(
      0, min(min(bytes.count, room), min(window, initialWindow + streams.values[place].credit)))
    var rest: ArraySlice<UInt8> = bytes.prefix(count)
    while !rest.isEmpty {
      output.appendHead(.data, stream: id, count: min(rest.count, HTTP2Frame.payloadBytesMax))
      output += rest.prefix(HTTP2Frame.payloadBytesMax)
      rest = rest.dropFirst(HTTP2Frame.payloadBytesMax)
    }
    window -= count
    streams.values[place].credit -= count
    return count
  }

  private mutating func write(_ block: HeaderBlock, on id: Int, flags: HTTP2Frame.Flags) {
    if output.isEmpty { output.reserveCapacity(1_000) }
    output.appendHead(
      .headers, flags, stream: id, count: block.bytes.count + (owesTableSize ? 1 : 0))
    // The size 0 is within any limit.
    if owesTableSize { output.append(0x20) }
    owesTableSize = false
    output += block.bytes
  }

  mutating func writeReset(_ id: Int, _ code: HTTP2Error.Code) {
    output.appendHead(.reset, stream: id, count: 4)
    output.append(bigEndian: Int(code.rawValue), count: 4)
  }
}
