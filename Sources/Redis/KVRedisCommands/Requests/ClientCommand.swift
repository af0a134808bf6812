import KVRESP

/// CLIENT and its subcommands.
package enum ClientCommand: Hashable, Sendable {
  case name
  /// Sets a name; empty: no name.
  case setName([UInt8])
  case setLibraryName([UInt8])
  case setLibraryVersion([UInt8])
  case id
  case info
  case list(Selection)
  case replies(Replies)
  case evicts(Bool)
  case touches(Bool)
  case kill(ClientFilter)
  /// Pauses all requests, or only writes, for so many milliseconds.
  case pause(milliseconds: Int64, writesOnly: Bool)
  case unpause
  /// Ends the wait of another connection.
  case unblock(Int64, withError: Bool)
  case tracking(TrackingCommand)

  package enum Selection: Hashable, Sendable {
    case all
    case kind(ClientFilter.Kind)
    case ids([Int64])
  }

  package enum Replies: Hashable, Sendable { case on, off, skip }

  /// CLIENT SETNAME.
  static func setName(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard isClientText(arguments[2]) else { throw badName }
    return .setName(arguments[2])
  }

  /// CLIENT REPLY.
  static func replies(_ arguments: RESPRequest) throws(CommandError) -> Self {
    switch option(arguments[2]) {
    case "on": return .replies(.on)
    case "off": return .replies(.off)
    case "skip": return .replies(.skip)
    default: throw .syntax
    }
  }

  /// CLIENT UNBLOCK.
  static func unblock(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard let id = strictInteger(arguments[2]) else { throw .notAnInteger }
    guard arguments.count <= 4 else { throw .subcommandOrArity(arguments[1], of: "CLIENT") }
    switch arguments.count == 4 ? option(arguments[3]) : "timeout" {
    case "timeout": return .unblock(id, withError: false)
    case "error": return .unblock(id, withError: true)
    default:
      throw CommandError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
    }
  }

  static let badName = CommandError(
    "ERR Client names cannot contain spaces, newlines or special characters.")

  /// CLIENT SETINFO.
  static func setLibrary(_ arguments: RESPRequest) throws(CommandError) -> Self {
    let attribute = option(arguments[2])
    guard attribute == "lib-name" || attribute == "lib-ver" else {
      throw CommandError("ERR Unrecognized option '", bytes: arguments[2], "'")
    }
    guard isClientText(arguments[3]) else {
      throw CommandError("ERR \(attribute) cannot contain spaces, newlines or special characters.")
    }
    return attribute == "lib-name"
      ? .setLibraryName(arguments[3]) : .setLibraryVersion(arguments[3])
  }

  static func isOn(_ argument: [UInt8]) throws(CommandError) -> Bool {
    switch option(argument) {
    case "on": return true
    case "off": return false
    default: throw .syntax
    }
  }

  /// CLIENT PAUSE.
  static func pause(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard arguments.count <= 4 else { throw .subcommandOrArity(arguments[1], of: "CLIENT") }
    var writesOnly = false
    if arguments.count == 4 {
      switch option(arguments[3]) {
      case "write": writesOnly = true
      case "all": break
      default: throw CommandError("ERR CLIENT PAUSE mode must be WRITE or ALL")
      }
    }
    guard let milliseconds = strictInteger(arguments[2]) else {
      throw CommandError("ERR timeout is not an integer or out of range")
    }
    guard milliseconds >= 0 else { throw CommandError("ERR timeout is negative") }
    return .pause(milliseconds: milliseconds, writesOnly: writesOnly)
  }
}

extension ClientCommand.Selection {
  init(_ arguments: RESPRequest) throws(CommandError) {
    if arguments.count == 2 {
      self = .all
      return
    }
    switch option(arguments[2]) {
    case "type" where arguments.count == 4:
      guard let kind = ClientFilter.Kind(option: arguments[3]) else {
        throw CommandError("ERR Unknown client type '", bytes: arguments[3], "'")
      }
      self = .kind(kind)
    case "id" where arguments.count > 3:
      var ids: [Int64] = []
      for argument in arguments.dropFirst(3) {
        guard let id = strictInteger(argument) else { throw CommandError("ERR Invalid client ID") }
        ids.append(id)
      }
      self = .ids(ids)
    default: throw .syntax
    }
  }
}

/// Which connections CLIENT KILL closes: those that match all conditions.
package struct ClientFilter: Hashable, Sendable {
  package enum Kind: String, Hashable, Sendable {
    case normal, master, replica, pubsub

    init?(option argument: [UInt8]) {
      let name = option(argument)
      self.init(rawValue: name == "slave" ? "replica" : name)
    }
  }

  package var id: Int64?
  package var kind: Kind?
  package var address: [UInt8]?
  package var localAddress: [UInt8]?
  /// MAXAGE: connections that are at least so many seconds old.
  package var ageMin: Int64?
  /// In the order of the request. Only the last user counts, but all of them must exist.
  package var users: [[UInt8]] = []
  /// An error after the users in the request: Redis checks first whether the users exist.
  package var flaw: CommandError?
  /// Whether the client's own connection is skipped.
  package var skipsOwn = true
  /// CLIENT KILL with only an address: the answer is OK or an error instead of a number.
  package var isShortForm = false

  init(_ arguments: RESPRequest) throws(CommandError) {
    if arguments.count == 3 {
      address = arguments[2]
      skipsOwn = false
      isShortForm = true
      return
    }
    do throws(CommandError) {
      try readOptions(arguments[2...])
    } catch {
      if users.isEmpty { throw error }
      flaw = error
    }
  }

  private mutating func readOptions(_ options: Slice<RESPRequest>) throws(CommandError) {
    var rest = options
    while let name = rest.popFirst() {
      guard let value = rest.popFirst() else { throw .syntax }
      try read(option(name), value)
    }
  }

  private mutating func read(_ name: String, _ value: [UInt8]) throws(CommandError) {
    switch name {
    case "id":
      guard let number = strictInteger(value), number > 0 else {
        throw CommandError("ERR client-id should be greater than 0")
      }
      id = number
    case "type":
      guard let kind = Kind(option: value) else {
        throw CommandError("ERR Unknown client type '", bytes: value, "'")
      }
      self.kind = kind
    case "maxage":
      guard let seconds = strictInteger(value) else {
        throw CommandError("ERR maxage is not an integer or out of range")
      }
      guard seconds > 0 else { throw CommandError("ERR maxage should be greater than 0") }
      ageMin = seconds
    case "addr": address = value
    case "laddr": localAddress = value
    case "user": users.append(value)
    case "skipme":
      switch option(value) {
      case "yes": skipsOwn = true
      case "no": skipsOwn = false
      default: throw .syntax
      }
    default: throw .syntax
    }
  }
}
