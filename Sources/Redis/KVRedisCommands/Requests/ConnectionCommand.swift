import KVAccess
import KVRESP

/// A command that concerns the connection on which it arrives.
package enum ConnectionCommand: Hashable, Sendable {
  case ping([UInt8]?)
  case echo([UInt8])
  case select(Int32)
  case quit
  case reset
  case hello(Hello)
  case authenticate(Credentials)
  case readOnly
  case readWrite
  case asking
  case monitor
  /// REPLCONF with names and values in turn.
  case setTransferOptions([[UInt8]])
  /// SYNC.
  case transfer
  case client(ClientCommand)

  package struct Hello: Hashable, Sendable {
    /// `nil`: the version does not change.
    package var version: RESPVersion?
    /// The options in their order: each takes effect before the next one is read.
    package var options: [Option] = []

    package enum Option: Hashable, Sendable {
      case authenticate(Credentials)
      case setName([UInt8])
      /// An invalid option, which ends the command with this error.
      case refused(CommandError)
    }
  }

  static func ping(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard arguments.count <= 2 else { throw .arity("ping") }
    return .ping(arguments.count == 2 ? arguments[1] : nil)
  }

  /// AUTH.
  static func authenticate(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard arguments.count <= 3 else { throw .syntax }
    return .authenticate(
      arguments.count == 2
        ? Credentials(user: nil, password: arguments[1])
        : Credentials(user: arguments[1], password: arguments[2]))
  }
}

extension ConnectionCommand.Hello {
  init(_ arguments: RESPRequest) throws(CommandError) {
    self.init()
    if arguments.count >= 2 {
      guard let number = strictInteger(arguments[1]) else {
        throw CommandError("ERR Protocol version is not an integer or out of range")
      }
      guard number == 2 || number == 3 else {
        throw CommandError("NOPROTO unsupported protocol version")
      }
      version = number == 3 ? .three : .two
    }
    var index = 2
    while index < arguments.count {
      let left = arguments.count - 1 - index
      switch option(arguments[index]) {
      case "auth" where left >= 2:
        options.append(
          .authenticate(Credentials(user: arguments[index + 1], password: arguments[index + 2])))
        index += 3
      case "setname" where left >= 1:
        options.append(
          isClientText(arguments[index + 1])
            ? .setName(arguments[index + 1]) : .refused(ClientCommand.badName))
        index += 2
      default:
        let error = CommandError(
          "ERR Syntax error in HELLO option '", bytes: arguments[index], "'")
        options.append(.refused(error))
        return
      }
    }
  }
}

/// Whether a client may use this text as a name. Names appear in lists with blanks between the
/// fields, so they contain no blanks, control characters or bytes above ASCII.
func isClientText(_ text: [UInt8]) -> Bool { text.allSatisfy { 0x21...0x7E ~= $0 } }

/// Reads a 32-bit integer, with Redis' errors.
package func shortInteger(_ bytes: [UInt8]) throws(CommandError) -> Int32 {
  guard let value = Int32(exactly: try integer(bytes)) else {
    throw CommandError(
      "ERR value is out of range, value must between \(Int32.min) and \(Int32.max)")
  }
  return value
}
