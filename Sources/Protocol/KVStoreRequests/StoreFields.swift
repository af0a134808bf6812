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
    var parser = ReplyParser(limits: Self.replyLimits)
    parser.append(try blob("answer"))
    guard let reply = try? parser.next() else {
      throw .malformed(field: "answer", offset: offset)
    }
    return ReplyBudget.restoringCause(of: reply)
  }
}
