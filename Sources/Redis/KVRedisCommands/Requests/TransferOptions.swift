/// What a client has said with REPLCONF about the RDB file that it will ask for with SYNC.
package struct TransferOptions: Hashable, Sendable {
  /// Whether the file may end with a mark, so that its length need not be known at its start.
  private var acceptsMark: Bool = false
  /// Whether the client expects no stream of changes after the file.
  private var wantsOnlyFile: Bool = false
  /// Whether the file has keys, and not only functions.
  package private(set) var wantsKeys: Bool = true

  package init() {}

  /// Takes the names and values of one REPLCONF.
  package mutating func take(_ words: [[UInt8]]) throws(CommandError) {
    guard words.count.isMultiple(of: 2) else { throw .syntax }
    for place in stride(from: 0, to: words.count, by: 2) {
      switch (option(words[place]), option(words[place + 1])) {
      case ("capa", let name): acceptsMark = acceptsMark || name == "eof"
      case ("rdb-only", let value): wantsOnlyFile = value == "1"
      case ("rdb-filter-only", "functions"): wantsKeys = false
      case ("version", _): break
      case ("listening-port", _), ("ip-address", _), ("rdb-filter-only", _): throw Self.noStream
      default: throw CommandError("ERR Unrecognized REPLCONF option: ", bytes: words[place])
      }
    }
  }

  /// Throws unless SYNC can send what the client expects.
  package func check() throws(CommandError) {
    guard acceptsMark, wantsOnlyFile else { throw Self.noStream }
  }

  private static let noStream: CommandError = CommandError(
    "ERR this server sends no stream of changes. For a file with all keys, use --rdb of redis-cli "
      + "6.2 or later, or 'shardkv-cli export --format rdb'")
}
