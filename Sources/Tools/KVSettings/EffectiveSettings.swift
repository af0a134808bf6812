import KVAccess
import KVArguments
import KVJSON

package enum SettingOrigin: Hashable, Sendable, CustomStringConvertible {
  case command(ParsedCommand.Source)
  case file(String, TextPosition)

  package static let fallback = command(.fallback)

  /// Such as `default`, `--heartbeat` or `shardkv.toml:3:12`.
  package var description: String {
    switch self {
    case .command(let source): "\(source)"
    case .file(let name, let position): "\(name):\(position)"
    }
  }
}

/// The valid settings in effect. Accessing a name that is not in the table ends the process,
/// because it is a programming error.
package struct EffectiveSettings: Sendable {
  struct Entry: Sendable {
    var setting: Setting
    /// `nil`: there is no default, or the value is invalid.
    var value: SettingValue?
    var origin: SettingOrigin
  }

  /// In the table's order.
  let entries: [Entry]
  /// The position of this element of a list.
  package let origin: SettingOrigin

  init(entries: [Entry], origin: SettingOrigin = .fallback) {
    self.entries = entries
    self.origin = origin
  }

  private func entry(_ name: String) -> Entry {
    guard let entry = entries.first(where: { $0.setting.name == name }) else {
      fatalError("the table has no setting '\(name)'")
    }
    return entry
  }

  /// Whether the table has the setting, for callers that read several tables.
  package func has(_ name: String) -> Bool { entries.contains { $0.setting.name == name } }

  /// A text, choice, path or address.
  package subscript(name: String) -> String? {
    guard case .text(let text)? = entry(name).value else { return nil }
    return text
  }

  package func isOn(_ name: String) -> Bool { entry(name).value == .isOn(true) }

  /// A count, bytes, or bytes per second.
  package func integer(_ name: String) -> Int? {
    guard case .number(let number)? = entry(name).value else { return nil }
    return Int(clamping: number)
  }

  package func milliseconds(_ name: String) -> UInt64? {
    guard case .number(let number)? = entry(name).value else { return nil }
    return number
  }

  package func list(_ name: String) -> [String] {
    guard case .list(let items)? = entry(name).value else { return [] }
    return items
  }

  package func ranges(_ name: String) -> [AddressRange] {
    list(name).compactMap { AddressRange($0) }
  }

  /// The elements of a list, each with its own settings.
  package func tables(_ name: String) -> [EffectiveSettings] {
    guard case .tables(let items)? = entry(name).value else { return [] }
    return items
  }

  /// The paths of all files with secrets, including those in list elements.
  package var secretFiles: [String] {
    entries.flatMap { entry -> [String] in
      switch entry.value {
      case .text(let path)? where entry.setting.kind == .secretFile: [path]
      case .tables(let items)?: items.flatMap(\.secretFiles)
      default: []
      }
    }
  }

  /// The paths of all certificates, keys and authorities.
  package var tlsFiles: [String] {
    entries.filter { $0.setting.section == "tls" && $0.setting.kind == .path }
      .compactMap { self[$0.setting.name] }
  }

  package func origin(of name: String) -> SettingOrigin { entry(name).origin }

  /// Whether the value was given and replaces the default.
  package func isGiven(_ name: String) -> Bool { entry(name).origin != .fallback }

  /// Whether an invalid value was given, which has been reported already. Possible only in a
  /// ``SettingsReading``.
  package func isUnreadable(_ name: String) -> Bool {
    isGiven(name) && entry(name).value == nil
  }
}

/// Compares the values, not their origins.
extension EffectiveSettings: Equatable {
  package static func == (left: Self, right: Self) -> Bool {
    left.entries.map(\.value) == right.entries.map(\.value)
  }
}

/// A setting for `/config` and `config show`.
package struct SettingRow: Hashable, Sendable {
  /// The flag's name.
  package var name: String
  package var section: String
  package var key: String
  /// In the format of the flag; `***` for a secret.
  package var value: String?
  package var origin: SettingOrigin
  package var isReloadable: Bool
}

package struct SettingChange: Hashable, Sendable {
  package var before: SettingRow
  package var after: SettingRow
  /// Whether the change takes effect only after a restart.
  package var needsRestart: Bool { !after.isReloadable }
}

extension EffectiveSettings {
  package var rows: [SettingRow] { entries.map(\.row) }

  /// The settings whose values differ in `new`, which is for the same table. Includes secrets,
  /// although their rows look alike.
  package func changes(to new: EffectiveSettings) -> [SettingChange] {
    zip(entries, new.entries).filter { $0.value != $1.value }.map { before, after in
      SettingChange(before: before.row, after: after.row)
    }
  }

  /// The settings after a reload of `new`, which is for the same table. Those that need a restart
  /// keep their values.
  package func taking(_ new: EffectiveSettings) -> EffectiveSettings {
    EffectiveSettings(
      entries: zip(entries, new.entries).map { $0.setting.isReloadable ? $1 : $0 })
  }

  /// The JSON of `/config`: `{"settings":[{"name":…,"value":…,"origin":…},…]}`.
  package var json: JSON {
    let settings = rows.map { row in
      JSON.fields([
        "name": .string(row.name), "section": .string(row.section), "key": .string(row.key),
        "value": row.value.map { .string($0) } ?? .null, "origin": .string("\(row.origin)"),
        "reloadable": .bool(row.isReloadable),
      ])
    }
    return .fields(["settings": .array(settings)])
  }
}

extension EffectiveSettings.Entry {
  fileprivate var row: SettingRow {
    let text = value.map { setting.isSecret ? "***" : setting.text(of: $0) }
    return SettingRow(
      name: setting.name, section: setting.section, key: setting.key, value: text, origin: origin,
      isReloadable: setting.isReloadable)
  }
}
