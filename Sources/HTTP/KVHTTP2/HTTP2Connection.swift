import KVBasics

/// The server's side of a connection of HTTP/2 (RFC 9113), without a socket.
///
/// 1. ``append(_:)`` takes received bytes, and ``next(now:)`` reads one frame of them.
/// 2. ``begin(_:on:)``, ``send(_:on:)`` and ``end(_:with:)`` respond.
/// 3. ``writeWaiting()`` and ``takeOutput()`` return the bytes to send.
///
/// A client waits for a window only after ``hold(_:_:mayWiden:)``: the owner limits what it keeps
/// of requests.
package struct HTTP2Connection: Sendable {
  /// What a frame means. `isEnd`: nothing follows on its stream.
  package enum Event: Sendable {
    case request(stream: Int, HTTP2Request, isEnd: Bool)
    case data(stream: Int, ArraySlice<UInt8>, isEnd: Bool)
    /// The stream is gone.
    case reset(stream: Int)
    /// Nothing for the owner.
    case control
  }

  struct Stream: Sendable {
    /// Its window for responses, less the initial one, which the client can change.
    var credit: Int = 0
    /// Received bytes for which the client has got no WINDOW_UPDATE yet.
    var consumed: Int = 0
    var hasAllInput: Bool
    var hasResponse: Bool = false
    /// Whether its response is complete, and it only waits for the end of its request.
    var isAnswered = false
    /// The size of its window for the request, whether that may grow, and whether it is not
    /// renewed.
    var receiveWindow: Int = HTTP2Connection.narrowWindow
    var mayWiden = true
    var isHeld = false
    /// What waits for a window, without the first `sent` bytes, and the fields that follow it.
    var unsent: [UInt8] = []
    var sent: Int = 0
    var trailers: HeaderBlock?
  }

  /// A header block that is continued.
  private struct OpenBlock: Sendable {
    let stream: Int
    let isEnd: Bool
    var bytes: [UInt8]
    var continuations: Int = 0
  }

  package static let preface: [UInt8] = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
  private static var defaultWindow: Int { 65_535 }
  private static var windowMax: Int { 1 << 31 - 1 }
  /// The windows for requests, in bytes. They are renewed when half is used.
  private static var receiveWindows: (stream: Int, connection: Int) { (4 << 20, 16 << 20) }
  /// That of a stream until its first renewal, and for ever if its owner may hold it.
  private static var narrowWindow: Int { 128 << 10 }

  private let limits: HTTP2Limits
  private var input: [UInt8] = []
  private var inputOffset: Int = 0
  private var hasPreface: Bool = false
  /// Whether the client has sent its preface and its first settings.
  package private(set) var isOpen: Bool = false
  private var decoder: HeaderDecoder = HeaderDecoder()
  private var block: OpenBlock?
  private var consumed: Int = 0
  private var resets: (since: UInt64, count: Int) = (0, 0)
  /// The highest stream that the client has begun, and that the owner was told of.
  private var lastBegun: Int = 0
  private(set) var lastAccepted: Int = 0

  var streams: [Int: Stream] = [:]
  var output: [UInt8] = []
  var window: Int = defaultWindow
  private(set) var initialWindow: Int = defaultWindow
  /// Each stream with unsent bytes is in one of them: it waits for its turn, or for its own window.
  var waiting: Queue<Int> = Queue()
  var blocked: Set<Int> = []
  /// Whether the next header block must confirm that the client has changed its table's size.
  var owesTableSize: Bool = false
  /// The reason for the GOAWAY that follows when the client has answered a PING.
  package internal(set) var announcedEnd: HTTP2Error?
  /// Whether GOAWAY was sent, so that new streams are refused.
  package internal(set) var isGoingAway: Bool = false
  /// The bytes of all responses that wait.
  package internal(set) var unsentBytes: Int = 0
  /// While it is set, the content of responses waits.
  package var isCongested: Bool = false

  package init(_ limits: HTTP2Limits) {
    self.limits = limits
    let settings: [(Int, Int)] = [
      (3, limits.streamsMax), (4, Self.narrowWindow), (6, limits.fieldBytesMax),
    ]
    output.appendHead(.settings, count: 6 * settings.count)
    for (name, value) in settings { output.append(bigEndian: name << 32 | value, count: 6) }
    grant(Self.receiveWindows.connection - Self.defaultWindow, on: 0)
  }

  /// The received bytes that no event has used yet.
  package var bufferedBytes: Int { input.count - inputOffset + (block?.bytes.count ?? 0) }
  package var streamCount: Int { streams.count }

  package mutating func append(_ bytes: [UInt8]) {
    if inputOffset == input.count {
      input = bytes
    } else {
      input.removeFirst(inputOffset)
      input += bytes
    }
    inputOffset = 0
  }

  /// Reads one frame; `nil`: more bytes are needed. After an error, call ``goAway(_:)`` and close.
  /// - Parameter now: monotonic nanoseconds.
  package mutating func next(now: UInt64) throws(HTTP2Error) -> Event? {
    if !hasPreface {
      guard Self.preface.starts(with: input.prefix(Self.preface.count)) else {
        throw HTTP2Error(.violation, "this is not the preface of HTTP/2")
      }
      guard input.count >= Self.preface.count else { return nil }
      (hasPreface, inputOffset) = (true, Self.preface.count)
    }
    guard let frame = try HTTP2Frame(input[inputOffset...]) else {
      (input, inputOffset) = (Array(input[inputOffset...]), 0)
      return nil
    }
    inputOffset += HTTP2Frame.headBytes + frame.payload.count
    try frame.validate()
    guard isOpen || frame.kind == .settings else {
      throw HTTP2Error(.violation, "the first frame is not SETTINGS")
    }
    guard block?.stream == (frame.kind == .continuation ? frame.stream : nil) else {
      throw HTTP2Error(.violation, "HEADERS and CONTINUATION do not follow each other")
    }
    if now >= resets.since + 1_000 * nanosecondsPerMillisecond { resets = (now, 0) }
    return try take(frame)
  }

  private mutating func take(_ frame: HTTP2Frame) throws(HTTP2Error) -> Event {
    let isAnswer: Bool = frame.flags.contains(.acknowledgment)
    switch frame.kind {
    case .data: return try takeData(frame)
    case .headers, .continuation: return try takeHeaders(frame)
    case .windowUpdate: return try takeWindow(frame)
    case .reset:
      try checkBegun(frame.stream)
      return try drop(frame.stream)
    case .settings where !isAnswer: try takeSettings(frame.payload)
    case .ping where !isAnswer:
      output.appendHead(.ping, .acknowledgment, count: 8)
      output += frame.payload
    case .ping: if let announcedEnd { goAway(announcedEnd) }
    case .pushPromise: throw HTTP2Error(.violation, "a client cannot push")
    case .settings, .priority, .goAway, nil: break
    }
    return .control
  }

  private func checkBegun(_ stream: Int) throws(HTTP2Error) {
    guard stream <= lastBegun, stream % 2 == 1 else {
      throw HTTP2Error(.violation, "the stream \(stream) has not begun")
    }
  }

  // Requests.

  private mutating func takeHeaders(_ frame: HTTP2Frame) throws(HTTP2Error) -> Event {
    let isComplete: Bool = frame.flags.contains(.endHeaders)
    guard var open = block.take() else {
      let (bytes, isEnd): (ArraySlice<UInt8>, Bool) = (
        try frame.content(), frame.flags.contains(.endStream)
      )
      if isComplete { return try takeBlock(bytes, on: frame.stream, isEnd: isEnd) }
      block = OpenBlock(stream: frame.stream, isEnd: isEnd, bytes: Array(bytes))
      return .control
    }
    open.bytes += frame.payload
    open.continuations += 1
    guard open.continuations <= limits.continuationsMax else {
      throw HTTP2Error(.enhanceYourCalm, "more than \(limits.continuationsMax) CONTINUATION frames")
    }
    if isComplete { return try takeBlock(open.bytes[...], on: open.stream, isEnd: open.isEnd) }
    block = open
    return .control
  }

  private mutating func takeBlock(_ bytes: ArraySlice<UInt8>, on id: Int, isEnd: Bool)
    throws(HTTP2Error) -> Event
  {
    // Even a block that nobody needs changes the table.
    let fields: [HeaderField] = try decoder.decode(bytes, bytesMax: limits.fieldBytesMax)
    guard id % 2 == 1 else { throw HTTP2Error(.violation, "a client's streams have odd numbers") }
    guard id > lastBegun else {
      guard let stream = streams[id] else { return .control }
      guard isEnd, !stream.hasAllInput else { return try reset(id, .violation) }
      streams[id]?.hasAllInput = true
      if stream.isAnswered { streams[id] = nil }
      return .data(stream: id, [], isEnd: true)
    }
    lastBegun = id
    guard streams.count < limits.streamsMax, !isGoingAway else {
      return try reset(id, .refusedStream)
    }
    guard let request = HTTP2Request(fields) else { return try reset(id, .violation) }
    (streams[id], lastAccepted) = (Stream(hasAllInput: isEnd), id)
    return .request(stream: id, request, isEnd: isEnd)
  }

  private mutating func takeData(_ frame: HTTP2Frame) throws(HTTP2Error) -> Event {
    try checkBegun(frame.stream)
    let (bytes, isEnd): (ArraySlice<UInt8>, Bool) = (
      try frame.content(), frame.flags.contains(.endStream)
    )
    consumed += frame.payload.count
    if consumed >= Self.receiveWindows.connection / 2 {
      grant(consumed, on: 0)
      consumed = 0
    }
    // The client may not know yet that the stream has ended.
    guard let place = streams.index(forKey: frame.stream) else { return .control }
    guard !streams.values[place].hasAllInput else { return try reset(frame.stream, .streamClosed) }
    streams.values[place].hasAllInput = isEnd
    streams.values[place].consumed += frame.payload.count
    renewWindow(of: frame.stream, at: place)
    if isEnd, streams.values[place].isAnswered { streams.remove(at: place) }
    return .data(stream: frame.stream, bytes, isEnd: isEnd)
  }

  /// Makes the client stop sending on a stream once its window is used, or lets it go on.
  /// - Parameter mayWiden: whether that window may grow from now on.
  package mutating func hold(_ id: Int, _ isHeld: Bool, mayWiden: Bool = false) {
    guard let place = streams.index(forKey: id) else { return }
    streams.values[place].isHeld = isHeld
    streams.values[place].mayWiden = mayWiden
    renewWindow(of: id, at: place)
  }

  private mutating func renewWindow(of id: Int, at place: Dictionary<Int, Stream>.Index) {
    let used: Int = streams.values[place].consumed
    let size: Int = streams.values[place].receiveWindow
    guard used >= size / 2, !streams.values[place].isHeld else { return }
    let next: Int = streams.values[place].mayWiden ? Self.receiveWindows.stream : size
    grant(used + next - size, on: id)
    streams.values[place].receiveWindow = next
    streams.values[place].consumed = 0
  }

  private mutating func grant(_ bytes: Int, on stream: Int) {
    output.appendHead(.windowUpdate, stream: stream, count: 4)
    output.append(bigEndian: bytes, count: 4)
  }

  /// Ends a stream because of the client's mistake.
  private mutating func reset(_ id: Int, _ code: HTTP2Error.Code) throws(HTTP2Error) -> Event {
    writeReset(id, code)
    if streams[id] == nil { try countReset() }
    return try drop(id)
  }

  private mutating func drop(_ id: Int) throws(HTTP2Error) -> Event {
    guard let stream = remove(id) else { return .control }
    if !stream.hasResponse { try countReset() }
    return .reset(stream: id)
  }

  /// Breaks a stream off, without what still waits of its response.
  package mutating func abort(_ id: Int, _ code: HTTP2Error.Code) {
    if remove(id) != nil { writeReset(id, code) }
  }

  private mutating func remove(_ id: Int) -> Stream? {
    guard let stream = streams.removeValue(forKey: id) else { return nil }
    unsentBytes -= stream.unsent.count - stream.sent
    blocked.remove(id)
    // Those that wait for the connection's window would otherwise pile up.
    if waiting.count > 2 * streams.count + 64 {
      waiting.append(contentsOf: waiting.removeAll().filter { [streams] in streams[$0] != nil })
    }
    return stream
  }

  /// Such a stream has caused work, and does not count as open (CVE-2023-44487).
  private mutating func countReset() throws(HTTP2Error) {
    resets.count += 1
    guard resets.count <= limits.resetsMax else {
      throw HTTP2Error(.enhanceYourCalm, "more than \(limits.resetsMax) streams reset in a second")
    }
  }

  // Windows for responses.

  private mutating func takeSettings(_ payload: ArraySlice<UInt8>) throws(HTTP2Error) {
    for offset in stride(from: 0, to: payload.count, by: 6) {
      let name: Int = payload.bigEndian(at: offset, count: 2)
      let value: Int = payload.bigEndian(at: offset + 2, count: 4)
      switch (name, value) {
      case (1, _): owesTableSize = true
      case (4, ...Self.windowMax):
        initialWindow = value
        waiting.append(contentsOf: blocked.sorted())
        blocked = []
      case (4, _): throw HTTP2Error(.flowControl, "the initial window is too large")
      case (2, 2...), (5, ..<HTTP2Frame.payloadBytesMax), (5, (1 << 24)...):
        throw HTTP2Error(.violation, "the setting \(name) cannot be \(value)")
      default: break
      }
    }
    isOpen = true
    output.appendHead(.settings, .acknowledgment, count: 0)
  }

  private mutating func takeWindow(_ frame: HTTP2Frame) throws(HTTP2Error) -> Event {
    let (id, more): (Int, Int) = (
      frame.stream, frame.payload.bigEndian(at: 0, count: 4) & Self.windowMax
    )
    if id == 0 {
      window += more
      guard more > 0, window <= Self.windowMax else {
        throw HTTP2Error(more > 0 ? .flowControl : .violation, "the window cannot grow by \(more)")
      }
      return .control
    }
    try checkBegun(id)
    guard let credit = streams[id]?.credit else { return .control }
    guard more > 0, initialWindow + credit + more <= Self.windowMax else {
      return try reset(id, more > 0 ? .flowControl : .violation)
    }
    streams[id]?.credit += more
    if blocked.remove(id) != nil { waiting.append(id) }
    return .control
  }
}
