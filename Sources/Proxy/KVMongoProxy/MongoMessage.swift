import KVChecksums

/// One message of MongoDB's wire protocol: its header and the position of its document. The input
/// is not trusted.
struct MongoMessage {
  static let headerBytes = 16

  enum Operation: Int {
    /// An answer to ``query``.
    case reply = 1
    /// The first message of older drivers.
    case query = 2004
    /// All other messages.
    case message = 2013
  }

  let operation: Operation
  /// The length in bytes, including the header.
  let length: Int

  /// Reads the header; `nil` if it is incomplete or has another type.
  init?(_ bytes: [UInt8]) {
    guard let length = bytes.int32(at: 0), length >= Self.headerBytes,
      let operation = bytes.int32(at: 12).flatMap({ Operation(rawValue: $0) })
    else { return nil }
    self.length = length
    self.operation = operation
  }

  /// The command, or the answer to one; `nil` while the message is incomplete.
  func document(in bytes: [UInt8]) -> BSONDocument? {
    guard length <= bytes.count else { return nil }
    switch operation {
    case .reply: return BSONDocument(bytes, at: 36, end: length)
    case .message:
      // After the flags comes the type of the first section: a document.
      guard length > 20, bytes[20] == 0 else { return nil }
      return BSONDocument(bytes, at: 21, end: length)
    case .query:
      // After the flags come the name of a collection and two numbers.
      guard length > 20, let end = bytes[20..<length].firstIndex(of: 0) else { return nil }
      return BSONDocument(bytes, at: end + 9, end: length)
    }
  }

  /// Whether the message ends with a checksum.
  private func hasChecksum(_ bytes: [UInt8]) -> Bool {
    operation == .message && length >= 24 && bytes.uint32(at: 16) & 1 == 1
  }

  /// Appends a field, given as bytes with type and name, to the document, and corrects all lengths
  /// and the checksum.
  /// - Returns: whether it was possible; otherwise nothing has changed.
  @discardableResult
  func append(_ field: [UInt8], toDocumentIn bytes: inout [UInt8]) -> Bool {
    guard let range = document(in: bytes)?.range else { return false }
    let end = length - 4
    let isChecked = hasChecksum(bytes)
    // A damaged message must not get a valid checksum.
    if isChecked, CRC32C.checksum(bytes, in: 0..<end) != bytes.uint32(at: end) { return false }
    bytes.insert(contentsOf: field, at: range.upperBound - 1)
    bytes.set(UInt32(range.count + field.count), at: range.lowerBound)
    bytes.set(UInt32(length + field.count), at: 0)
    if isChecked {
      let newEnd = end + field.count
      bytes.set(CRC32C.checksum(bytes, in: 0..<newEnd), at: newEnd)
    }
    return true
  }
}
