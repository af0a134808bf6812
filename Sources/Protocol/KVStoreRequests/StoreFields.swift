import KVBasics
import KVDataCommands
import KVRESP
import KVShardMap

/// Fields that several kinds of requests and results contain.
extension ByteReader {
  mutating func blobs(_ field: String) throws(ByteError) -> [[UInt8]] {
    var list: [[UInt8]] = []
    for _ in 0..<(try count(field, limit: remaining)) { list.append(try blob(field)) }
    return list
  }

  mutating func optionalBlob(_ field: String) throws(ByteError) -> [UInt8]? {
    try u8(field) == 1 ? try blob(field) : nil
  }

  /// Scripts return tables in tables.
  private static let replyLimits: ReplyLimits = {
    var limits = ReplyLimits(
      bulkBytesMax: Limits.commandBytesMax, elementsMax: 1 << 23, depthMax: 128)
    limits.isFromNode = true
    return limits
  }()

  mutating func reply() throws(ByteError) -> RESPReply {
    let range = try place("answer")
    if let common = bytes.withUnsafeBytes({ Self.commonReply(.init(rebasing: $0[range])) }) {
      return common
    }
    var parser = ReplyParser(limits: Self.replyLimits)
    parser.append(Array(bytes[range]))
    guard let reply = try? parser.next() else {
      throw .malformed(field: "answer", offset: offset)
    }
    return ReplyBudget.restoringCause(of: reply)
  }

  private static let ok = RESPReply.ok

  /// Reads OK, a number or a string, for which a parser would cost more than their commands.
  private static func commonReply(_ text: UnsafeRawBufferPointer) -> RESPReply? {
    if text.count == 5, text.elementsEqual("+OK\r\n".utf8) { return ok }
    guard let end = text.firstIndex(of: 0x0D), end > 1,
      let number = strictInteger(UnsafeRawBufferPointer(rebasing: text[1..<end]))
    else { return nil }
    if text[0] == UInt8(ascii: ":"), end + 2 == text.count { return .integer(number) }
    guard text[0] == UInt8(ascii: "$"), number >= 0, number == text.count - end - 4 else {
      return nil
    }
    return .bulk(Array(UnsafeRawBufferPointer(rebasing: text[end + 2..<text.count - 2])))
  }
}
