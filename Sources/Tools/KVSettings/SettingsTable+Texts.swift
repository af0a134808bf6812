import KVArguments

// An example file and a manual page.
extension SettingsTable {
  /// An example file without any effect: each setting is a comment with its default or an example.
  package var exampleFile: String {
    var lines = [
      "# Settings of \(program). To set one, remove the '#' at the beginning of its line.",
      "# Flags and SHARDKV_… variables override this file.",
    ]
    for setting in settings {
      guard let tables = setting.tables else { continue }
      lines += [""] + wrapped(setting.help, width: 98).map { "# " + $0 }
      lines.append("#[[\(setting.key)]]")
      for setting in tables.settings { lines += exampleLines(of: setting) }
    }
    for section in sections {
      lines += ["", "# \(section.summary)", "[\(section.name)]"]
      for setting in settings(in: section) where setting.tables == nil {
        lines += exampleLines(of: setting)
      }
    }
    return lines.joined(separator: "\n") + "\n"
  }

  private func exampleLines(of setting: Setting) -> [String] {
    ["", "# \(setting.key): \(setting.kind.allowed)"]
      + wrapped(setting.help, width: 98).map { "# " + $0 }
      + ["#\(setting.key) = \(setting.exampleText)"]
  }

  /// The manual of the file, for section 5.
  /// - Parameter name: the file's name, such as `shardkv.toml`.
  package func manual(file name: String) -> ManualPage {
    ModesManual([(program, self)]).page(file: name)
  }
}

extension ManualPage {
  /// The format of all settings files.
  mutating func describeFile() {
    heading("Description")
    paragraph(
      "The file is in TOML: names and values in sections. A setting that is left out keeps its "
        + "default. Flags override variables, and variables override this file.")
    paragraph(
      "Durations need a unit, such as \"250ms\", \"5s\", \"2m\" or \"1h\". Sizes may have one, "
        + "such as \"256MiB\" or \"50MB\". Switches are true or false. Texts need quotes.")
  }
}

extension Setting {
  var tables: SettingTables? {
    if case .tables(let tables) = kind { tables } else { nil }
  }

  /// The default or an example, in TOML.
  var exampleText: String {
    let text = fallback ?? example ?? "false"
    switch kind {
    case .toggle, .count: return text
    case .bytes: return "\"\((try? read(text)).map { self.text(of: $0) } ?? text)\""
    case .addresses, .ranges, .texts, .tables:
      return "[" + text.split(separator: ",").map { "\"\($0)\"" }.joined(separator: ", ") + "]"
    default: return "\"\(text)\""
    }
  }

  var standard: String {
    fallback == nil && kind != .toggle ? "Not set by default." : "This is the default."
  }

  var explanation: String {
    let restart =
      isReloadable ? "A change takes effect without a restart." : "A change needs a restart."
    let flag = hasFlag ? " Flag: --\(name). Variable: \(flag.environmentName)." : ""
    return "\(help) Allowed: \(kind.allowed). \(standard) \(restart)\(flag)"
  }
}
