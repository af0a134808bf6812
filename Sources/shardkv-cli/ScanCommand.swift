import KVArguments
import KVBasics
import KVJSON
import KVKeyFiles
import KVTransfers

/// Commands for all keys.
let bulkCommands = [
  Command(
    "scan", operands: "[PREFIX]", count: 0...1, summary: "Print all keys with their values.",
    flags: [
      Flag("limit", value: "N", help: "Stop after N keys."),
      Flag("keys-only", help: "Print only the keys."),
      databaseFlag,
    ],
    details: """
      Each line has the key, a tab and the value. Text with special characters is printed as a JSON
      string, such as "two\\nlines", and bytes that are not UTF-8 as {"b64":"…"}. With --json each
      line is a document that 'import' can read.
      A key that exists during the whole scan is printed once, even if shards move meanwhile.
      Examples: shardkv-cli scan user: --limit 20
                shardkv-cli scan --keys-only | wc -l
      """),
  exportCommand, importCommand, backupCommand, restoreCommand,
]

extension App {
  func scan() throws -> ExitCode {
    let prefix = try key()
    let limit = try parsed.integer("limit")
    let isWithValues = !parsed.isOn("keys-only")
    var left = limit ?? .max
    if left == 0 { return .done }
    let client = try transferClient(CommandHost(clients))
    var walk = ClusterWalk(
      shardCount: client.configuration.layout.shardCount, prefix: prefix, database: try database(),
      detail: isWithValues ? .values : .keys)
    try walk.run(client) { found, _ throws(Failure) in
      var text = ""
      for entry in found.prefix(left) {
        text += isJSON ? entry.document.text : Self.line(entry)
        text += "\n"
      }
      left -= min(left, found.count)
      if !text.isEmpty { try client.write { [text] in Console.data(Array(text.utf8)) } }
      return left > 0
    }
    return .done
  }

  private static func line(_ entry: StoredKey) -> String {
    let value =
      entry.isTooLarge
      ? "(too many elements)"
      : entry.collection.map { JSON.object($0.fields).text } ?? entry.value.map(plain)
    return plain(entry.key) + (value.map { "\t" + $0 } ?? "")
  }

  /// The text, or JSON if it contains invisible characters or looks like JSON.
  static func plain(_ bytes: [UInt8]) -> String {
    let space = UInt8(ascii: " ")
    let isSeen =
      bytes.allSatisfy { $0 >= space && $0 != 0x7F } && bytes.first ?? space != space
      && bytes.last != space
    let isLikeJSON = ["\"", "{\"b64\":"].contains { bytes.starts(with: $0.utf8) }
    if isSeen, !isLikeJSON, let text = String(validating: bytes, as: UTF8.self) { return text }
    return JSON.bytes(bytes).text
  }
}
