import KVArguments
import KVJSON
import KVRDB
import KVRESP
import KVRedisCommands

/// Files of Redis commands.
extension ImportParser {
  /// The next command that no later one can cancel. Commands before a mistake are returned first.
  mutating func nextCommand() throws(ImportError) -> ImportItem? {
    if log.isUndecided { return nil }
    while true {
      holdCommands()
      // The buffer is full, or the file has ended.
      guard isFull || isWhole || mistake != nil, var item = held.popFirst() else { break }
      guard item.storesKey, let key = item.command.keys.first else { return item }
      if item.isFirstOfMany {
        let whole: KeyedCommand?
        do {
          whole = try collections.take(key, now: now)
        } catch {
          throw ImportError(place: "command \(item.place)", reason: "\(error)")
        }
        guard let command = whole else {
          expiredCount += 1
          continue
        }
        item.command = command
        collections.noteStored(key)
      }
      held.release(key)
      return item
    }
    if let mistake { throw mistake }
    return nil
  }

  /// Reads commands until enough are held back, the bytes run out, or there is a mistake.
  private mutating func holdCommands() {
    do {
      while mistake == nil, let item = try readCommand() {
        if item.isOver, let key = item.command.keys.first { expire(key) } else { held.add(item) }
      }
    } catch {
      mistake = error
    }
  }

  private mutating func expire(_ key: [UInt8]) {
    held.expire(key, at: commands)
    collections.remove(key)
    expiredCount += 1
  }

  private var isFull: Bool { held.isFull || collections.isFull }

  private mutating func readCommand() throws(ImportError) -> ImportItem? {
    let place = "command \(commands + 1)"
    do {
      while !isFull, let arguments = try requests.next().map(Array.init) {
        if AppendOnlyLog.isTimestamp(arguments) { continue }
        commands += 1
        if let item = try item(arguments) { return item }
      }
    } catch let error as ValueError {
      throw ImportError(place: "command \(commands)", reason: error.description)
    } catch let error as ProtocolError {
      throw ImportError(place: place, reason: error.summary)
    } catch {
      throw ImportError(place: place, reason: "\(error)")
    }
    if isWhole, !isFull, requests.bufferedBytes > 0 {
      throw ImportError(place: place, reason: "the file ends in the middle of this command")
    }
    return nil
  }

  private static let storing = ["set", "setex", "psetex", "restore"]
  private static let replacing = storing + ["del", "unlink"]
  private static let expiring = ["expire", "pexpire", "expireat", "pexpireat", "persist"]
  /// What Redis remembers for XADD with IDMP, which is not served. RDB files lose it, too.
  private static let skipped = ["xidmprecord", "xcfgset"]
  static let supported =
    replacing + expiring + BuiltCollections.names + skipped + ["select", "function load"]

  /// The name of a command in lower case, with its subcommand.
  static func name(of arguments: [[UInt8]]) -> String {
    let first = option(arguments.first ?? [])
    let isContainer = ["xgroup", "function"].contains(first) && arguments.count > 1
    return isContainer ? "\(first) \(option(arguments[1]))" : first
  }

  /// `nil`: the command selected a database, has a library, or belongs to an unfinished collection.
  private mutating func item(_ arguments: [[UInt8]]) throws(ValueError) -> ImportItem? {
    let name = Self.name(of: arguments)
    switch name {
    case "select" where arguments.count == 2:
      database = try use(database: Int64(String(decoding: arguments[1], as: UTF8.self)) ?? -1)
    case "function load": try addLibrary(arguments.dropFirst(2))
    case "xnack":
      throw ValueError(
        "a stream has pending entries that XNACK has released: claim or acknowledge them first")
    case _ where Self.skipped.contains(name): break
    case _ where Self.supported.contains(name):
      return try item(name, stored(name == "restore" ? Self.replacing(arguments) : arguments))
    default:
      let names = Self.supported.joined(separator: ", ")
      throw ValueError("\(shown(Array(name.utf8))) is not supported: only \(names)")
    }
    return nil
  }

  /// The same for a command on one key, which has the prefix of its database.
  private mutating func item(
    _ name: String, _ arguments: [[UInt8]]
  ) throws(ValueError) -> ImportItem? {
    let (command, key) = try Self.keyed(arguments)
    let isForFields = BuiltCollections.fieldExpiring.contains(name)
    if key == lastExpired {
      if isForFields || Self.expiring.contains(name) { return nil }
      lastExpired = nil
      expiredCount -= 1
    }
    if Self.replacing.contains(name) {
      if collections.has(key) { held.takeBack(key) }
      collections.remove(key)
      if name == "restore" { collections.noteStored(key) }
    } else if collections.has(key) || BuiltCollections.names.contains(name) {
      let isFirst = !collections.has(key)
      if isFirst, try collections.isLate(command, key) || isForFields {
        return ImportItem(place: commands, command: command, storesKey: false)
      }
      guard try collections.run(command, on: key, now: now) else {
        expire(key)
        lastExpired = key
        return nil
      }
      return isFirst ? ImportItem(place: commands, command: command, isFirstOfMany: true) : nil
    }
    let isOver = try Self.checked(arguments, now: now).isOver
    return ImportItem(
      place: commands, command: command, isOver: isOver, storesKey: Self.storing.contains(name))
  }

  /// The most bytes of all libraries in a file, which is more than a group can store.
  private static let libraryBytesMax = 16 << 20

  /// - Parameter arguments: those of FUNCTION LOAD. Like keys, libraries are always replaced.
  private mutating func addLibrary(_ arguments: ArraySlice<[UInt8]>) throws(ValueError) {
    guard let code = arguments.last, arguments.dropLast().allSatisfy({ option($0) == "replace" })
    else { throw ValueError("FUNCTION LOAD needs the code of a library, perhaps after REPLACE") }
    guard libraries.reduce(code.count, { $0 + $1.count }) <= Self.libraryBytesMax else {
      throw ValueError("the libraries have more than \(Self.libraryBytesMax) bytes together")
    }
    libraries.append(code)
  }

  /// The command with the prefix of its database.
  private func stored(_ arguments: [[UInt8]]) throws(ValueError) -> [[UInt8]] {
    guard database > 0 else { return arguments }
    do throws(CommandError) {
      let request = RESPRequest(arguments)
      let description = try CommandTable.standard.command(for: request)
      return Array(try description.stored(request, in: database).arguments)
    } catch {
      throw ValueError(reason(error.text))
    }
  }

  /// A RESTORE that replaces the key, so that it can be repeated, with a payload for any server
  /// version.
  private static func replacing(_ arguments: [[UInt8]]) -> [[UInt8]] {
    var arguments = arguments
    if !arguments.dropFirst(4).contains(where: { option($0) == "replace" }) {
      arguments.append(Array("REPLACE".utf8))
    }
    if arguments.count > 4, !RDBPayload.isWhole(arguments[3]),
      RDBPayload.isWhole(arguments[3], acceptsValkey: true),
      let value = try? RDBPayload.value(arguments[3])
    {
      arguments[3] = RDBPayload.bytes(value)
    }
    return arguments
  }
}
