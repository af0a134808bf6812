import KVHTTP2
import KVLinks

/// A call of a client, from its request to its status.
package struct GRPCCallID: Hashable, Comparable, Sendable {
  let connection: ConnectionID
  let stream: Int

  package static func < (left: Self, right: Self) -> Bool {
    (left.connection, left.stream) < (right.connection, right.stream)
  }

  /// Cheaper than the standard hash. The seed keeps clients from choosing streams that collide.
  package func _rawHashValue(seed: Int) -> Int {
    connection._rawHashValue(seed: (seed ^ stream) &* 0x2545_F491_4F6C_DD1D)
  }
}

/// How a call ends.
package struct GRPCStatus: Error, Hashable, Sendable {
  /// A status code of gRPC.
  package let code: UInt8
  package let message: String

  package init(code: UInt8, _ message: String) { (self.code, self.message) = (code, message) }

  package static let ok: Self = Self(code: 0, "")
  static let deadlineExceeded: Self = Self(code: 4, "context deadline exceeded")
  static let overloaded: Self = Self(code: 8, "shardkv: this node has too many requests")
  static let compressed: Self = Self(code: 12, "shardkv: messages must not be compressed")

  /// In the words of gRPC for Go, which clients look for.
  static func tooLarge(_ bytes: Int, limit: Int) -> Self {
    Self(code: 8, "grpc: received message larger than max (\(bytes) vs. \(limit))")
  }

  static func malformed(_ reason: String) -> Self { Self(code: 13, "shardkv: \(reason)") }

  private static let headFields: [HeaderField] = [
    HeaderField(":status", "200"), HeaderField("content-type", "application/grpc"),
  ]
  /// The beginning of each response.
  static let head: HeaderBlock = HeaderBlock(headFields)
  private static let success: HeaderBlock = HeaderBlock([HeaderField("grpc-status", "0")])

  /// - Parameter hasBegun: whether the ``head`` was sent.
  func trailers(hasBegun: Bool) -> HeaderBlock {
    if code == 0, hasBegun { return Self.success }
    let text: [UInt8] = message.utf8.prefix(2_048).flatMap { (byte: UInt8) -> [UInt8] in
      0x20...0x7E ~= byte && byte != 0x25
        ? [byte] : [0x25] + String(0x100 + Int(byte), radix: 16, uppercase: true).utf8.dropFirst()
    }
    return HeaderBlock(
      (hasBegun ? [] : Self.headFields) + [
        HeaderField("grpc-status", "\(code)"),
        HeaderField(name: Array("grpc-message".utf8), value: text),
      ])
  }
}

/// What a port knows of a call in progress.
struct GRPCCall: Sendable {
  /// A flag for compression and the length come before each message.
  static var prefixBytes: Int { 5 }

  /// In monotonic nanoseconds.
  let deadline: UInt64
  var messageBytesMax: Int
  /// Whether it may have any number of requests. Otherwise its one is returned at its end.
  var isStreaming: Bool = false
  /// Whether it is another request of HTTP, whose content has no messages.
  var isPlain = false
  /// Whether it is a call of gRPC that was not admitted.
  var isStranger = false
  /// Whether the head of its response was sent.
  var hasBegun: Bool = false
  var isCongested: Bool = false
  /// Whether it is among the port's ``Uploads``.
  var isUpload = false
  /// The beginning of the next message.
  private(set) var partial: [UInt8] = []

  init(deadline: UInt64, messageBytesMax: Int) {
    (self.deadline, self.messageBytesMax) = (deadline, messageBytesMax)
  }

  /// The length of the message that is arriving; 0: unknown.
  var announcedBytes: Int {
    partial.count < Self.prefixBytes ? 0 : partial[...].bigEndian(at: 1, count: 4)
  }

  /// Takes content of the request, and returns the messages that are complete.
  mutating func take(_ bytes: ArraySlice<UInt8>, isEnd: Bool) throws(GRPCStatus) -> [[UInt8]] {
    if !partial.isEmpty { partial += bytes }
    var rest: ArraySlice<UInt8> = partial.isEmpty ? bytes : partial[...]
    var messages: [[UInt8]] = []
    while rest.count >= Self.prefixBytes {
      guard rest.first == 0 else { throw .compressed }
      let count: Int = rest.bigEndian(at: 1, count: 4)
      guard count <= messageBytesMax else { throw .tooLarge(count, limit: messageBytesMax) }
      guard isStreaming || rest.count <= Self.prefixBytes + count else {
        throw .malformed("this call takes only one request")
      }
      guard rest.count >= Self.prefixBytes + count, isStreaming || isEnd else { break }
      messages.append(Array(rest.dropFirst(Self.prefixBytes).prefix(count)))
      rest = rest.dropFirst(Self.prefixBytes + count)
    }
    if partial.isEmpty || !messages.isEmpty { partial = Array(rest) }
    guard !isEnd || partial.isEmpty && (isStreaming || !messages.isEmpty) else {
      throw .malformed("the request ends before its message is complete")
    }
    return messages
  }

  /// The nanoseconds in the value of `grpc-timeout`, at most ten years; `nil`: it is malformed.
  static func timeout(_ value: [UInt8]) -> UInt64? {
    let unit: UInt64? =
      switch value.last.map(Unicode.Scalar.init) {
      case "H"?: 3_600_000_000_000
      case "M"?: 60_000_000_000
      case "S"?: 1_000_000_000
      case "m"?: 1_000_000
      case "u"?: 1_000
      case "n"?: 1
      default: nil
      }
    let digits: ArraySlice<UInt8> = value.dropLast()
    guard let unit, 1...8 ~= digits.count, digits.allSatisfy({ 0x30...0x39 ~= $0 }) else {
      return nil
    }
    let count: UInt64 = digits.reduce(0) { $0 * 10 + UInt64($1 - 0x30) }
    return min(count, 315_576_000_000_000_000 / unit) * unit
  }
}
