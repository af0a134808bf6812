import KVRESP

/// The last section of INFO, which counts the keys of each database. Scripts and transactions take
/// it from their own state, and all other sections from a node.
package enum KeyspaceSection {
  private static let title = Array("# Keyspace\r\n".utf8)

  /// The section for these databases, with its title.
  package static func text(of databases: [InfoFacts.Database]) -> [UInt8] {
    databases.reduce(into: title) { text, database in
      text += "db\(database.number):keys=\(database.keys),expires=\(database.withDeadline),".utf8
      text += "avg_ttl=\(database.meanLifeMilliseconds),".utf8
      text += "subexpiry=\(database.withFieldDeadlines)\r\n".utf8
    }
  }

  /// The reply to INFO with another such section. It is unchanged if it has none, or if `section`
  /// is not a bulk string.
  package static func replacing(in reply: RESPReply, with section: RESPReply) -> RESPReply {
    guard case .verbatim(_, let text) = reply, case .bulk(let section) = section,
      let start = text.lastIndex(of: UInt8(ascii: "#")), text[start...].starts(with: title)
    else { return reply }
    return .text(text[..<start] + section)
  }
}

extension RESPReply {
  /// Text for people, which version 3 of the protocol marks as such.
  package static func text(_ bytes: [UInt8]) -> RESPReply {
    .verbatim(format: Array("txt".utf8), bytes)
  }
}
