import KVArguments

/// The content of a settings file. Its mistakes are reported later, together with all others.
package struct SettingsFile: Sendable {
  /// The name for messages.
  package var name: String
  package var document: ConfigDocument
  /// Whether the file has nothing but white space.
  package let isBlank: Bool
  /// Whether the file shows where it ends: JSON by its last brace, TOML by ``endLine``.
  package let hasEndMark: Bool

  /// The optional last line of a TOML file, which proves that it was written to its end.
  package static let endLine = "# end of settings"

  /// - Parameters:
  ///   - name: the path. A name that ends in `.json` means JSON, any other TOML.
  ///   - bytes: the content, at most one byte more than ``ConfigLimits/fileBytesMax``.
  package init(name: String, bytes: [UInt8]) {
    self.name = name
    let isJSON = name.lowercased().hasSuffix(".json")
    document = isJSON ? ConfigDocument(json: bytes) : ConfigDocument(toml: bytes)
    let backwards = utf8(ofSaved: bytes).reversed().drop { $0 <= 0x20 }
    isBlank = backwards.isEmpty
    hasEndMark = isJSON || backwards.starts(with: Self.endLine.utf8.reversed())
  }
}

/// A mistake in the settings, for people.
package struct SettingsProblem: Hashable, Sendable, CustomStringConvertible {
  /// `shardkv.toml:3:12`, `--heartbeat` or `SHARDKV_HEARTBEAT`.
  package var place: String
  package var message: String
  /// Whether the mistake is in the file, and not in a flag or variable.
  package var isInFile: Bool

  package var description: String { "\(place): \(message)" }
}

/// All mistakes: first those in flags and variables, then those in the file, from top to bottom.
package struct SettingsError: Error, Hashable, Sendable, CustomStringConvertible {
  package var problems: [SettingsProblem]

  /// One mistake per line.
  package var description: String { problems.map(\.description).joined(separator: "\n") }

  /// Whether all flags and variables are valid.
  package var isOnlyInFile: Bool { problems.allSatisfy(\.isInFile) }
}
