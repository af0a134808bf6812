import KVRESP
import KVRedisCommands

/// A time to live or a deadline, as SET and GETEX contain it.
struct ExpiryArgument {
  /// `nil`: not an integer. GETEX reports that error only if the key exists.
  let amount: Int64?
  private let isSeconds: Bool
  /// Whether the time counts from 1970 instead of from now.
  let isAbsolute: Bool

  init?(option: String, _ argument: UnsafeRawBufferPointer) {
    switch option {
    case "ex": (isSeconds, isAbsolute) = (true, false)
    case "px": (isSeconds, isAbsolute) = (false, false)
    case "exat": (isSeconds, isAbsolute) = (true, true)
    case "pxat": (isSeconds, isAbsolute) = (false, true)
    default: return nil
    }
    amount = strictInteger(argument)
  }

  /// The deadline in milliseconds since 1970. It must be above zero and within 63 bits.
  func deadline(now: UInt64, command: String) throws(CommandError) -> UInt64 {
    guard let amount else { throw .notAnInteger }
    guard amount > 0, !isSeconds || amount <= Int64.max / 1000 else { throw .expireTime(command) }
    let milliseconds = isSeconds ? amount * 1000 : amount
    let (sum, overflows) = milliseconds.addingReportingOverflow(
      isAbsolute ? 0 : Int64(clamping: now))
    guard !overflows, sum > 0 else { throw .expireTime(command) }
    return UInt64(sum)
  }
}

/// The arguments of EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT.
struct ExpireOptions {
  private let amount: Int64
  private var onlyWithout = false
  private var onlyWith = false
  private var onlyLater = false
  private var onlyEarlier = false

  init(_ call: CommandCall) throws(CommandError) {
    for place in 3..<max(3, call.count) {
      switch call.option(place) {
      case "nx": onlyWithout = true
      case "xx": onlyWith = true
      case "gt": onlyLater = true
      case "lt": onlyEarlier = true
      default: throw CommandError("ERR Unsupported option ", bytes: Array(call[place]))
      }
    }
    if onlyWithout && (onlyWith || onlyLater || onlyEarlier) {
      throw CommandError("ERR NX and XX, GT or LT options at the same time are not compatible")
    }
    if onlyLater && onlyEarlier {
      throw CommandError("ERR GT and LT options at the same time are not compatible")
    }
    amount = try call.integer(2)
  }

  /// The deadline in milliseconds since 1970, which may be over.
  func deadline(now: UInt64, command: String) throws(CommandError) -> Int64 {
    let (milliseconds, isTooFar) = amount.multipliedReportingOverflow(
      by: command.hasPrefix("p") ? 1 : 1000)
    let (deadline, overflows) = milliseconds.addingReportingOverflow(
      command.hasSuffix("at") ? 0 : Int64(clamping: now))
    guard !isTooFar, !overflows else { throw .expireTime(command) }
    return deadline
  }

  /// Whether the new deadline may replace the old one; 0: there was none.
  func allow(_ deadline: Int64, after old: UInt64) -> Bool {
    guard old != 0 else { return !onlyWith && !onlyLater }
    let old = Int64(clamping: old)
    return !onlyWithout && (!onlyLater || deadline > old) && (!onlyEarlier || deadline < old)
  }
}
