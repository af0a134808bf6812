import KVArguments
import KVJSON
import KVRESP
import KVRedisCommands

/// Recognizes the log of changes that Redis and Valkey append to an append-only file. An import
/// replaces whole keys, so it would take the last changes of a collection for all of it.
///
/// Such a log has no header. One with only commands that other tools write, too, is recognized by
/// its name alone.
package struct AppendOnlyLog {
  /// How to import the keys of an append-only file or folder.
  package static let advice =
    "Start Redis or Valkey with '--appendonly yes' on a copy of its whole folder, send it SAVE, "
    + "and import the dump.rdb that it writes"

  /// How much of a file is examined before its first key is stored.
  private static let headBytesMax = 4 << 20

  /// Whether more bytes are needed before anything may be stored.
  private(set) var isUndecided = true
  private var requests: RequestParser
  private var bytes = 0
  private var commands = 0

  /// - Parameter requests: a parser that has no bytes yet.
  init(_ requests: RequestParser) { self.requests = requests }

  /// Whether this is a line such as `#TS:1700000000`, which `aof-timestamp-enabled` adds.
  static func isTimestamp(_ arguments: [[UInt8]]) -> Bool {
    arguments.count == 1 && arguments[0].starts(with: "#TS:".utf8)
  }

  /// Examines the next bytes of a file of commands.
  /// - Returns: the refusal, if they show that it is a log.
  mutating func examine(_ text: [UInt8], isLast: Bool) -> ImportError? {
    guard isUndecided else { return nil }
    requests.append(text)
    let isInline = bytes == 0 && text.first.map { !"*#".utf8.contains($0) } == true
    bytes += text.count
    isUndecided = false
    if isInline { return nil }
    do {
      while let arguments = try requests.next().map(Array.init) {
        guard let name = arguments.first, !Self.isTimestamp(arguments) else { continue }
        commands += 1
        // Servers begin with SELECT, or with the MULTI around it.
        if commands == 1, !["SELECT", "MULTI"].contains(String(decoding: name, as: UTF8.self)) {
          return nil
        }
        guard Self.isChange(arguments) else { continue }
        return ImportError(
          place: "command \(commands)",
          reason: "\(shown(name)) shows that this is a log of changes, as in an append-only file, "
            + "and not a file of whole keys. \(Self.advice)")
      }
    } catch {
      // The import reports the damage when it gets there.
      return nil
    }
    isUndecided = !isLast && bytes < Self.headBytesMax
    return nil
  }

  private static func isChange(_ arguments: [[UInt8]]) -> Bool {
    let name = ImportParser.name(of: arguments)
    // A log keeps the spelling of its clients, while tools spell all commands like their SELECT.
    if BuiltCollections.names.contains(name) { return arguments[0].contains { $0 >= 0x61 } }
    if ["del", "unlink"].contains(name) { return arguments.count > 2 }
    if ImportParser.supported.contains(name) { return false }
    return (try? CommandTable.standard.command(for: RESPRequest(arguments))) != nil
      && name != "xnack"
  }
}
