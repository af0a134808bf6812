/// A request that was refused because of its user, as ACL LOG and the audit log record it.
package struct Denial: Error, Hashable, Sendable {
  /// What was not allowed.
  package enum Cause: String, CaseIterable, Sendable {
    case command, database, key, channel
    /// A wrong user or password.
    case auth
  }

  /// How the request has arrived. The first three are Redis' names.
  package enum Context: String, Sendable {
    case toplevel, multi, lua, http, etcd, native
  }

  /// Longer names are cut, so that a client cannot fill the memory or the log.
  private static let nameBytesMax = 256

  package let cause: Cause
  /// The command, database, key or channel.
  package let object: [UInt8]
  package let user: [UInt8]
  package var context = Context.toplevel
  /// Replaces the usual ``explanation``.
  package let detail: String?

  package init(_ cause: Cause, _ object: some Sequence<UInt8>, user: [UInt8], detail: String? = nil)
  {
    (self.cause, self.detail) = (cause, detail)
    self.object = Array(object.prefix(Self.nameBytesMax))
    self.user = Array(user.prefix(Self.nameBytesMax))
  }

  /// The same denial for a request that has arrived in this way.
  package func arriving(by context: Context) -> Denial {
    var denial = self
    denial.context = context
    return denial
  }

  /// A sentence with the words of ACL DRYRUN, without control characters.
  package var explanation: String {
    if let detail { return detail }
    let name = Self.printable(object)
    let action =
      switch cause {
      case .command: "run the '\(name)' command"
      case .database: "access database \(name)"
      case .key, .channel: "access the '\(name)' \(cause.rawValue)"
      case .auth: "log in"
      }
    return "User \(Self.printable(user)) has no permissions to \(action)"
  }

  private static func printable(_ name: [UInt8]) -> String {
    String(decoding: name.map { $0 < 0x20 || $0 == 0x7F ? UInt8(ascii: "?") : $0 }, as: UTF8.self)
  }
}
