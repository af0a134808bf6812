import Arguments
import Basics
import RDB
import RESP
import RedisCommands

/// Files of Redis commands.
extension ImportParser {
  /// The next command that no later one can cancel. Commands before a mistake are returned first.
  mutating func nextCommand() throws(ImportError) -> ImportItem? {
    while mistake == nil, !isFull {
      do {
        guard let item = try readCommand() else { break }
        if item.isOver, let key = item.command.keys.first {
          held.takeBack(key)
          expiredCount += 1
        } else {
          held.add(item)
        }
      } catch {
        mistake = error
      }
    }
    // The buffer is full, or the file has ended.
    while isFull || isWhole || mistake != nil, var item = held.popFirst() {
      guard item.isFirstOfMany, let key = item.command.keys.first else { return item }
      if let command = collections.take(key, now: now) {
        item.command = command
        return item
      }
      expiredCount += 1
    }
    if let mistake { throw mistake }
    return nil
  }

  private var isFull: Bool { held.isFull || collections.isFull }

  private mutating func readCommand() throws(ImportError) -> ImportItem? {
    let place = "command \(commands + 1)"
    do {
      while let arguments = try requests.next() {
        commands += 1
        if let item = try item(Array(arguments)) { return item }
      }
    } catch let error as ValueError {
      throw ImportError(place: "command \(commands)", reason: error.description)
    } catch let error as ProtocolError {
      throw ImportError(place: place, reason: error.summary)
    } catch {
      throw ImportError(place: place, reason: "\(error)")
    }
    if isWhole, requests.bufferedBytes > 0 {
      throw ImportError(place: place, reason: "the file ends in the middle of this command")
    }
    return nil
  }

  private static let storing = ["set", "setex", "psetex", "restore"]
  private static let replacing = storing + ["del", "unlink"]
  private static let expiring = ["expire", "pexpire", "expireat", "pexpireat", "persist"]

  /// `nil`: the command selected a database, has a library, or belongs to an unfinished collection.
  private mutating func item(_ arguments: [[UInt8]]) throws(ValueError) -> ImportItem? {
    let first = option(arguments.first ?? [])
    if first == "select", arguments.count == 2 {
      database = try use(database: Int64(String(decoding: arguments[1], as: UTF8.self)) ?? -1)
      return nil
    }
    let isContainer = ["xgroup", "function"].contains(first) && arguments.count > 1
    let name = isContainer ? "\(first) \(option(arguments[1]))" : first
    if name == "function load" {
      try addLibrary(arguments.dropFirst(2))
      return nil
    }
    let builds = BuiltCollections.names.contains(name)
    guard builds || Self.replacing.contains(name) || Self.expiring.contains(name) else {
      let names =
        Self.replacing + Self.expiring + BuiltCollections.names + ["select", "function load"]
      throw ValueError(
        "\(shown(Array(name.utf8))) is not supported: only \(names.joined(separator: ", "))")
    }
    let arguments = try stored(name == "restore" ? Self.replacing(arguments) : arguments)
    let (command, key) = try Self.keyed(arguments)
    if Self.replacing.contains(name) {
      if collections.has(key) { held.takeBack(key) }
      collections.remove(key)
    } else if collections.has(key) {
      if try !collections.run(command, on: key, now: now) {
        held.takeBack(key)
        expiredCount += 1
      }
      return nil
    } else if builds {
      if try collections.isLate(command, key) {
        return ImportItem(place: commands, command: command, storesKey: false)
      }
      _ = try collections.run(command, on: key, now: now)
      return ImportItem(place: commands, command: command, isFirstOfMany: true)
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
