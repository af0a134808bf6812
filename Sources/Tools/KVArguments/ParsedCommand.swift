/// A command with its operands and flag values.
package struct ParsedCommand: Sendable {
  /// The origin of a value.
  package enum Source: Hashable, Sendable, CustomStringConvertible {
    case flag(String)
    case variable(String)
    /// Operands that replace a flag; see ``Command/operandsFlag``.
    case operands
    case fallback

    /// `--heartbeat`, `SHARDKV_HEARTBEAT`, `command line` or `default`.
    package var description: String {
      switch self {
      case .flag(let name): "--\(name)"
      case .variable(let name): name
      case .operands: "command line"
      case .fallback: "default"
      }
    }
  }

  struct Value: Sendable {
    var text: String
    var source: Source
    /// The number can have a unit such as `MiB`.
    var isBytes = false
  }

  package var command: String
  package var operands: [String]
  var values: [String: Value] = [:]
  var given: Set<String> = []
  /// All flags on the command line in order, because a flag can be repeated.
  package var flags: [(name: String, value: String)] = []

  /// The value from the command line, the environment or the default.
  package subscript(name: String) -> String? { values[name]?.text }

  package func isOn(_ name: String) -> Bool { values[name]?.text == "true" }

  /// Whether the command line or the environment has the flag.
  package func isGiven(_ name: String) -> Bool { given.contains(name) }

  /// Gives a flag a value as if it were on the command line, unless it is given already.
  package mutating func add(_ text: String, for name: String) {
    guard given.insert(name).inserted else { return }
    values[name] = Value(text: text, source: .flag(name))
    flags.append((name, text))
  }

  /// Throws if one of these flags is repeated. Usually its last value applies, but of a filter
  /// people expect that both do.
  package func refuseRepeated(_ names: String...) throws(UsageError) {
    for name in names where flags.count(where: { $0.name == name }) > 1 {
      throw UsageError("--\(name) can only be given once: run the command for each value")
    }
  }

  /// Throws if the flag has no value.
  package func required(_ name: String) throws(UsageError) -> String {
    guard let value = values[name] else {
      throw UsageError("'\(command)' needs --\(name)")
    }
    return value.text
  }

  package func source(of name: String) -> Source? { values[name]?.source }

  /// A number in `range`; `nil`: the flag has no value. Bytes can have units, such as `512KiB`,
  /// `1.5 GiB` or `50MB`, and rates such as `50 MB/s`.
  package func integer(
    _ name: String, in range: ClosedRange<Int> = 0...Int.max
  ) throws(UsageError) -> Int? {
    guard let value = values[name] else { return nil }
    let bounds = [range.lowerBound, range.upperBound].map {
      value.isBytes ? Quantity.text(bytes: $0) : "\($0)"
    }
    let unit = value.isBytes ? " of bytes, or one with a unit such as 256MiB" : ""
    let expected = "a whole number\(unit), \(bounds[0]) to \(bounds[1])"
    let number: Int
    do throws(ValueError) {
      number =
        try value.isBytes
        ? Quantity.bytes(value.text, isRate: name.hasSuffix("rate")) : Quantity.count(value.text)
    } catch {
      throw bad(value, expected, error)
    }
    guard range.contains(number) else { throw bad(value, expected) }
    return number
  }

  /// Parses a duration: `250ms`, `5s`, `1.5 s`, `2m`, `1h`.
  package func milliseconds(_ name: String) throws(UsageError) -> UInt64? {
    guard let value = values[name] else { return nil }
    do throws(ValueError) {
      return try Quantity.milliseconds(value.text)
    } catch {
      throw bad(value, "a duration with its unit, such as 250ms, 5s, 2m or 1h", error)
    }
  }

  /// Throws with a list of the choices if the value is none of them.
  package func choice(_ name: String, of choices: [String]) throws(UsageError) -> String? {
    guard let value = values[name] else { return nil }
    let text = trimmed(value.text).lowercased()
    guard let choice = choices.first(where: { $0.lowercased() == text }) else {
      throw bad(value, choices.joined(separator: ", "))
    }
    return choice
  }

  private func bad(_ value: Value, _ expected: String, _ reason: ValueError? = nil) -> UsageError {
    let cause = reason.map { ": \($0)" } ?? ""
    return UsageError(
      "invalid value '\(value.text)' of \(value.source)\(cause); expected \(expected)")
  }
}
