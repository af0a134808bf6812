import KVArguments

/// The settings in a file, each at most once, with all mistakes.
struct SettingsOfFile {
  struct Line {
    /// `nil`: the value is invalid.
    var value: SettingValue?
    var position: TextPosition
    /// For example, a list instead of a number. Another line may contain the right value.
    var isOfWrongKind = false
  }

  private(set) var lines: [String: Line] = [:]
  private(set) var problems: [TextProblem] = []
  private let settings: [Setting]
  private let file: String

  init(_ file: SettingsFile, _ settings: [Setting]) {
    self.settings = settings
    self.file = file.name
    problems = file.document.problems
    let sections = Set(settings.map(\.section))
    for entry in file.document.entries {
      let section = Self.normal(entry.key)
      if let setting = tables(named: section) {
        take(entry, for: setting)
        continue
      }
      guard case .table(let contents) = entry.value.content else {
        complain(
          entry.position,
          "'\(entry.key)' is outside of all sections", about: section, in: "")
        continue
      }
      guard sections.contains(section) else {
        let guess = closest(to: section, among: sections.sorted())
        let advice =
          guess.map { "did you mean [\($0)]?" }
          ?? "there are " + sections.sorted().map { "[\($0)]" }.joined(separator: ", ")
        problems.append(TextProblem(entry.position, "unknown section [\(entry.key)]: \(advice)"))
        continue
      }
      for line in contents { read(line, in: section) }
    }
  }

  /// An element of a list.
  private init(
    _ contents: [ConfigEntry], _ settings: [Setting], in section: String, of file: String
  ) {
    self.settings = settings
    self.file = file
    for line in contents { read(line, in: section) }
  }

  /// `[[backends]]` is equivalent to `backends` in its section.
  private func tables(named name: String) -> Setting? {
    settings.first { setting in
      if case .tables = setting.kind { setting.key == name } else { false }
    }
  }

  /// Ignores the case, and treats `_` as `-`.
  private static func normal(_ name: String) -> String {
    String(trimmed(name).lowercased().map { $0 == "_" ? "-" : $0 })
  }

  private mutating func read(_ entry: ConfigEntry, in section: String) {
    let key = Self.normal(entry.key)
    let own = settings.filter { $0.section == section }
    if let setting = own.first(where: { $0.key == key || $0.aliases.contains(key) }) {
      take(entry, for: setting)
    } else if let (setting, unit) = own.lazy.compactMap({ $0.unit(named: key) }).first {
      take(entry, for: setting, in: unit)
    } else {
      let what = "unknown setting '\(entry.key)' in [\(section)]"
      complain(entry.position, what, about: key, in: section)
    }
  }

  /// - Parameter unit: for a number without one.
  private mutating func take(_ entry: ConfigEntry, for setting: Setting, in unit: String = "") {
    if let first = lines[setting.name], !first.isOfWrongKind {
      problems.append(
        TextProblem(
          entry.position,
          "'\(entry.key)' is already set at \(first.position): delete one of the two"))
      return
    }
    var line = Line(position: entry.value.position)
    if case .tables(let tables) = setting.kind {
      let before = problems.count
      let items = items(of: entry.value, tables, for: setting)
      // An invalid list must not count as an empty one.
      if !items.isEmpty || problems.count == before { line.value = .tables(items) }
    } else {
      do throws(TextProblem) {
        line.isOfWrongKind = true
        var text = try text(of: entry.value, for: setting)
        line.isOfWrongKind = false
        if Double(text) != nil { text += unit }
        line.value = try read(text, at: line.position, for: setting)
      } catch {
        problems.append(error)
      }
    }
    lines[setting.name] = line
  }

  private func read(
    _ text: String, at position: TextPosition, for setting: Setting
  ) throws(TextProblem) -> SettingValue {
    do throws(ValueError) {
      return try setting.read(text, from: .file(file, position))
    } catch {
      throw TextProblem(position, setting.complaint(of: text, error))
    }
  }

  /// Reads tables, or texts that replace them. A single one needs no brackets. A mistake does not
  /// affect the other elements.
  private mutating func items(
    of value: ConfigValue, _ tables: SettingTables, for setting: Setting
  ) -> [EffectiveSettings] {
    var items: [EffectiveSettings] = []
    let values = if case .array(let values) = value.content { values } else { [value] }
    for value in values {
      if case .table(let contents) = value.content {
        let inner = SettingsOfFile(contents, tables.settings, in: setting.key, of: file)
        problems += inner.problems
        items.append(inner.effective(at: value.position))
        continue
      }
      do throws(TextProblem) {
        let text = try text(of: value, for: setting)
        guard !tables.typed.isEmpty else {
          throw TextProblem(
            value.position, "'\(setting.key)' must be \(setting.kind.allowed), not a text")
        }
        if case .tables(let read) = try read(text, at: value.position, for: setting) {
          items += read
        }
      } catch {
        problems.append(error)
      }
    }
    return items
  }

  /// The settings with defaults.
  func effective(at position: TextPosition) -> EffectiveSettings {
    EffectiveSettings(entries: settings.map { entry($0) }, origin: .file(file, position))
  }

  func entry(_ setting: Setting) -> EffectiveSettings.Entry {
    var entry = EffectiveSettings.Entry(default: setting)
    if let line = lines[setting.name] {
      entry.value = line.value
      entry.origin = .file(file, line.position)
    }
    return entry
  }

  /// Suggests a setting for an unknown name: by its key in this or another section, or by its flag.
  private mutating func complain(
    _ position: TextPosition, _ what: String, about key: String, in section: String
  ) {
    let near = settings.filter { $0.section == section }.map(\.key)
    let all = settings.flatMap { [$0.key, $0.name] }
    let place = settings.first { $0.key == key || $0.name == key }
    let guess = place?.key ?? closest(to: key, among: near) ?? closest(to: key, among: all)
    let meant =
      place ?? settings.first { $0.section == section && $0.key == guess }
      ?? settings.first { $0.key == guess || $0.name == guess }
    let advice = meant.map { ": did you mean '\($0.key)' in [\($0.section)]?" } ?? ""
    problems.append(TextProblem(position, what + advice))
  }

  private func text(of value: ConfigValue, for setting: Setting) throws(TextProblem) -> String {
    switch value.content {
    case .string(let text), .word(let text): return text
    case .integer(let number): return "\(number)"
    case .float(let number): return "\(number)"
    case .boolean(let isOn):
      switch setting.kind {
      case .toggle, .choice: return isOn ? "true" : "false"
      default: break
      }
    case .array(let values) where setting.kind.isList:
      var texts: [String] = []
      for value in values {
        let text = try text(of: value, for: setting)
        _ = try read(text, at: value.position, for: setting)
        texts.append(text)
      }
      return texts.joined(separator: ",")
    case .array, .table: break
    }
    throw TextProblem(
      value.position, "'\(setting.key)' must be \(setting.kind.allowed), not \(value.content.kind)")
  }
}

extension Setting {
  /// The unit in a longer name for a duration: `interval-sec`.
  fileprivate func unit(named key: String) -> (Setting, unit: String)? {
    guard isInSeconds else { return nil }
    let units = ["sec": "s", "secs": "s", "seconds": "s", "ms": "ms"]
    return ([self.key] + aliases).lazy.compactMap { name in
      key.hasPrefix(name + "-") ? units[String(key.dropFirst(name.count + 1))] : nil
    }.first.map { (self, $0) }
  }
}

extension SettingKind {
  fileprivate var isList: Bool {
    switch self {
    case .addresses, .ranges, .texts: true
    default: false
    }
  }
}

extension ConfigValue.Content {
  fileprivate var kind: String {
    switch self {
    case .string, .word: "a text"
    case .integer, .float: "a number"
    case .boolean: "true or false"
    case .array: "a list"
    case .table: "a section"
    }
  }
}
