/// Why a connection of HTTP/2 ends.
package struct HTTP2Error: Error, Hashable, Sendable {
  /// RFC 9113, section 7.
  package enum Code: UInt32, Sendable {
    case noError = 0
    case violation = 1
    case internalError = 2
    case flowControl = 3
    case streamClosed = 5
    case frameSize = 6
    case refusedStream = 7
    case compression = 9
    case enhanceYourCalm = 11
  }

  package let code: Code
  /// For people; the client gets it with GOAWAY.
  package let reason: String

  package init(_ code: Code, _ reason: String) { (self.code, self.reason) = (code, reason) }
}

/// What a client may do on one connection. One that exceeds a limit is disconnected, except that a
/// stream above ``streamsMax`` is only refused.
package struct HTTP2Limits: Sendable {
  /// Open streams.
  package var streamsMax: Int = 10_000
  /// The fields of a request, each with 32 bytes more.
  package var fieldBytesMax: Int = 16 << 10
  /// CONTINUATION frames after one HEADERS.
  package var continuationsMax: Int = 8
  /// Streams in one second that are reset, by either side, before they have a response.
  package var resetsMax: Int = 2_000

  package init() {}
}

/// A frame, as it was received (RFC 9113, sections 4 and 6).
struct HTTP2Frame {
  enum Kind: UInt8 {
    case data, headers, priority, reset, settings, pushPromise, ping, goAway, windowUpdate
    case continuation
  }

  struct Flags: OptionSet {
    let rawValue: UInt8
    static var endStream: Self { Self(rawValue: 1) }
    static var acknowledgment: Self { Self(rawValue: 1) }
    static var endHeaders: Self { Self(rawValue: 4) }
    static var padded: Self { Self(rawValue: 8) }
    static var priority: Self { Self(rawValue: 32) }
  }

  static var headBytes: Int { 9 }
  /// The default of SETTINGS_MAX_FRAME_SIZE, which this side neither changes nor exceeds.
  static var payloadBytesMax: Int { 16_384 }

  /// `nil`: an extension, which is ignored.
  let kind: Kind?
  let flags: Flags
  let stream: Int
  let payload: ArraySlice<UInt8>

  /// The frame at the beginning of these bytes; `nil`: it is not complete.
  init?(_ bytes: ArraySlice<UInt8>) throws(HTTP2Error) {
    guard bytes.count >= Self.headBytes else { return nil }
    let count: Int = bytes.bigEndian(at: 0, count: 3)
    guard count <= Self.payloadBytesMax else {
      throw HTTP2Error(.frameSize, "a frame has more than \(Self.payloadBytesMax) bytes")
    }
    guard bytes.count >= Self.headBytes + count else { return nil }
    kind = Kind(rawValue: bytes[bytes.startIndex + 3])
    flags = Flags(rawValue: bytes[bytes.startIndex + 4])
    stream = bytes.bigEndian(at: 5, count: 4) & 0x7FFF_FFFF
    payload = bytes.dropFirst(Self.headBytes).prefix(count)
  }

  /// Throws if its stream or its length is impossible for its kind.
  func validate() throws(HTTP2Error) {
    guard let kind else { return }
    let isOfConnection: Bool = kind == .settings || kind == .ping || kind == .goAway
    guard kind == .windowUpdate || isOfConnection == (stream == 0) else {
      throw HTTP2Error(.violation, "a frame of type \(kind.rawValue) has the stream \(stream)")
    }
    let fits: Bool =
      switch kind {
      case .priority: payload.count == 5
      case .reset, .windowUpdate: payload.count == 4
      case .settings: flags.contains(.acknowledgment) ? payload.isEmpty : payload.count % 6 == 0
      case .ping: payload.count == 8
      case .goAway: payload.count >= 8
      case .data, .headers, .pushPromise, .continuation: true
      }
    guard fits else {
      throw HTTP2Error(.frameSize, "a frame of type \(kind.rawValue) has \(payload.count) bytes")
    }
  }

  /// The payload of DATA or HEADERS without padding and priority.
  func content() throws(HTTP2Error) -> ArraySlice<UInt8> {
    let padding: Int = flags.contains(.padded) ? Int(payload.first ?? 0) : 0
    let before: Int =
      (flags.contains(.padded) ? 1 : 0) + (kind == .headers && flags.contains(.priority) ? 5 : 0)
    guard before + padding <= payload.count else {
      throw HTTP2Error(.violation, "a frame is shorter than its padding")
    }
    return payload.dropFirst(before).dropLast(padding)
  }
}

extension ArraySlice<UInt8> {
  /// The number in so many bytes, which must exist, from an offset on.
  package func bigEndian(at offset: Int, count: Int) -> Int {
    var number: Int = 0
    for place in startIndex + offset..<startIndex + offset + count {
      number = number << 8 | Int(self[place])
    }
    return number
  }
}

extension [UInt8] {
  /// Appends the lowest bytes of a number.
  package mutating func append(bigEndian number: Int, count: Int) {
    Swift.withUnsafeBytes(of: number.bigEndian) { bytes in
      self += UnsafeRawBufferPointer(rebasing: bytes[(bytes.count - count)...])
    }
  }

  /// Appends the head of a frame whose payload has `count` bytes.
  mutating func appendHead(
    _ kind: HTTP2Frame.Kind, _ flags: HTTP2Frame.Flags = [], stream: Int = 0, count: Int
  ) {
    append(bigEndian: count << 16 | Int(kind.rawValue) << 8 | Int(flags.rawValue), count: 5)
    append(bigEndian: stream, count: 4)
  }
}
