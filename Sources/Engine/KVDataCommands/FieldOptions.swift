import KVKeyspace
import KVRESP
import KVRedisCommands

/// The arguments of the commands that name fields of a hash after the word FIELDS, with the errors
/// of Redis 8.8.
struct FieldOptions {
  /// What happens to the deadlines of the fields.
  enum Expiry: Equatable {
    /// Milliseconds since 1970, which may be over.
    case at(UInt64)
    case persist, keep
  }

  /// The latest deadline that Redis accepts for a field.
  private static let deadlineMax: Int64 = 1 << 46 - 1

  /// The positions of the fields. For HSETEX a value follows each.
  private(set) var fields: [Int] = []
  private(set) var expiry: Expiry?
  /// `nx`, `xx`, `gt`, `lt`, `fnx` or `fxx`.
  private(set) var condition: String?
  /// Whether XX stands beside the condition.
  private var needsDeadline: Bool = false

  /// HTTL and similar commands, which have no options.
  init(plain call: CommandCall) throws(CommandError) {
    guard call.option(2) == "fields" else {
      throw CommandError("ERR Mandatory argument FIELDS is missing or not at the right position")
    }
    guard let count = strictInteger(call[3]), count > 0 else {
      throw CommandError("ERR Number of fields must be a positive integer")
    }
    guard count == call.count - 4 else {
      throw CommandError("ERR The `numfields` parameter must match the number of arguments")
    }
    fields = Array(4..<call.count)
  }

  /// HEXPIRE and its variants.
  init(expiring call: CommandCall) throws(CommandError) {
    let name: String = call.description.name
    let unit: String = (name.hasPrefix("hp") ? "px" : "ex") + (name.hasSuffix("at") ? "at" : "")
    expiry = .at(try Self.deadline(call, at: 2, unit: unit))
    var conditions: Set<String> = []
    var place: Int = 3
    while place < call.count {
      switch call.option(place) {
      case "fields":
        guard fields.isEmpty else { throw Self.twice }
        guard place + 2 < call.count else {
          throw CommandError("ERR FIELDS requires at least numfields and one field argument")
        }
        try readFields(call, &place, step: 1, or: "Parameter `numFields` should be greater than 0")
      case let word where ["nx", "xx", "gt", "lt"].contains(word):
        conditions.insert(word)
        (condition, place) = (word, place + 1)
      default: throw Self.unknown(call[place])
      }
    }
    if fields.isEmpty { throw Self.missing }
    if conditions == ["xx", "gt"] || conditions == ["xx", "lt"], Self.followsSource(call) {
      conditions.remove("xx")
      (condition, needsDeadline) = (conditions.first, true)
    }
    if conditions.count > 1 { throw CommandError("ERR Multiple condition flags specified") }
  }

  /// HGETEX, or with `isWriting` HSETEX.
  init(_ call: CommandCall, isWriting: Bool) throws(CommandError) {
    let plain: String = isWriting ? "keepttl" : "persist"
    var place: Int = 2
    while place < call.count {
      let word: String = call.option(place)
      switch word {
      case "fields":
        guard fields.isEmpty else { throw Self.twice }
        guard place + 1 < call.count else { throw .arity(call.description.name) }
        try readFields(call, &place, step: isWriting ? 2 : 1, or: "invalid number of fields")
        continue
      case "ex", "px", "exat", "pxat", plain:
        guard expiry == nil else {
          throw CommandError(
            "ERR Only one of EX, PX, EXAT, PXAT or \(plain.uppercased()) arguments can be specified"
          )
        }
        if word == plain {
          expiry = isWriting ? .keep : .persist
        } else {
          place += 1
          guard place < call.count else { throw CommandError("ERR missing expire time") }
          expiry = .at(try Self.deadline(call, at: place, unit: word))
        }
      case "fnx" where isWriting, "fxx" where isWriting:
        guard condition == nil else {
          throw CommandError("ERR Only one of FXX or FNX arguments can be specified")
        }
        condition = word
      default: throw Self.unknown(call[place])
      }
      place += 1
    }
    if fields.isEmpty { throw Self.missing }
  }

  /// Whether the condition lets a deadline replace the old one; 0: there was none.
  func allow(_ deadline: UInt64, after old: UInt64) -> Bool {
    switch condition {
    case "nx": old == 0
    case "xx": old != 0
    case "gt": old != 0 && deadline > old
    case "lt": old == 0 ? !needsDeadline : deadline < old
    default: true
    }
  }

  /// Reads the fields after the word at `place`, which then is the position behind them.
  private mutating func readFields(
    _ call: CommandCall, _ place: inout Int, step: Int, or problem: String
  ) throws(CommandError) {
    guard let count = strictInteger(call[place + 1]), 1...Int64(Int32.max) ~= count else {
      throw CommandError("ERR \(problem)")
    }
    let end: Int = place + 2 + Int(count) * step
    guard end <= call.count else { throw CommandError("ERR wrong number of arguments") }
    fields = Array(stride(from: place + 2, to: end, by: step))
    place = end
  }

  /// - Parameter unit: `ex`, `px`, `exat` or `pxat`.
  private static func deadline(_ call: CommandCall, at place: Int, unit: String)
    throws(CommandError) -> UInt64
  {
    let amount: Int64 = try call.integer(place)
    guard amount >= 0 else { throw CommandError("ERR invalid expire time, must be >= 0") }
    let factor: Int64 = unit.hasPrefix("ex") ? 1_000 : 1
    let base: Int64 = unit.hasSuffix("at") ? 0 : Int64(clamping: call.clock)
    let latest = followsSource(call) ? Int64.max : deadlineMax
    guard amount <= latest / factor, amount * factor <= latest - base else {
      throw .expireTime(call.description.name)
    }
    return UInt64(base + amount * factor)
  }

  /// Whether a live copy writes the key. Its source may be Valkey, which accepts more than Redis.
  private static func followsSource(_ call: CommandCall) -> Bool {
    call.rules.allowsNewerSources && call.keyspace(1).isExpirySuspended
  }

  private static let twice: CommandError = CommandError(
    "ERR FIELDS keyword specified multiple times")
  private static let missing: CommandError = CommandError("ERR missing FIELDS argument")

  private static func unknown(_ word: UnsafeRawBufferPointer) -> CommandError {
    CommandError("ERR unknown argument: ", bytes: Array(word))
  }
}
