import KVRESP

/// A subcommand of SCRIPT. Each group has its own scripts, since each runs those of its clients.
package enum ScriptCommand: Hashable, Sendable {
  case load([UInt8])
  /// Tells which of these SHA-1s are known.
  case exists([[UInt8]])
  case flush
  case kill
  /// The text of a script, by its SHA-1. Only the leaders of other groups ask for it.
  case text([UInt8])
  /// The texts of all scripts and libraries, for a backup.
  case all
  /// FUNCTION LOAD.
  case loadLibrary([UInt8], isReplacing: Bool)
  /// FUNCTION DUMP.
  case dumpLibraries
  /// FUNCTION RESTORE.
  case restoreLibraries([UInt8], RestorePolicy)
  /// FUNCTION DELETE, or with `nil` FUNCTION FLUSH.
  case deleteLibrary([UInt8]?)
  /// FUNCTION LIST.
  case libraries(matching: [UInt8]?, withCode: Bool)

  package enum RestorePolicy: UInt8, Hashable, Sendable {
    /// Libraries that are there stay, and may not be in the payload.
    case append = 1
    case replace = 2
    /// There may be no libraries yet.
    case flush = 3
  }

  /// Whether the command changes which scripts are known.
  package var isWrite: Bool {
    switch self {
    case .load, .flush, .loadLibrary, .deleteLibrary, .restoreLibraries: true
    case .exists, .kill, .text, .all, .libraries, .dumpLibraries: false
    }
  }

  /// SCRIPT FLUSH.
  static func flush(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard arguments.count <= 3 else { throw .subcommandOrArity(arguments[1], of: "SCRIPT") }
    guard arguments.count == 2 || ["sync", "async"].contains(option(arguments[2])) else {
      throw CommandError("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
    }
    return .flush
  }

  /// FUNCTION LOAD.
  static func loadLibrary(_ arguments: RESPRequest) throws(CommandError) -> Self {
    let isReplacing = arguments.count > 3 && option(arguments[2]) == "replace"
    guard arguments.count == (isReplacing ? 4 : 3), let code = arguments.last else {
      throw CommandError("ERR Unknown option given: ", bytes: arguments[2])
    }
    return .loadLibrary(code, isReplacing: isReplacing)
  }

  /// FUNCTION RESTORE.
  static func restoreLibraries(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard arguments.count <= 4 else { throw .subcommandOrArity(arguments[1], of: "FUNCTION") }
    let policies: [String: RestorePolicy] = [
      "append": .append, "replace": .replace, "flush": .flush,
    ]
    guard let policy = policies[arguments.count == 4 ? option(arguments[3]) : "append"] else {
      throw CommandError(
        "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
    }
    return .restoreLibraries(arguments[2], policy)
  }

  /// FUNCTION FLUSH.
  static func deleteLibraries(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard arguments.count <= 3 else { throw .subcommandOrArity(arguments[1], of: "FUNCTION") }
    guard arguments.count == 2 || ["sync", "async"].contains(option(arguments[2])) else {
      throw CommandError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
    }
    return .deleteLibrary(nil)
  }

  /// FUNCTION LIST.
  static func libraries(_ arguments: RESPRequest) throws(CommandError) -> Self {
    var (hasCode, name, index) = (false, [UInt8]?.none, 2)
    while index < arguments.count {
      switch option(arguments[index]) {
      case "withcode" where !hasCode: hasCode = true
      case "libraryname" where name == nil:
        guard index + 1 < arguments.count else {
          throw CommandError("ERR library name argument was not given")
        }
        index += 1
        name = arguments[index]
      default: throw CommandError("ERR Unknown argument ", bytes: arguments[index])
      }
      index += 1
    }
    return .libraries(matching: name, withCode: hasCode)
  }

  // The number of keys in a stored request also says which database the script uses: it is behind
  // the lower 32 bits, since no request has so many keys.

  static func keyCount(_ argument: [UInt8], in database: Int) -> [UInt8] {
    guard let count = strictInteger(argument), 0...Int64(UInt16.max) << 16 ~= count else {
      return argument
    }
    return Array(String(Int64(database) << 32 | count).utf8)
  }

  /// `nil`: this is only a number of keys.
  private static func database(ofCount count: Int64) -> Int? {
    let number = count >> 32
    return 1..<Int64(DatabaseNames.count) ~= number ? Int(number) : nil
  }

  /// The database in which a stored request with a script runs.
  package static func database(of request: RESPRequest) -> Int {
    guard request.count > 2 else { return 0 }
    let count = strictInteger(request.bytes, in: request.range(2)) ?? 0
    return database(ofCount: count & ~(KeyedCommand.rulesBit | KeyedCommand.keylessCallBit)) ?? 0
  }

  /// Checks the number of keys of EVAL or one of its variants.
  static func checkKeyCount(_ arguments: RESPRequest) throws(CommandError) {
    var count = try integer(arguments[2])
    if database(ofCount: count) != nil { count &= Int64(UInt32.max) }
    if count > Int64(arguments.count - 3) {
      throw CommandError("ERR Number of keys can't be greater than number of args")
    }
    if count < 0 { throw CommandError("ERR Number of keys can't be negative") }
  }
}
