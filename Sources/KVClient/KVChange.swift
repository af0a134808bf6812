import KVShardMap

/// A condition for the changes of a transaction.
public struct KVCondition: Hashable, Sendable {
  let condition: KeyCondition

  /// The key does not exist.
  public static func absent(_ key: some KVBytes) -> Self {
    Self(condition: KeyCondition(key: key.storedBytes, .absent))
  }

  /// The key has not changed since its value had this ``KVValue/revision``.
  public static func revision(_ key: some KVBytes, _ revision: UInt64) -> Self {
    Self(condition: KeyCondition(key: key.storedBytes, .revision(revision)))
  }

  /// The key has exactly this value.
  public static func value(_ key: some KVBytes, _ value: some KVBytes) -> Self {
    Self(condition: KeyCondition(key: key.storedBytes, .value(value.storedBytes)))
  }
}

/// One change of a transaction.
public struct KVChange: Hashable, Sendable {
  enum Kind {
    case put, delete
    /// The result depends on the stored value.
    case other
  }

  let kind: Kind
  /// The change as a Redis command.
  let words: [[UInt8]]
  /// Why the change is impossible.
  var problem: String?

  private init(_ kind: Kind, words: [[UInt8]]) {
    self.kind = kind
    self.words = words
  }

  private init(_ kind: Kind, _ words: any KVBytes...) {
    self.init(kind, words: words.map(\.storedBytes))
  }

  /// Sets a key's value.
  ///
  /// - Parameter life: the time until the key is deleted. Must be above zero and at most 100 years;
  ///   is rounded up to milliseconds. `nil`: the key does not expire.
  public static func put(
    _ key: some KVBytes, _ value: some KVBytes, expiringAfter life: Duration? = nil
  ) -> Self {
    guard let life else { return Self(.put, "SET", key, value) }
    let milliseconds = life.wholeMilliseconds
    var change = Self(.put, "SET", key, value, "PX", "\(milliseconds)")
    if milliseconds < 1 { change.problem = "a time to live of \(life): it must be above zero" }
    return change
  }

  /// Deletes a key, if it exists.
  public static func delete(_ key: some KVBytes) -> Self { Self(.delete, "DEL", key) }

  /// Adds to a decimal number in the range of `Int64`. A missing key counts as 0. If the value is
  /// not such a number, or the sum exceeds the range, the whole transaction fails without changes.
  public static func add(_ amount: Int64, to key: some KVBytes) -> Self {
    Self(.other, "INCRBY", key, "\(amount)")
  }

  /// Any Redis command for keys, such as `.command("SETRANGE", "a", "5", "x")`. Its reply is
  /// discarded, but an error makes the whole transaction fail without changes.
  public static func command(_ words: any KVBytes...) -> Self {
    Self(.other, words: words.map(\.storedBytes))
  }
}

/// A key and its value.
public struct KVEntry: Hashable, Sendable {
  public let key: [UInt8]
  public let value: KVValue

  public init(key: [UInt8], value: KVValue) {
    self.key = key
    self.value = value
  }

  /// `nil` if the key does not exist.
  init?(_ found: FoundKey) {
    guard found.version > 0 else { return nil }
    let value = KVValue(
      bytes: found.value ?? [], version: found.version, revision: found.revision)
    self.init(key: found.key, value: value)
  }
}

/// The result of ``KVClient/commit(if:_:)``.
public enum KVOutcome: Hashable, Sendable {
  /// All changes were made. Contains the new revision of the first key.
  case applied(revision: UInt64)
  /// A condition was not met, and nothing was changed. Contains the existing keys of all
  /// conditions. A value is empty here if it is not a string, or if all values together exceed 12
  /// MiB.
  case refused(found: [KVEntry])
}

extension Duration {
  /// Rounded up to at most 100 years. Not positive if the duration is not.
  fileprivate var wholeMilliseconds: Int64 {
    let (seconds, attoseconds) = components
    let perMillisecond: Int64 = 1_000_000_000_000_000
    return min(max(seconds, -1), 3_155_760_000) * 1_000
      + (attoseconds + perMillisecond - 1) / perMillisecond
  }
}
