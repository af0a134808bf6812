import KVArguments
import KVBasics

// Texts that replace a table: `127.0.0.1:9001=3`.
extension SettingTables {
  /// The formats of such a text, such as `URL` and `URL=N`.
  var typedForm: [String] {
    let names = typed.map { name in settings.first { $0.name == name }?.placeholder ?? name }
    return names.indices.map { names[...$0].joined(separator: "=") }
  }

  /// Parses `A` or `A=B`.
  func read(_ text: String, from origin: SettingOrigin) throws(ValueError) -> EffectiveSettings {
    var parts = [text]
    if typed.count == 2, let sign = text.lastIndex(of: "=") {
      parts = [String(text[..<sign]), String(text[text.index(after: sign)...])]
    }
    var entries = settings.map { EffectiveSettings.Entry(default: $0) }
    for (name, part) in zip(typed, parts) {
      guard let place = settings.firstIndex(where: { $0.name == name }) else { continue }
      do throws(ValueError) {
        entries[place].value = try settings[place].read(part)
      } catch {
        throw ValueError(settings[place].complaint(of: part, error))
      }
      entries[place].origin = origin
    }
    return EffectiveSettings(entries: entries, origin: origin)
  }

  /// The element as such a text if possible, or else as a TOML inline table.
  func text(of item: EffectiveSettings) -> String {
    let given = item.rows.filter { $0.origin != .fallback }
    if !typed.isEmpty, given.allSatisfy({ typed.contains($0.name) }) {
      return given.compactMap(\.value).joined(separator: "=")
    }
    return "{" + given.map { "\($0.key) = \($0.value ?? "")" }.joined(separator: ", ") + "}"
  }
}

extension EffectiveSettings.Entry {
  /// The default value.
  init(default setting: Setting) {
    // Switches are off by default.
    let unset: SettingValue? = setting.kind == .toggle ? .isOn(false) : nil
    self.init(setting: setting, value: unset, origin: .fallback)
    if let fallback = setting.fallback {
      value = try? setting.read(fallback)
      invariant(value != nil, "the default of \(setting.name) can be read")
    }
  }
}
