import KVPorts
import KVSettings

extension EffectiveSettings {
  /// Log lines: the given settings with their origins, then the defaults.
  package var sentences: [String] {
    func list(_ rows: [SettingRow], _ text: (SettingRow, String) -> String) -> String {
      rows.compactMap { row in row.value.map { text(row, $0) } }.joined(separator: ", ")
    }
    let given = rows.filter { $0.origin != .fallback }
    return [
      "settings: " + list(given) { "\($0.name) \($1) (\($0.origin))" },
      "by default: " + list(rows.filter { $0.origin == .fallback }) { "\($0.name) \($1)" },
    ]
  }

  package var logLevel: LogEvent.Level {
    self["log-level"].flatMap { LogEvent.Level(rawValue: $0) } ?? .info
  }
}
