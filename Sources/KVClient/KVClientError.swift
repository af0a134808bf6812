/// The error of a ``KVClient`` request.
public struct KVClientError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The kind of error. Later versions may add more, so a `switch` needs a `default`.
  public struct Code: Hashable, Sendable, CustomStringConvertible {
    private enum Name: String {
      case unavailable, outcomeUnknown, invalid, noRoom, overloaded, shutDown, cancelled
      case conflict, needsUpgrade, leaseLost, lockHeld, compacted
    }
    private let name: Name
    private init(_ name: Name) { self.name = name }

    /// No server answered in time. The request was not applied and can be repeated.
    public static let unavailable = Code(.unavailable)
    /// The request was sent but not answered in time. A write may have been applied, or may be
    /// applied later.
    public static let outcomeUnknown = Code(.outcomeUnknown)
    /// The request can never succeed, for the reason in the message. It was not applied.
    public static let invalid = Code(.invalid)
    /// The key's group has no free disk space or memory. The write was not applied. Reads and
    /// deletes still work.
    public static let noRoom = Code(.noRoom)
    /// The client has too many open requests. This one was not sent.
    public static let overloaded = Code(.overloaded)
    /// The client was closed before the answer came.
    public static let shutDown = Code(.shutDown)
    /// The task was cancelled before the answer came.
    public static let cancelled = Code(.cancelled)
    /// Other clients kept changing the transaction's keys until the timeout. Nothing was changed.
    public static let conflict = Code(.conflict)
    /// The cluster supports this only after its upgrade is confirmed with `shardkv-cli upgrade`.
    /// Nothing was changed.
    public static let needsUpgrade = Code(.needsUpgrade)
    /// A lease, or the lock that it belongs to, has ended or may have ended.
    public static let leaseLost: Code = Code(.leaseLost)
    /// Another client has held the lock for longer than this one was to wait.
    public static let lockHeld: Code = Code(.lockHeld)
    /// The history of a namespace no longer has the moment that was being read. Begin again.
    public static let compacted: Code = Code(.compacted)

    public var description: String { name.rawValue }
  }

  public let code: Code
  /// The reason, with advice.
  public let message: String
  /// The last `host:port` that was asked.
  public let endpoint: String?
  /// The number of attempts.
  public let attempts: Int
  /// Whether a change may have been applied.
  public let mayHaveBeenApplied: Bool

  init(
    _ code: Code, _ message: String, endpoint: String? = nil, attempts: Int = 0,
    mayHaveBeenApplied: Bool = false
  ) {
    self.code = code
    self.message = message
    self.endpoint = endpoint
    self.attempts = attempts
    self.mayHaveBeenApplied = mayHaveBeenApplied
  }

  public var description: String {
    let place = endpoint.map { " (\($0))" } ?? ""
    return "\(code): \(message)\(place)"
  }
}
