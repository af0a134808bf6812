import KVRDB
import KVRESP
import KVShardMap

/// Finds the ``KeyDigest`` of a key that is too large for DUMP, by reading its elements in pages.
/// The result is the same as for a payload. If clients change the key meanwhile, it may be any.
package struct PagedDigest {
  /// Returns the reply to a command, in the form of RESP2.
  package typealias Server = ([[UInt8]]) throws -> RESPReply

  /// A reply that does not fit the command, as after the key has got another type.
  private struct BadReply: Error {
    let reply: RESPReply
  }

  /// Pages grow until they have about so many bytes or elements.
  private static let (pageBytes, pageCountMax): (Int, Int) = (4 << 20, 2_048)

  private let key: [UInt8]
  private let server: Server
  private var pageCount: Int = 1
  private var sum: UInt64 = 0

  private init(key: [UInt8], server: @escaping Server) { (self.key, self.server) = (key, server) }

  /// Throws what `server` throws.
  package static func of(_ key: [UInt8], at server: @escaping Server) throws -> KeyDigest {
    var reader = PagedDigest(key: key, server: server)
    do {
      return try reader.read()
    } catch let bad as BadReply {
      guard case .error(let text, _) = bad.reply else { return .unreadable("unexpected reply") }
      return .unreadable(String(decoding: text.prefix(300), as: UTF8.self))
    }
  }

  private mutating func read() throws -> KeyDigest {
    let type = try text(ask("TYPE"))
    switch type {
    case "none": return .missing
    case "string":
      guard try integer(ask("STRLEN")) <= Limits.valueBytesMax else { return .foreign }
      add(.string(try bytes(ask("GET"))))
    case "list": try readList()
    case "zset": try readSortedSet()
    case "set", "hash": try scan(isHash: type == "hash")
    case "stream": try readStream()
    default: return .foreign
    }
    let deadline = try integer(ask("PEXPIRETIME"))
    return deadline == -2 ? .missing : .value(type: type, content: sum, deadline: deadline)
  }

  private mutating func add(_ part: RDBValue) { sum &+= KeyDigest.summary(part).content }

  private mutating func readList() throws {
    var start = 0
    while case let items = try page("LRANGE", { ["\(start)", "\(start + $0 - 1)"] }), !items.isEmpty
    {
      sum &+= KeyDigest.summary(list: try items.map(bytes), from: start)
      start += items.count
    }
  }

  private mutating func readSortedSet() throws {
    var start = 0
    while true {
      let items = try page("ZRANGE") { ["\(start)", "\(start + $0 - 1)", "WITHSCORES"] }
      let members = try pairs(items).map { name, digits in
        guard let score = Double(try text(digits)) else { throw BadReply(reply: digits) }
        return RDBValue.Member(try bytes(name), score)
      }
      if members.isEmpty { return }
      add(.sortedSet(members))
      start += members.count
    }
  }

  private mutating func scan(isHash: Bool) throws {
    var cursor = "0"
    repeat {
      let parts = try page(isHash ? "HSCAN" : "SSCAN", least: 2) { [cursor, "COUNT", "\($0)"] }
      let items = try list(parts[1])
      if !items.isEmpty { add(try isHash ? .hash(fields(items)) : .set(items.map(bytes))) }
      cursor = try text(parts[0])
    } while cursor != "0"
  }

  /// Names and values with their deadlines, without those that have expired.
  private func fields(_ items: [RESPReply]) throws -> [RDBValue.Field] {
    let fields = try pairs(items).map { RDBValue.Field(try bytes($0), try bytes($1)) }
    let reply = try ask("HPEXPIRETIME", words(["FIELDS", "\(fields.count)"]) + fields.map(\.name))
    // Before Redis 7.4, fields have no deadlines.
    if case .error(let text, _) = reply, text.starts(with: "ERR unknown command".utf8) {
      return fields
    }
    return try zip(fields, list(reply, least: fields.count).map(integer)).compactMap {
      $1 == -2 ? nil : RDBValue.Field($0.name, $0.value, deadline: UInt64(max(0, $1)))
    }
  }

  private mutating func readStream() throws {
    let facts = try ask("XINFO STREAM")
    sum &+= KeyDigest.summary(
      last: try id(field("last-generated-id", of: facts)),
      added: UInt64(bitPattern: try integer(field("entries-added", of: facts))))
    var start: String? = "-"
    while let from = start {
      let entries = try page("XRANGE") { [from, "+", "COUNT", "\($0)"] }.map { item in
        let parts = try list(item, least: 2)
        return RDBStream.Entry(try id(parts[0]), try list(parts[1]).map(bytes))
      }
      for entry in entries { sum &+= KeyDigest.summary(entry) }
      start = bound(after: entries.last?.id)
    }
    for group in try list(ask("XINFO GROUPS")) {
      let name = try bytes(field("name", of: group))
      sum &+= KeyDigest.summary(group: name, last: try id(field("last-delivered-id", of: group)))
      try readPending(of: name)
    }
  }

  private mutating func readPending(of group: [UInt8]) throws {
    var start: String? = "-"
    while let from = start {
      start = nil
      for item in try list(ask("XPENDING", [group] + words([from, "+", "\(Self.pageCountMax)"]))) {
        let parts = try list(item, least: 2)
        let entry = try id(parts[0])
        sum &+= KeyDigest.summary(group: group, pending: entry, consumer: try bytes(parts[1]))
        start = bound(after: entry)
      }
    }
  }

  /// Where the next page of a stream begins; `nil`: there is none.
  private func bound(after last: RDBStream.ID?) -> String? {
    last.flatMap { $0 == RDBStream.ID(.max, .max) ? nil : "(\($0.time)-\($0.number)" }
  }

  // Requests and replies.

  /// - Parameter arguments: those after the key, for a page of so many elements.
  private mutating func page(_ command: String, least: Int = 0, _ arguments: (Int) -> [String])
    throws -> [RESPReply]
  {
    var reply = try ask(command, words(arguments(pageCount)))
    // After small elements, large ones can make the reply too long.
    if reply.isError, pageCount > 1 {
      (pageCount, reply) = (1, try ask(command, words(arguments(1))))
    }
    let fitting = pageCount * Self.pageBytes / max(1, size(of: reply))
    pageCount = max(1, min(fitting, 2 * pageCount, Self.pageCountMax))
    return try list(reply, least: least)
  }

  private func ask(_ command: String, _ arguments: [[UInt8]] = []) throws -> RESPReply {
    try server(command.split(separator: " ").map { Array($0.utf8) } + [key] + arguments)
  }

  private func words(_ texts: [String]) -> [[UInt8]] { texts.map { Array($0.utf8) } }

  private func size(of reply: RESPReply) -> Int {
    switch reply {
    case .bulk(let bytes): bytes.count
    case .array(let items): items.reduce(0) { $0 + size(of: $1) }
    default: 0
    }
  }

  private func list(_ reply: RESPReply, least: Int = 0) throws -> [RESPReply] {
    guard case .array(let items) = reply, items.count >= least else { throw BadReply(reply: reply) }
    return items
  }

  private func pairs(_ items: [RESPReply]) -> [(RESPReply, RESPReply)] {
    stride(from: 1, to: items.count, by: 2).map { (items[$0 - 1], items[$0]) }
  }

  private func field(_ name: String, of reply: RESPReply) throws -> RESPReply {
    try pairs(list(reply)).first { $0.0 == .bulk(name) }?.1 ?? .null
  }

  private func bytes(_ reply: RESPReply) throws -> [UInt8] {
    switch reply {
    case .bulk(let bytes), .simple(let bytes): return bytes
    default: throw BadReply(reply: reply)
    }
  }

  private func text(_ reply: RESPReply) throws -> String {
    String(decoding: try bytes(reply), as: UTF8.self)
  }

  private func integer(_ reply: RESPReply) throws -> Int64 {
    guard case .integer(let number) = reply else { throw BadReply(reply: reply) }
    return number
  }

  private func id(_ reply: RESPReply) throws -> RDBStream.ID {
    let parts = try text(reply).split(separator: "-").compactMap { UInt64($0) }
    guard parts.count == 2 else { throw BadReply(reply: reply) }
    return RDBStream.ID(parts[0], parts[1])
  }
}

extension RESPReply {
  /// The reply as a client of RESP2 reads it.
  package var inVersionTwo: RESPReply {
    var (writer, parser) = (ReplyWriter(), ReplyParser())
    writer.write(self)
    parser.append(writer.bytes)
    return (try? parser.next()) ?? .error("ERR the reply is too long")
  }
}
