import KVRESP

/// How long a blocking command waits: seconds, perhaps with a fraction.
package struct BlockingTimeout {
  /// `nil`: forever.
  package let milliseconds: UInt64?

  /// When the time is over that begins at `start`, both in monotonic nanoseconds.
  package func end(after start: UInt64) -> UInt64 {
    guard let milliseconds else { return .max }
    let (span, isTooLong) = milliseconds.multipliedReportingOverflow(by: 1_000_000)
    let (end, overflows) = start.addingReportingOverflow(span)
    return isTooLong || overflows ? .max : end
  }

  package init(_ text: [UInt8]) throws(CommandError) {
    guard let seconds = Double(String(decoding: text, as: UTF8.self)), !seconds.isNaN else {
      throw CommandError("ERR timeout is not a float or out of range")
    }
    let milliseconds = (seconds * 1_000).rounded(.up)
    if milliseconds < 0 { throw CommandError("ERR timeout is negative") }
    guard milliseconds < Double(Int64.max) else {
      throw CommandError("ERR timeout is out of range")
    }
    self.milliseconds = milliseconds == 0 ? nil : UInt64(milliseconds)
  }

  /// A time in whole milliseconds.
  package init(milliseconds text: [UInt8]) throws(CommandError) {
    guard let number = strictInteger(text) else {
      throw CommandError("ERR timeout is not an integer or out of range")
    }
    if number < 0 { throw CommandError("ERR timeout is negative") }
    milliseconds = number == 0 ? nil : UInt64(number)
  }

  /// That of a command, whose arguments are valid; `nil`: it does not wait.
  package init?(of command: KeyedCommand) {
    let arguments = command.arguments
    if command.description.group == .stream {
      guard let timeout = try? StreamReadOptions(command).timeout else { return nil }
      self = timeout
      return
    }
    let place = command.description.name.hasSuffix("mpop") ? 1 : arguments.count - 1
    guard let timeout = try? BlockingTimeout(arguments[place]) else { return nil }
    self = timeout
  }
}
