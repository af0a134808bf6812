/// An event that is worth a log line.
package struct LogEvent: Hashable, Sendable {
  package enum Level: String, Sendable { case debug, info, warning, error }

  /// The kind of an audit event, which shows who did what. Such lines can have their own file.
  package enum Audit: String, Sendable {
    /// New settings are in force, or were refused.
    case settings
    /// A client changed the cluster, or managed a server.
    case administration
    /// A client was refused.
    case refusal
  }

  package var level: Level
  package var message: String
  /// `nil`: this is not an audit event.
  package var audit: Audit?
  /// Whether a node's history records the same in another way, as it does for leaders and for slow
  /// requests.
  package var isInHistory: Bool

  package init(_ level: Level, _ message: String, audit: Audit? = nil, isInHistory: Bool = false) {
    self.isInHistory = isInHistory
    self.level = level
    self.message = message
    self.audit = audit
  }
}
