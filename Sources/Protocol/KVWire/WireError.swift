import KVJSON

/// Why the bytes of a connection are invalid. Only that connection is closed. The description is
/// sent to the other side as the reason.
package enum WireError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The first byte of a frame is not a known kind of message.
  case unknownKind(UInt8)
  case unsupportedVersion(UInt8)
  /// The header's own checksum is wrong, so its lengths cannot be trusted.
  case headerDamaged
  case jsonTooLong(bytes: Int, limit: Int)
  case tailTooLong(bytes: Int, limit: Int)
  case checksumMismatch(expected: UInt32, found: UInt32)
  /// The frame is intact, but its content is no valid message.
  case badDocument(JSONError)

  package var description: String {
    switch self {
    // The first bytes of a handshake, and of an alert (RFC 8446, section 5.1).
    case .unknownKind(0x15), .unknownKind(0x16): "the other side uses TLS, but this port does not"
    case .unknownKind(let kind):
      "unknown kind of frame, 0x\(String(kind, radix: 16)): the other side does not seem to use "
        + "shardkv's protocol"
    case .unsupportedVersion(let version):
      "frame version \(version) is not supported; this side supports \(FrameHeader.version)"
    case .headerDamaged:
      "the frame header is damaged, or the other side does not use shardkv's protocol"
    case .jsonTooLong(let bytes, let limit):
      "a frame has \(bytes) bytes of JSON, above the limit of \(limit)"
    case .tailTooLong(let bytes, let limit):
      "a frame has a tail of \(bytes) bytes, above the limit of \(limit)"
    case .checksumMismatch(let expected, let found):
      "a frame is damaged: its checksum is \(found), but its header says \(expected)"
    case .badDocument(let error): error.description
    }
  }
}
