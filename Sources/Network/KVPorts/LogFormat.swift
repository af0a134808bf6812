import KVJSON

/// The format of log lines. Each event is one line, even if it contains text of untrusted clients.
package enum LogFormat: String, Sendable {
  /// Time, level, message.
  case text
  /// One JSON object per line.
  case json
  /// For systemd's journal, which adds the time itself: the priority as in sd-daemon(3), then the
  /// message.
  case journal

  /// - Parameter time: in the form of RFC 3339, in UTC.
  package func line(_ event: LogEvent, time: String) -> String {
    let words = String(event.message.map { $0.isNewline ? " " : $0 })
    let message = (event.audit == nil || self == .json ? "" : "audit: ") + words
    let level = event.level.rawValue
    switch self {
    case .text:
      let padding = String(repeating: " ", count: max(0, 7 - level.count))
      return "\(time) \(level)\(padding) \(message)"
    case .json:
      var fields = [("time", time), ("level", level), ("message", message)]
      if let audit = event.audit { fields.append(("audit", audit.rawValue)) }
      return JSON.object(fields.map { JSON.Field(name: $0, value: .string($1)) }).text
    case .journal: return "<\(event.level.priority)>\(message)"
    }
  }
}

extension LogEvent.Level: Comparable {
  /// The priority of syslog(3), where lower numbers are more urgent.
  var priority: Int {
    switch self {
    case .error: 3
    case .warning: 4
    case .info: 6
    case .debug: 7
    }
  }

  package static func < (one: Self, other: Self) -> Bool { one.priority > other.priority }
}
