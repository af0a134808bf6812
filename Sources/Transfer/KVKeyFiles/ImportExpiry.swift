import KVArguments
import KVJSON

/// An additional field in a line of an import. Without a value: null.
typealias LineField = (name: String, value: String?)

/// The expiry of a key in a file, from any supported field.
enum ImportExpiry: Hashable {
  case never
  /// The key has expired, so it must not replace the current value.
  case over
  /// Milliseconds after it is stored.
  case after(Int64)
  /// Milliseconds since 1970.
  case at(Int64)

  /// Supported fields by priority. Comparison ignores case and underscores, so `expires_at_ms`
  /// matches, too.
  private static let fields: [(name: String, isAbsolute: Bool, milliseconds: Int64)] = [
    ("expiresatms", true, 1), ("ttlms", false, 1), ("pttl", false, 1), ("ttl", false, 1_000),
  ]

  /// The name for comparison.
  private static func plain(_ name: String) -> String {
    String(name.lowercased().filter { $0 != "_" && $0 != "-" })
  }

  /// Finds the expiry in a line's fields. `rest` receives the names of the others.
  /// - Parameter now: milliseconds since 1970.
  /// - Throws: for an implausible time, and for a field that may have another unit.
  init(_ line: [LineField], now: Int64, rest: inout [String]) throws(ValueError) {
    var found: (place: Int, field: LineField)?
    for field in line {
      let name = Self.plain(field.name)
      if let place = Self.fields.firstIndex(where: { $0.name == name }) {
        if field.value != nil, place < found?.place ?? .max { found = (place, field) }
      } else if Self.isLikeExpiry(name), field.value != nil {
        throw ValueError(
          "the field \(shown(Array(field.name.utf8))) looks like an expiry in an unknown unit: "
            + "name it \"ttl\" (seconds), \"pttl\" (milliseconds) or \"expiresAtMs\" (since 1970)")
      } else {
        rest.append(field.name)
      }
    }
    guard let found else {
      self = .never
      return
    }
    let kind = Self.fields[found.place]
    self = try Self.read(found.field, kind.isAbsolute, unit: kind.milliseconds, now: now)
  }

  private static func isLikeExpiry(_ name: String) -> Bool {
    ["ex", "px", "exat", "pxat"].contains(name) || name.hasPrefix("ttl") || name.hasSuffix("ttl")
      || ["expir", "timetolive", "lifetime", "deadline", "maxage", "validuntil"].contains {
        name.contains($0)
      }
  }

  /// Times since 1970 in this range are in seconds: in milliseconds they would be before 1974.
  private static let secondsMin: Int64 = 1_000_000_000
  private static let secondsMax: Int64 = 100_000_000_000
  /// 31 years. A longer time to live is a time since 1970.
  private static let lifeMax: Int64 = 1_000_000_000_000

  private static func read(
    _ field: LineField, _ isAbsolute: Bool, unit: Int64, now: Int64
  ) throws(ValueError) -> ImportExpiry {
    func wrong(_ reason: String) -> ValueError {
      ValueError("the field \(shown(Array(field.name.utf8))) \(reason)")
    }
    guard let number = number(field, times: unit) else { throw wrong("is not a valid number") }
    // TTL and PEXPIRETIME return -1 for keys that do not expire.
    if number == -unit { return .never }
    if number < 0 { return .over }
    guard isAbsolute else {
      // The field of `export` may contain any time to live that the store allows.
      guard number < lifeMax || plain(field.name) == "ttlms" else {
        throw wrong("is a date, not a time to live: name it \"expiresAtMs\" (since 1970)")
      }
      return number == 0 ? .over : .after(number)
    }
    guard number > 0 else { throw wrong("is 0: leave the field out if the key does not expire") }
    guard !(secondsMin..<secondsMax).contains(number) else {
      throw wrong("is in seconds, but must be in milliseconds since 1970")
    }
    return number < now ? .over : .at(number)
  }

  /// The number in a field, which may be a string, multiplied by a unit and rounded; `nil`: not a
  /// number, or too large.
  static func number(_ field: LineField, times unit: Int64) -> Int64? {
    let text = trimmed(field.value ?? "")
    if let whole = Int64(text) {
      let (product, overflows) = whole.multipliedReportingOverflow(by: unit)
      return overflows ? nil : product
    }
    return Double(text).flatMap { Int64(exactly: ($0 * Double(unit)).rounded()) }
  }

  /// Milliseconds since 1970; 0: never. `nil`: the key has expired.
  func end(now: Int64) -> Int64? {
    switch self {
    case .never: 0
    case .over: nil
    case .after(let milliseconds): now + milliseconds
    case .at(let moment): moment
    }
  }

  /// Additional arguments for SET; `nil`: the key has expired.
  var options: [[UInt8]]? {
    switch self {
    case .never: []
    case .over: nil
    case .after(let life): ["PX", "\(life)"].map { Array($0.utf8) }
    case .at(let end): ["PXAT", "\(end)"].map { Array($0.utf8) }
    }
  }
}
