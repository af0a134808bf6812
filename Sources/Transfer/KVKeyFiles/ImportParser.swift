import KVArguments
import KVDataCommands
import KVJSON
import KVRDB
import KVRESP
import KVRedisCommands
import KVShardMap
import KVWire

/// A command of a file that stores one key.
package struct ImportItem {
  /// The number of its line or command, from 1.
  package var place: Int
  var command: KeyedCommand
  /// Whether later commands add to the same collection.
  var isFirstOfMany = false
  /// Whether the command's expiry time is over, so that it would delete the key.
  var isOver = false
  /// `false`: the command deletes a key, or changes one that an earlier command has stored.
  var storesKey = true

  /// An estimate that includes overhead.
  var bytes: Int { 64 + command.arguments.cost }
}

/// A mistake in a file with its position.
package struct ImportError: Error, Hashable {
  package var place: String
  package var reason: String

  package init(place: String, reason: String) {
    self.place = place
    self.reason = reason
  }
}

/// Parses files of `export` and other tools. Skips expired keys, because the cluster may have newer
/// values for them.
package struct ImportParser {
  /// A key and a collection of maximum size, with all bytes escaped.
  private static let lineBytesMax = 6 * Limits.commandBytesMax

  /// `nil`: not known before the first byte.
  private(set) var format: DumpFormat?
  private var encoding = SavedText()
  private var lines = SavedLines()
  var requests = RequestParser(
    limits: .known(argumentBytesMax: Limits.valueBytesMax, requestBytesMax: Limits.commandBytesMax))
  var commands = 0
  /// The last SELECT.
  var database = 0
  var held = HeldItems()
  var collections = BuiltCollections()
  private(set) var log: AppendOnlyLog
  /// The collection that has expired last. If only its first fields have, the others follow.
  var lastExpired: [UInt8]?
  /// The first mistake. The rest of the file is ignored.
  var mistake: ImportError?
  private(set) var isWhole = false
  /// The time by the clock for expiry times, in milliseconds since 1970.
  package var now: Int64
  package var expiredCount = 0
  /// Names of unknown fields, in order of appearance.
  package private(set) var ignored: [String] = []

  package private(set) var otherDatabases: Set<Int> = []
  /// The code of the libraries that the file loads with FUNCTION LOAD, in its order.
  package internal(set) var libraries: [[UInt8]] = []

  /// The maximum number of reported names.
  package static let ignoredMax = 20

  package init(format: DumpFormat?, now: Int64) {
    self.format = format
    self.now = now
    log = AppendOnlyLog(requests)
  }

  /// The meaning of an item's number.
  package var unit: String { format == .resp ? "command" : "line" }

  /// Adds bytes of the file. `isLast`: there are no more.
  package mutating func append(_ bytes: [UInt8], isLast: Bool) {
    let text = encoding.decode(bytes, isLast: isLast)
    isWhole = isLast
    if format == nil, let first = text.first {
      format = "*#".utf8.contains(first) ? .resp : .jsonl
    }
    // The last command may lack its newline.
    if format == .resp {
      if let refusal = log.examine(text, isLast: isLast) { mistake = refusal }
      requests.append(isLast ? text + Array("\r\n".utf8) : text)
    } else {
      lines.append(text)
    }
  }

  /// The next key; `nil`: the parser needs more bytes, or has finished.
  package mutating func next() throws(ImportError) -> ImportItem? {
    format == .resp ? try nextCommand() : try nextLine()
  }

  private mutating func nextLine() throws(ImportError) -> ImportItem? {
    while let line = lines.next(isLast: isWhole) {
      if line.allSatisfy({ $0 == 0x20 || $0 == 0x09 }) { continue }
      do {
        guard let command = try command(line) else {
          expiredCount += 1
          continue
        }
        return ImportItem(place: lines.number, command: command)
      } catch {
        throw ImportError(place: "line \(lines.number)", reason: error.description)
      }
    }
    guard lines.openBytes <= Self.lineBytesMax else {
      throw ImportError(
        place: "line \(lines.number + 1)",
        reason:
          "the line is too long for any key and value")
    }
    return nil
  }

  /// `nil`: the key has expired.
  private mutating func command(_ line: ArraySlice<UInt8>) throws(ValueError) -> KeyedCommand? {
    let read = line.withUnsafeBytes { bytes in
      Result { () throws(JSONError) in
        try JSONObject.read(bytes) { object throws(JSONError) in try Self.entry(object) }
      }
    }
    switch read {
    case .success((let entry, var fields)):
      var rest: [String] = []
      let prefix = try databasePrefix(&fields)
      let expiry = try ImportExpiry(fields, now: now, rest: &rest)
      for name in rest where ignored.count < Self.ignoredMax && !ignored.contains(name) {
        ignored.append(name)
      }
      guard let options = expiry.options, let end = expiry.end(now: now) else { return nil }
      var stored = entry
      stored.key = prefix + entry.key
      if entry.collection == nil {
        return try Self.checked(DumpFormat.command(stored) + options, now: now).command
      }
      stored.expiresAt = end
      return try Self.checked(DumpFormat.command(stored), now: now).command
    case .failure(.badJSON(let problem, let offset)):
      throw ValueError("\(problem), at byte \(offset + 1) of the line")
    case .failure(let error): throw ValueError(error.description)
    }
  }

  /// The prefix for keys of a database. redis-dump writes its number as `db`.
  private mutating func databasePrefix(_ fields: inout [LineField]) throws(ValueError) -> [UInt8] {
    guard let place = fields.firstIndex(where: { $0.name == "db" }),
      let number = ImportExpiry.number(fields[place], times: 1)
    else { return [] }
    fields.remove(at: place)
    return DatabaseNames.prefix(try use(database: number))
  }

  /// Throws unless Redis clients can select the database.
  mutating func use(database number: Int64) throws(ValueError) -> Int {
    guard 0..<Int64(DatabaseNames.count) ~= number else {
      throw ValueError("there is no database \(number): the last is \(DatabaseNames.count - 1)")
    }
    if number > 0 { otherDatabases.insert(Int(number)) }
    return Int(number)
  }

  private static func entry(_ object: JSONObject) throws(JSONError) -> (StoredKey, [LineField]) {
    var entry = StoredKey(key: try object.content("key"))
    entry.collection = try RDBValue(object)
    if entry.collection == nil { entry.value = try object.content("value") }
    return (entry, object.fields(except: ["key", "value", "type"]))
  }

  /// Tests the command on an existing key.
  static func checked(
    _ arguments: [[UInt8]], now: Int64
  ) throws(ValueError) -> (command: KeyedCommand, isOver: Bool) {
    let (command, key) = try keyed(arguments)
    var store = ScratchStore()
    let time = UInt64(clamping: now)
    store.put(key, [], now: time)
    if case .error(let text, _) = store.run(command, now: time) { throw ValueError(reason(text)) }
    let deletes = command.description.name == "del" || command.description.name == "unlink"
    return (command, isOver: !deletes && store.content(of: key, now: time) == nil)
  }

  /// Throws unless it is a command for one key that the store accepts.
  static func keyed(
    _ arguments: [[UInt8]]
  ) throws(ValueError) -> (command: KeyedCommand, key: [UInt8]) {
    guard let command = KeyedCommand(arguments), command.keys.count == 1,
      let key = command.keys.first
    else { throw ValueError("the command must have exactly one key") }
    if key.count > Limits.keyBytesMax {
      throw ValueError("the key has \(key.count) bytes; the limit is \(Limits.keyBytesMax)")
    }
    let size = command.size
    if size.longest > Limits.valueBytesMax {
      throw ValueError("the value is larger than \(Limits.valueBytesMax) bytes")
    }
    if size.bytes > Limits.commandBytesMax {
      throw ValueError(
        "the command has \(size.bytes) bytes; the limit is \(Limits.commandBytesMax)")
    }
    return (command, key)
  }
}
