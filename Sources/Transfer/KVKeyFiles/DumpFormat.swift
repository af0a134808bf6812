import KVJSON
import KVRDB
import KVRESP
import KVRedisCommands

/// The file formats of `export` and `import`.
package enum DumpFormat: String, CaseIterable {
  /// One JSON document per line.
  case jsonl
  /// Redis commands for `redis-cli --pipe`.
  case resp

  /// The beginning of a file whose parts have this database as their base.
  package func bytes(selecting database: Int) -> [UInt8] {
    var writer = ReplyWriter()
    if self == .resp, database != 0 { writer.request(["SELECT", "\(database)"]) }
    return writer.bytes
  }

  /// The part of a file with these keys. Commands begin and end in the database `base`, so that
  /// parts can follow each other; lines have the stored names of the keys.
  package func bytes(_ entries: [StoredKey], base: Int = 0) -> [UInt8] {
    switch self {
    case .jsonl:
      var text = ""
      for entry in entries { text += entry.document.text + "\n" }
      return Array(text.utf8)
    case .resp:
      var writer = ReplyWriter()
      var selected = base
      func select(_ database: Int) {
        if database != selected { writer.request(["SELECT", "\(database)"]) }
        selected = database
      }
      for var entry in entries {
        let database = entry.database
        select(database)
        entry.key.removeFirst(DatabaseNames.prefix(database).count)
        writer.request([], Self.command(entry))
      }
      select(base)
      return writer.bytes
    }
  }

  /// The part of a file with the code of these libraries of functions; `nil`: the format has only
  /// keys.
  package func bytes(libraries: [[UInt8]]) -> [UInt8]? {
    guard self == .resp else { return nil }
    var writer = ReplyWriter()
    for code in libraries { writer.request(["FUNCTION", "LOAD", "REPLACE"], [code]) }
    return writer.bytes
  }

  /// - Parameter expiresAt: in milliseconds since 1970; 0: never.
  static func restore(_ key: [UInt8], _ payload: [UInt8], expiresAt: Int64) -> [[UInt8]] {
    [
      Array("RESTORE".utf8), key, Array("\(expiresAt)".utf8), payload, Array("REPLACE".utf8),
      Array("ABSTTL".utf8),
    ]
  }

  /// The command that restores the key with its expiry time.
  static func command(_ entry: StoredKey) -> [[UInt8]] {
    if let collection = entry.collection {
      return restore(entry.key, RDBPayload.bytes(collection), expiresAt: entry.expiresAt ?? 0)
    }
    let end = entry.expiresAt.map { ["PXAT", "\($0)"].map { Array($0.utf8) } } ?? []
    return [Array("SET".utf8), entry.key, entry.value ?? []] + end
  }
}

extension ReplyWriter {
  /// Requests have the format of an array reply.
  fileprivate mutating func request(_ words: [String], _ arguments: [[UInt8]] = []) {
    array(count: words.count + arguments.count)
    for word in words { bulk(Array(word.utf8)) }
    for argument in arguments { bulk(argument) }
  }
}
