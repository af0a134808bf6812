/// What a parser gives of the body of a message.
package enum HTTPBodyPart: Sendable {
  /// The next bytes, at least one.
  case bytes([UInt8])
  /// The message is complete. Only a chunked one can have trailers.
  case end(trailers: HTTPFields)
}

/// Reads the body of a message in each framing, piece by piece.
struct BodyReader: Sendable {
  private var stage: Stage
  private let bytesMax: Int
  /// Bytes that the chunks to come may have.
  private var bytesLeft: Int
  private var extensionBytesLeft: Int
  /// Whether the end of the message was read.
  private(set) var isOver = false

  private enum Stage: Sendable {
    /// So many bytes of the body are still to come.
    case bytes(Int)
    case untilClose
    case chunkSize
    /// So many bytes of a chunk are still to come.
    case chunk(Int)
    /// The line end after a chunk.
    case chunkEnd
    case trailers
  }

  /// - Parameter bytesMax: How many bytes all chunks may have together.
  init(_ framing: HTTPFraming, limits: HTTPLimits, bytesMax: Int) {
    stage =
      switch framing {
      case .none: .bytes(0)
      case .length(let length): .bytes(length)
      case .chunked: .chunkSize
      case .untilClose: .untilClose
      }
    self.bytesMax = bytesMax
    bytesLeft = bytesMax
    extensionBytesLeft = limits.chunkExtensionBytesMax
  }

  /// Whether the end of the connection is that of the body.
  var endsWithConnection: Bool { if case .untilClose = stage { true } else { false } }

  /// The next part, or `nil` until more bytes have come.
  ///
  /// - Parameter fields: has read the head, and reads the trailers.
  mutating func next(
    _ input: inout InputBuffer, _ fields: inout FieldReader
  ) throws(HTTPError) -> HTTPBodyPart? {
    while true {
      switch stage {
      case .bytes(0):
        isOver = true
        return .end(trailers: HTTPFields())
      case .bytes(let left):
        guard input.count > 0 else { return nil }
        let piece = input.take(left)
        stage = .bytes(left - piece.count)
        return .bytes(piece)
      case .untilClose: return input.count > 0 ? .bytes(input.take(.max)) : nil
      case .chunkSize:
        guard let size = try chunkSize(&input) else { return nil }
        stage = size > 0 ? .chunk(size) : .trailers
        if size == 0 { fields = fields.forTrailers }
      case .chunk(let left):
        guard input.count > 0 else { return nil }
        let piece = input.take(left)
        stage = left > piece.count ? .chunk(left - piece.count) : .chunkEnd
        return .bytes(piece)
      case .chunkEnd:
        let end = try input.line(
          bytesMax: 0, isStrict: true,
          orThrow: .badRequest("badChunk", "a chunk is longer than it says"))
        guard end != nil else { return nil }
        input.drop()
        stage = .chunkSize
      case .trailers:
        guard let trailers = try fields.next(&input) else { return nil }
        isOver = true
        return .end(trailers: trailers)
      }
    }
  }

  /// Writes the next bytes if there are few, and they arrived together with others. To take them
  /// out would need memory of their own.
  ///
  /// - Returns: how many were written.
  mutating func move(_ input: inout InputBuffer, to writer: inout HTTPWriter) -> Int {
    guard case .bytes(let left) = stage, input.offset > 0 else { return 0 }
    let count = min(left, input.count)
    guard count > 0, count < 4 << 10 else { return 0 }
    let piece = input.offset..<input.offset + count
    input.bytes.withUnsafeBufferPointer {
      writer.write(body: UnsafeBufferPointer(rebasing: $0[piece]))
    }
    input.skip(count)
    stage = .bytes(left - count)
    return count
  }

  /// Reads `size *( ";" extension )`; blanks may follow the size.
  private mutating func chunkSize(_ input: inout InputBuffer) throws(HTTPError) -> Int? {
    guard
      let line = try input.line(
        bytesMax: Self.sizeDigitsMax + extensionBytesLeft, isStrict: true,
        orThrow: Self.extensionsTooLarge)
    else { return nil }
    input.drop()
    let text = input.bytes[line]
    let digits = text.prefix { $0.hexadecimalValue != nil }
    let rest = text[digits.endIndex...]
    let separator = rest.first { !$0.isBlank }
    guard !digits.isEmpty, digits.count <= Self.sizeDigitsMax, rest.allSatisfy({ $0.isOfValue }),
      separator == nil || separator == UInt8(ascii: ";")
    else { throw .badRequest("badChunk", "the size of a chunk is not a hexadecimal number") }
    guard rest.count <= extensionBytesLeft else { throw Self.extensionsTooLarge }
    extensionBytesLeft -= rest.count
    let size = digits.reduce(0) { $0 << 4 | Int($1.hexadecimalValue ?? 0) }
    guard size <= bytesLeft else { throw .bodyTooLarge(limit: bytesMax) }
    bytesLeft -= size
    return size
  }

  /// So many fit into an integer.
  private static let sizeDigitsMax = 15

  private static var extensionsTooLarge: HTTPError {
    HTTPError(
      status: 413, code: "extensionsTooLarge", message: "the extensions of chunks are too long")
  }
}

extension HTTPError {
  package static func bodyTooLarge(limit: Int) -> HTTPError {
    HTTPError(
      status: 413, code: "bodyTooLarge", message: "the body has more than \(limit) bytes")
  }
}
