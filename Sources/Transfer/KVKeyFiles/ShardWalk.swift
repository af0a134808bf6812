import KVBasics
import KVJSON
import KVRDB
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// Reads the keys of one shard in the order of their bytes, in batches.
///
/// Each request contains the last key of the previous one. So the walk continues if the shard
/// moves, and returns every permanent key exactly once.
package struct ShardWalk {
  package enum Detail { case keys, values, lifetimes }

  /// Keys per request.
  static let looksMax = 1_000
  /// Values per request: few at first, then as many as fit into these bytes.
  package static let valuesMin = 32
  static let valuesMax = 512
  private static let answerBytes = 1 << 20
  /// The overhead of a key.
  private static let upkeepBytes = 64

  package let shard: ShardID
  private let prefix: [UInt8]
  /// Whether it reads all of database 0, whose stored names have no common prefix.
  private let isOfDatabaseZero: Bool
  private let pattern: [UInt8]?
  private let detail: Detail
  private var after: [UInt8]?
  private var isListed = false
  /// The number of values in the next request.
  package private(set) var valueCount: Int
  /// Keys whose values are missing.
  private var unread: ArraySlice<[UInt8]> = []
  /// Unread keys with collections.
  private var collections: ArraySlice<[UInt8]> = []
  /// Whether the next value fills an answer, so that its expiry time does not fit behind it. Then
  /// both are read by a transaction, whose answer is not divided.
  private var isNextLong = false
  /// `nil`: the keys are not compared with the shard.
  private var audit: ExportAudit?
  private(set) var found: [StoredKey] = []
  package private(set) var foundBytes = 0

  /// - Parameters:
  ///   - database: only the keys of this one, whose names there have the prefix; `nil`: of all.
  ///   - valueCount: a good start value, from another shard.
  ///   - isAudited: whether to prove that no key is missing. Only for keys with their values.
  package init(
    _ shard: ShardID, prefix: [UInt8], database: Int? = nil, detail: Detail,
    valueCount: Int = Self.valuesMin, isAudited: Bool = false
  ) {
    isOfDatabaseZero = database == 0 && prefix.isEmpty
    let prefix = DatabaseNames.prefix(database ?? 0) + prefix
    audit = isAudited ? ExportAudit(prefix: prefix, isOfDatabaseZero: isOfDatabaseZero) : nil
    self.shard = shard
    self.prefix = prefix
    self.detail = detail
    self.valueCount = valueCount
    pattern = prefix.isEmpty ? nil : Self.pattern(prefix)
    after = ScanCursors.below(prefix)
  }

  /// The SCAN pattern for a prefix.
  private static func pattern(_ prefix: [UInt8]) -> [UInt8] {
    prefix.flatMap { byte in
      Array("*?[\\".utf8).contains(byte) ? [UInt8(ascii: "\\"), byte] : [byte]
    } + [UInt8(ascii: "*")]
  }

  /// The next request; `nil`: the shard is complete.
  package var question: StoreRequest? {
    let isString = collections.isEmpty
    if !unread.isEmpty || !isString {
      let keys = isString ? unread : collections
      let commands = keys.prefix(isNextLong ? 1 : valueCount).flatMap { key in
        [KeyedCommand(isString ? "GET" : "DUMP", key)]
          + (detail == .lifetimes ? [KeyedCommand("PEXPIRETIME", key)] : [])
      }
      let list = KeyedCommands(commands.compactMap(\.self))
      return isNextLong ? .multiExec(Transaction(commands: list)) : .commands(list)
    }
    let shards = shard.index..<shard.index + 1
    if let request = audit?.request {
      return .keyspace(KeyspaceQuestion(topic: .unchanged(request), shards: shards))
    }
    if isListed { return nil }
    let topic: KeyspaceQuestion.Topic =
      isOfDatabaseZero
      ? .scanDatabaseZero(after: after, looks: Self.looksMax)
      : .scan(after: after, looks: Self.looksMax, pattern: pattern)
    return .keyspace(KeyspaceQuestion(topic: topic, shards: shards))
  }

  /// Processes the answer to ``question``. Ignores a refusal because the shard has moved.
  package mutating func take(_ result: StoreResult) throws(Failure) {
    switch result {
    case .unchanged(let keys): try audit?.take(keys, of: shard)
    case .scanned(let listed, let next):
      let keys = listed.filter { $0 != DatabaseNames.liveCopy }
      audit?.begin(after: after, through: next?.after)
      if detail == .keys {
        for key in keys { add(StoredKey(key: key)) }
      } else {
        unread = keys[...]
      }
      after = next?.after
      isListed = after.map(isBehindPrefix) ?? true
    case .commands:
      let replies = result.replies
      isNextLong = detail == .lifetimes && replies.count % 2 == 1
      try read(replies)
    case .multiExec(.result(.applied(let replies))):
      try read(replies)
      isNextLong = valueCount == 1
    case .elsewhere, .multiExec(.wrongGroup), .multiExec(.notReady): break
    default: throw Failure(.internalError, "unexpected answer of the store")
    }
  }

  /// Goes on without the comparison, because the shard's leader does not know it.
  /// - Returns: whether there was one.
  package mutating func waiveAudit() -> Bool { audit.take() != nil }

  /// The keys since the last call.
  package mutating func takeFound() -> [StoredKey] {
    defer {
      found = []
      foundBytes = 0
    }
    return found
  }

  private func isBehindPrefix(_ key: [UInt8]) -> Bool {
    !key.starts(with: prefix) && prefix.lexicographicallyPrecedes(key)
  }

  private mutating func read(_ replies: [RESPReply]) throws(Failure) {
    let step = detail == .lifetimes ? 2 : 1
    let (count, bytes) = (found.count, foundBytes)
    let isString = collections.isEmpty
    for start in stride(from: 0, to: replies.count - step + 1, by: step) {
      guard let key = isString ? unread.popFirst() : collections.popFirst() else { return }
      switch replies[start..<start + step].first(where: \.isError) ?? replies[start] {
      // Deleted after it was listed.
      case .null, .nullArray: continue
      case .bulk(let value):
        var entry = StoredKey(key: key, value: value)
        if !isString {
          entry.value = nil
          entry.collection = try? RDBPayload.value(value)
        }
        if step == 2, case .integer(let end) = replies[start + 1], end >= 0 {
          entry.expiresAt = end
        }
        add(entry)
      case .error(let text, _) where text == CommandError.wrongType.text:
        collections.append(key)
      case .error where !isString:
        var entry = StoredKey(key: key)
        entry.isTooLarge = true
        add(entry)
      case .error(let text, _):
        throw Failure(.no, "the value of key \(shown(key)) cannot be read: \(reason(text))")
      default: throw Failure(.internalError, "unexpected answer of the store")
      }
    }
    guard found.count > count else { return }
    let size = (foundBytes - bytes) / (found.count - count)
    valueCount = min(max(1, Self.answerBytes / size), Self.valuesMax, 8 * valueCount)
  }

  private mutating func add(_ entry: StoredKey) {
    found.append(entry)
    audit?.add(entry)
    foundBytes += entry.key.count + (entry.value?.count ?? 0) + Self.upkeepBytes
  }
}
