/// The exit codes of all programs, after sysexits.h; the help of each program lists its own.
package enum ExitCode: Int32, Sendable {
  case done = 0
  /// The answer is no: a missing key, a refused change, a failed check.
  case no = 1
  /// Wrong usage, or the user lacks the right.
  case usage = 64
  case damagedData = 65
  /// There is no such file or data folder.
  case noInput = 66
  /// The cluster did not answer. Nothing was applied.
  case unavailable = 69
  case internalError = 70
  /// The disks or the memory of a group are full. Nothing was applied.
  case noRoom = 73
  /// A file, the disk or the output failed.
  case inputOutput = 74
  /// A server cannot start yet, because a host name, address or port is missing: start it again.
  case temporary = 75
  case configuration = 78
  /// Ended by Ctrl-C, as shells report it.
  case interrupted = 130

  /// Of a client: a request was not answered, and may have been applied.
  package static let outcomeUnknown = temporary
}

/// Why a command fails: a message with the next step, and the exit code.
package struct Failure: Error, CustomStringConvertible {
  package var code: ExitCode
  package var message: String
  /// Whether the user has already read the message, such as in the log.
  package var isLogged = false
  package var description: String { message }

  package init(_ code: ExitCode, _ message: String) {
    self.code = code
    self.message = message
  }
}
