import KVAccess
import KVBasics
import KVRESP

/// The latest denials at a node, for ACL LOG. Times are milliseconds since 1970.
package struct DenialLog: Sendable {
  private struct Record: Sendable {
    let denial: Denial
    var client: [UInt8]
    var count: UInt64
    let id: UInt64
    let createdAt: UInt64
    var updatedAt: UInt64
  }

  /// Redis' default for `acllog-max-len`.
  private static let recordsMax = 128
  /// As in Redis, equal denials within this time are one entry.
  private static let groupingMilliseconds: UInt64 = 60_000
  private static let clientBytesMax = 1 << 10

  /// The newest first.
  private var records: [Record] = []
  private var nextID: UInt64 = 0

  package init() {}

  /// - Parameter client: fields as in CLIENT LIST.
  package mutating func add(_ denial: Denial, client: [UInt8], now: UInt64) {
    let place = records.firstIndex {
      $0.denial == denial && now <= $0.updatedAt.addingClamped(Self.groupingMilliseconds)
    }
    var record =
      place.map { records.remove(at: $0) }
      ?? Record(denial: denial, client: [], count: 0, id: nextID, createdAt: now, updatedAt: now)
    if place == nil { nextID += 1 }
    (record.client, record.updatedAt) = (Array(client.prefix(Self.clientBytesMax)), now)
    record.count += 1
    records.insert(record, at: 0)
    if records.count > Self.recordsMax { records.removeLast() }
  }

  /// Adds the entries of another replica of the machine.
  package mutating func add(_ other: DenialLog) {
    records = (records + other.records).sorted { $0.updatedAt > $1.updatedAt }
  }

  package mutating func removeAll() { records = [] }

  /// The answer to ACL LOG, with at most `count` entries.
  package func reply(count: Int, now: UInt64) -> RESPReply {
    func number(_ value: UInt64) -> RESPReply { .integer(Int64(clamping: value)) }
    return .array(
      records.prefix(count).map { record in
        let denial = record.denial
        return .fields([
          ("count", number(record.count)), ("reason", .bulk(denial.cause.rawValue)),
          ("context", .bulk(denial.context.rawValue)), ("object", .bulk(denial.object)),
          ("username", .bulk(denial.user)),
          ("age-seconds", .double(Double(now - min(now, record.updatedAt)) / 1_000)),
          ("client-info", .bulk(record.client)), ("entry-id", number(record.id)),
          ("timestamp-created", number(record.createdAt)),
          ("timestamp-last-updated", number(record.updatedAt)),
        ])
      })
  }

  /// For another replica of the machine, which runs the same program.
  package func write(to writer: inout ByteWriter) {
    writer.varint(records.count)
    for record in records {
      writer.text(record.denial.cause.rawValue)
      writer.text(record.denial.context.rawValue)
      for bytes in [record.denial.object, record.denial.user, record.client] { writer.blob(bytes) }
      for number in [record.count, record.id, record.createdAt, record.updatedAt] {
        writer.u64(number)
      }
    }
  }

  package init(from reader: inout ByteReader) throws(ByteError) {
    for _ in 0..<(try reader.count("denials", limit: Self.recordsMax)) {
      guard let cause = Denial.Cause(rawValue: try reader.text("cause")),
        let context = Denial.Context(rawValue: try reader.text("context"))
      else { throw .malformed(field: "denial", offset: reader.offset) }
      let denial = Denial(cause, try reader.blob("object"), user: try reader.blob("user"))
      records.append(
        Record(
          denial: denial.arriving(by: context), client: try reader.blob("client"),
          count: try reader.u64("count"), id: try reader.u64("id"),
          createdAt: try reader.u64("time"), updatedAt: try reader.u64("time")))
    }
  }
}
