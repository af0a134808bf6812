import KVArguments

/// A condition for several settings.
package struct SettingsRule: Sendable {
  /// The setting that the mistake is reported for.
  package var name: String
  /// Other settings in the condition. It is checked only if all of them are valid.
  package var others: [String]
  /// Returns the mistake, such as `it must be at least 3 heartbeats`.
  package var mistake: @Sendable (EffectiveSettings) -> String?

  package init(
    _ name: String, with others: [String],
    mistake: @escaping @Sendable (EffectiveSettings) -> String?
  ) {
    self.name = name
    self.others = others
    self.mistake = mistake
  }
}

/// A section of the file, with its description.
package struct SettingsSection: Sendable {
  package var name: String
  package var summary: String

  package init(_ name: String, _ summary: String) {
    self.name = name
    self.summary = summary
  }
}

/// All settings of a program. Its flags, variables, file and manual are derived from them.
package struct SettingsTable: Sendable {
  package var program: String
  package var sections: [SettingsSection]
  /// Each setting has a unique name and belongs to one of the sections.
  package var settings: [Setting]
  package var rules: [SettingsRule]

  package init(
    program: String, sections: [SettingsSection], settings: [Setting], rules: [SettingsRule] = []
  ) {
    self.program = program
    self.sections = sections
    self.settings = settings
    self.rules = rules
  }

  package var flags: [Flag] { settings.filter(\.hasFlag).map(\.flag) }

  package func settings(in section: SettingsSection) -> [Setting] {
    settings.filter { $0.section == section.name }
  }

  /// Reads and checks all settings. Flags have priority over variables, those over the file, and
  /// that over defaults. The file must be valid even where a flag or variable overrides it.
  /// - Parameter command: has the flags of these settings.
  package func read(
    _ command: ParsedCommand, file: SettingsFile? = nil
  ) throws(SettingsError) -> EffectiveSettings {
    try reading(command, file: file).checked()
  }

  /// As ``read(_:file:)``, but for callers that check more: returns all mistakes with the settings.
  package func reading(_ command: ParsedCommand, file: SettingsFile? = nil) -> SettingsReading {
    let lines = file.map { SettingsOfFile($0, settings) }
    var entries: [EffectiveSettings.Entry] = []
    var problems: [(SettingOrigin, String)] = []
    for setting in settings {
      var entry = lines?.entry(setting) ?? EffectiveSettings.Entry(default: setting)
      if let text = command[setting.name], let source = command.source(of: setting.name),
        source != .fallback
      {
        entry.origin = .command(source)
        do throws(ValueError) {
          entry.value = try setting.read(text, from: entry.origin)
        } catch {
          entry.value = nil
          problems.append((entry.origin, setting.complaint(of: text, error)))
        }
      }
      entries.append(entry)
    }
    var reading = SettingsReading(
      EffectiveSettings(entries: entries), ofFile: lines?.problems ?? [], file: file?.name ?? "")
    for (origin, message) in problems { reading.complain(origin, message) }
    for rule in rules {
      let names = [rule.name] + rule.others
      guard !names.contains(where: reading.settings.isUnreadable),
        let mistake = rule.mistake(reading.settings)
      else { continue }
      // Reports the mistake for a value that the user gave.
      let blamed = names.first(where: reading.settings.isGiven) ?? rule.name
      reading.complain(reading.settings.origin(of: blamed), "\(rule.name): \(mistake)")
    }
    return reading
  }
}

extension Setting {
  /// The message for an invalid value. Does not show secrets.
  func complaint(of text: String, _ error: ValueError) -> String {
    let typed = isSecret ? "" : " '\(text)'"
    // The message already names the nested setting and its allowed values.
    if case .tables = kind { return "\(name)\(typed): \(error)" }
    return "\(name)\(typed): \(error) (allowed: \(kind.allowed))"
  }

  /// The value in the format of the flag.
  func text(of value: SettingValue) -> String {
    switch value {
    case .isOn(let isOn): return isOn ? "true" : "false"
    case .text(let text): return text
    case .list(let items): return items.joined(separator: ",")
    case .tables(let items):
      guard case .tables(let tables) = kind else { return "" }
      return items.map { tables.text(of: $0) }.joined(separator: ", ")
    case .number(let number):
      switch kind {
      case .duration: return Quantity.text(milliseconds: number)
      case .bytes: return Quantity.text(bytes: Int(clamping: number))
      case .rate: return Quantity.text(bytes: Int(clamping: number)) + "/s"
      default: return "\(number)"
      }
    }
  }
}
