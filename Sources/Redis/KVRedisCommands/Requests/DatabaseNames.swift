import KVRESP
import KVShardMap

/// The names under which the keys of numbered databases are stored. Those of database 0 have their
/// own names, and those of others longer ones: in database 3, `name` is `\0db3\0name`. So
/// transfers, snapshots and backups need to know nothing about databases, and native clients reach
/// the keys by their longer names.
package enum DatabaseNames {
  package static var count: Int { DatabasePrefix.count }

  private static let mark = DatabasePrefix.mark

  /// All stored names of other databases than 0 are in this range.
  package static let others = NameRange(
    start: mark + [UInt8(ascii: "0")], end: mark + [UInt8(ascii: ":")])

  /// The key with the position of a live copy from Redis. No database counts or lists it.
  package static let liveCopy: [UInt8] = prefix(count) + Array("live-copy".utf8)

  /// What the stored names of a database begin with.
  package static func prefix(_ database: Int) -> [UInt8] {
    database == 0 ? [] : mark + Array(String(database).utf8) + [0]
  }

  /// The range of the stored names of another database than 0.
  package static func names(of database: Int) -> NameRange {
    NameRange(start: prefix(database), end: prefix(database).dropLast() + [1])
  }

  /// The database of a stored name, and the name that its clients use.
  package static func split(_ name: [UInt8]) -> (database: Int, name: [UInt8]) {
    guard name.starts(with: mark), let end = name[mark.count...].firstIndex(of: 0),
      let number = Int(String(decoding: name[mark.count..<end], as: UTF8.self)),
      1..<count ~= number
    else { return (0, name) }
    return (number, Array(name[(end + 1)...]))
  }

  /// Whether a key of database 0 with this name would be taken for one of another database, or for
  /// one of shardkv's own.
  package static func isReserved(_ name: [UInt8]) -> Bool {
    name.starts(with: mark) && (split(name).database != 0 || name.starts(with: prefix(count)))
  }

  package static func number(_ argument: [UInt8]) throws(CommandError) -> Int {
    let number = Int(try shortInteger(argument))
    guard 0..<count ~= number else { throw CommandError("ERR DB index is out of range") }
    return number
  }
}

/// Names from one up to, but not including, another, in the order of their bytes.
package struct NameRange: Sendable {
  package let start: [UInt8]
  package let end: [UInt8]

  package init(start: [UInt8], end: [UInt8]) {
    self.start = start
    self.end = end
  }
}

extension CommandDescription {
  /// The request as it is stored for a client that has selected a database: with the longer names
  /// of its keys. MOVE becomes a COPY with an option that clients cannot send.
  package func stored(
    _ arguments: RESPRequest, in database: Int
  ) throws(CommandError) -> (command: CommandDescription, arguments: RESPRequest) {
    if !namesDatabase, database == 0 { return (self, arguments) }
    if !namesDatabase, !runsScript, !flags.contains(.readsPatterns) {
      guard group != .pubsub, !keys.isEmpty else { return (self, arguments) }
      return (self, arguments.adding(DatabaseNames.prefix(database), to: keyPlaces(in: arguments)))
    }
    if name == "move" { return try moved(arguments, from: database) }
    var target = database
    let request = arguments
    var arguments = Array(request)
    // The longer name of the second key says where it is, and released programs know no databases.
    var place = name == "copy" ? 3 : arguments.count
    while place < arguments.count {
      // An invalid number stays, for the command to refuse it when it is carried out.
      if option(arguments[place]) == "db", place + 1 < arguments.count,
        let number = try? DatabaseNames.number(arguments[place + 1])
      {
        target = number
        arguments.removeSubrange(place...place + 1)
      } else if option(arguments[place]) == "replace" {
        place += 1
      } else {
        break
      }
    }
    let isShorter = arguments.count < request.count
    guard database != 0 || target != 0, group != .pubsub, !keys.isEmpty else {
      return (self, isShorter ? RESPRequest(arguments) : request)
    }
    var stored = arguments
    let prefix = DatabaseNames.prefix(database)
    for place in keyPlaces(in: RESPRequest(arguments)) {
      stored[place] =
        (place == 2 && name == "copy" ? DatabaseNames.prefix(target) : prefix)
        + arguments[place]
    }
    if runsScript { stored[2] = ScriptCommand.keyCount(arguments[2], in: database) }
    if name.hasPrefix("sort") {
      // BY and GET name other keys of the same database.
      for place in arguments.indices.dropFirst(3)
      where ["by", "get"].contains(option(arguments[place - 1]))
        && arguments[place].contains(UInt8(ascii: "*"))
      { stored[place] = prefix + arguments[place] }
    }
    return (self, RESPRequest(stored))
  }

  private func moved(
    _ arguments: RESPRequest, from database: Int
  ) throws(CommandError) -> (command: CommandDescription, arguments: RESPRequest) {
    let key = DatabaseNames.prefix(database) + arguments[1]
    var request = [Array("COPY".utf8), key]
    if let target = try? DatabaseNames.number(arguments[2]), target != database {
      request += [DatabaseNames.prefix(target) + arguments[1], Self.moveOption]
    } else {
      // A copy onto itself, which is refused when it is carried out, with the same words.
      request += [key, Array("DB".utf8), arguments[2]]
    }
    let stored = RESPRequest(request)
    return (try CommandTable.standard.command(for: stored), stored)
  }

  /// An option of COPY that removes the first key.
  package static let moveOption: [UInt8] = Array("MOVE".utf8) + [0]
}

extension KeyedCommand {
  /// Whether it names a database by a number that only the Redis port turns into stored names. The
  /// store itself would ignore the number.
  package var hasUnresolvedDatabase: Bool {
    guard description.namesDatabase else { return false }
    return description.name == "move"
      || (4..<max(4, arguments.count)).contains { place in
        guard option(arguments[place - 1]) == "db",
          let number = try? DatabaseNames.number(arguments[place])
        else { return false }
        return number != DatabaseNames.split(arguments[2]).database
      }
  }

  /// The first arguments with the names that the client has used: the reverse of
  /// ``CommandDescription/stored(_:in:)``. It copies no value, for which no memory is reserved.
  /// - Parameter limit: how many are wanted; at least 8.
  /// - Returns: these, and the number of all.
  func argumentsAsSent(limit: Int) -> (first: [ArraySlice<UInt8>], count: Int) {
    let arguments = argumentsWithoutRules
    var words = arguments.indices.prefix(limit).map { arguments.bytes[arguments.range($0)] }
    let omitted = arguments.count - words.count
    let databases = words.map { DatabaseNames.split(Array($0.prefix(8))).database }
    let places =
      description.name.hasPrefix("sort")
      ? Array(words.indices) : Array(description.keyPlaces(in: arguments).prefix(limit))
    for place in places where place < words.count {
      words[place].removeFirst(DatabaseNames.prefix(databases[place]).count)
    }
    if hasRules || runsScript && ScriptCommand.database(of: arguments) != 0 {
      words[2] = ArraySlice(String(keys.count).utf8)
    }
    if description.name == "copy", databases[1] != databases[2] {
      let target = ArraySlice(String(databases[2]).utf8)
      words =
        words.last == CommandDescription.moveOption[...]
        ? [ArraySlice("MOVE".utf8), words[1], target] : words + [ArraySlice("DB".utf8), target]
    }
    return (words, words.count + omitted)
  }
}

extension RESPRequest {
  /// A copy in which the arguments at these places begin with a prefix. It has no ``whole``.
  fileprivate func adding(_ prefix: [UInt8], to marked: KeyPlaces) -> RESPRequest {
    var isMarked = [Bool](repeating: false, count: count)
    for place in marked { isMarked[place] = true }
    var (copied, places) = ([UInt8](), [Place]())
    copied.reserveCapacity(argumentBytes + marked.count * prefix.count)
    places.reserveCapacity(count)
    for place in indices {
      let start = copied.count
      if isMarked[place] { copied += prefix }
      copied += bytes[range(place)]
      places.append(Place(start..<copied.count))
    }
    return RESPRequest(copied, places, places.indices)
  }
}
