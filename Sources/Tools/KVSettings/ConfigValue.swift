/// A position in a text, counted from 1. A column is a Unicode scalar, also for a tab.
package struct TextPosition: Hashable, Sendable, Comparable, CustomStringConvertible {
  package var line: Int
  package var column: Int

  package init(line: Int, column: Int) {
    self.line = line
    self.column = column
  }

  package static func < (left: Self, right: Self) -> Bool {
    (left.line, left.column) < (right.line, right.column)
  }

  package var description: String { "\(line):\(column)" }
}

/// A mistake at a position, with advice.
package struct TextProblem: Error, Hashable, Sendable {
  package var position: TextPosition
  package var message: String

  package init(_ position: TextPosition, _ message: String) {
    self.position = position
    self.message = message
  }
}

/// A value of a TOML or JSON file, with its start position.
package struct ConfigValue: Hashable, Sendable {
  package enum Content: Hashable, Sendable {
    case string(String)
    /// Common values without quotes, which neither format allows: `30s`, `on`, `a:7101`.
    case word(String)
    case integer(Int64)
    case float(Double)
    case boolean(Bool)
    case array([ConfigValue])
    case table([ConfigEntry])
  }

  package var content: Content
  package var position: TextPosition

  package init(_ content: Content, at position: TextPosition) {
    self.content = content
    self.position = position
  }
}

/// A name with its position and value.
package struct ConfigEntry: Hashable, Sendable {
  package var key: String
  package var position: TextPosition
  package var value: ConfigValue

  package init(_ key: String, at position: TextPosition, _ value: ConfigValue) {
    self.key = key
    self.position = position
    self.value = value
  }
}

/// A parsed settings file: its values in order, and all mistakes. A mistake does not affect the
/// other values.
package struct ConfigDocument: Hashable, Sendable {
  package var entries: [ConfigEntry]
  package var problems: [TextProblem]
}

extension ConfigDocument {
  /// Reads TOML in any encoding that ``Arguments/utf8(ofSaved:)`` supports, with any line endings.
  package init(toml: [UInt8]) { self = TOMLReader.read(toml) }

  /// Reads a JSON object in the same encodings.
  package init(json: [UInt8]) { self = JSONReader.read(json) }
}

/// Limits far above any real settings file.
package enum ConfigLimits {
  package static let fileBytesMax = 1 << 20
  /// Nested arrays and tables, and parts of a dotted name.
  package static let nestingMax = 32
  /// The rest of the file is skipped after this many mistakes.
  package static let problemsMax = 100
}
