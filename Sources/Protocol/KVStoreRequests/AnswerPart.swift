import KVBasics
import KVRESP

/// A node's request for the next bytes of a long answer, to the node that has it
/// (``StoreResult/longAnswer(ticket:address:)``).
package struct AnswerPartRequest: Hashable, Sendable {
  package let ticket: UInt64
  /// The number of the part from 1 on. The latest one can be requested again. 0: no more parts are
  /// needed.
  package var number: UInt64
  /// The version of the protocol that the client uses.
  package let version: RESPVersion

  package init(ticket: UInt64, number: UInt64, version: RESPVersion) {
    self.ticket = ticket
    self.number = number
    self.version = version
  }

  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.kindOfWork(.answerPart)
    writer.u64(ticket)
    writer.varint(number)
    writer.varint(version.rawValue)
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    guard try reader.kindOfWork() == .answerPart else { throw reader.wrongKind }
    ticket = try reader.u64("ticket")
    number = try reader.varint("number of a part")
    guard let version = RESPVersion(rawValue: try reader.count("version")) else {
      throw .malformed(field: "version", offset: reader.offset)
    }
    self.version = version
    try reader.finish("request")
  }
}

/// Bytes of a long answer, as the client gets them.
package struct AnswerPart: Hashable, Sendable {
  package var bytes: [UInt8]
  package var isLast: Bool

  package init(bytes: [UInt8], isLast: Bool) {
    self.bytes = bytes
    self.isLast = isLast
  }

  /// The bytes, and then whether they are the last, so that they need not be moved.
  package consuming func encoded() -> [UInt8] {
    bytes.append(isLast ? 1 : 0)
    return bytes
  }

  /// `nil`: the bytes are not a part.
  package init?(encoded: consuming [UInt8]) {
    guard let flag = encoded.popLast(), flag <= 1 else { return nil }
    self.init(bytes: encoded, isLast: flag == 1)
  }
}
