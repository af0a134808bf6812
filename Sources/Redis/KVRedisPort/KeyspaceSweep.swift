import KVBasics
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// The progress of a command on all keys. If it concerns the whole cluster, it goes through the
/// shards in order, and asks for neighbouring shards of one group together. So a shard that moves
/// in the meantime is neither skipped nor read twice.
struct KeyspaceSweep: Sendable {
  /// All shards before this one are done.
  var next: Int
  /// The first shard that is not included.
  let end: Int
  /// The present request.
  var question: KeyspaceQuestion?
  var count = 0
  /// The keys that KEYS has found, as the client gets them, and their size in bytes.
  private var written: (pages: [[UInt8]], bytes: Int) = ([], 0)
  /// Where KEYS continues as a scan, because one answer of a group was too long; `nil`: none was.
  var cursor: UInt64?
  /// The answers of the groups to a command about scripts.
  var replies: [RESPReply] = []
  /// Whether a group may have changed something for the command.
  private(set) var hasEffect = false
  /// The groups that have answered a command which concerns groups, and not their shards.
  var answered: Set<GroupID> = []
  /// How the leader is asked. Those of released versions know neither databases nor, before that,
  /// cursors of other nodes.
  enum Form: Sendable {
    case newest, withoutDatabases, withoutCursors
  }

  var form = Form.newest
  /// Whether a flush may be one transaction. Groups below feature level 6 refuse that.
  var mayBeAtomic = true
  /// `nil`: the command changes no shared state, or each group executes it by itself.
  var sharedWrite: SharedWrite?
  /// The database that the client has selected.
  let database: Int

  init(_ command: KeyspaceCommand, database: Int, _ layout: ShardLayout) {
    self.database = database
    let only = command.onlyShard(inDatabase: database, layout)?.index
    next = if case .scan(let options) = command { ScanCursors.shard(of: options.cursor) } else { 0 }
    (next, end) = (max(next, only ?? 0), only.map { $0 + 1 } ?? layout.shardCount)
  }

  /// Notes whether a group has done something. One that serves only some of the shards has flushed
  /// those.
  mutating func noteEffect(of command: KeyspaceCommand, _ result: StoreResult) {
    if case .scripts(.error) = result { return }
    if case .shared? = question?.topic { return }
    let hasKilled = command == .scripts(.kill) && result == .scripts(.integer(1))
    if command.isWrite || hasKilled { hasEffect = true }
  }

  /// The leader does not understand the question.
  /// - Returns: whether the next request will have the form of a released version.
  mutating func askAsReleased() -> Bool {
    switch question?.topic {
    case .shared? where !hasEffect: sharedWrite = nil
    case .flushEverywhere?: mayBeAtomic = false
    case .scanFrom? where form != .withoutCursors: form = .withoutCursors
    case .database(0, let asked)? where asked != .flush && form != .withoutDatabases:
      form = .withoutDatabases
    // The leader refuses something that has no other form.
    default: return false
    }
    question = nil
    return true
  }

  /// Adds keys to the answer of KEYS.
  /// - Returns: `false` if it is too long now.
  mutating func add(_ keys: [[UInt8]]) -> Bool {
    var writer = ReplyWriter()
    for key in keys { writer.bulk(key) }
    count += keys.count
    written.pages.append(writer.bytes)
    written.bytes += writer.bytes.count
    return written.bytes <= Limits.commandBytesMax
  }

  /// The answer of KEYS when all shards are done, which is the same in both versions.
  var foundKeys: [UInt8] {
    var writer = ReplyWriter()
    writer.bytes.reserveCapacity(written.bytes + 32)
    writer.array(count: count)
    for page in written.pages { writer.bytes += page }
    return writer.bytes
  }

  /// The answer of other commands when all shards are done.
  func answer(to command: KeyspaceCommand) -> RESPReply {
    switch command {
    case .count: .integer(Int64(count))
    case .flush, .notify: .ok
    case .swap: replies.first ?? .null
    case .scan: .array([.bulk("0"), .array([])])
    case .matching, .anyKey, .countInSlot, .inSlot, .statistics: .null
    case .scripts(.load), .scripts(.text), .scripts(.all), .scripts(.loadLibrary),
      .scripts(.libraries), .scripts(.dumpLibraries),
      .scripts(.restoreLibraries):
      replies.first ?? .null
    case .scripts(.deleteLibrary): replies.contains(.ok) ? .ok : replies.first ?? .null
    case .functionCounts: Self.functionCounts(replies.first)
    case .scripts(.exists(let digests)): .array(digests.indices.map(isKnown))
    case .scripts(.flush): .ok
    case .scripts(.kill):
      replies.contains(.integer(1))
        ? .ok : .error("NOTBUSY No scripts in execution right now.")
    }
  }

  /// - Parameter libraries: the answer to FUNCTION LIST.
  private static func functionCounts(_ libraries: RESPReply?) -> RESPReply {
    var (count, functions) = (0, 0)
    if case .array(let all)? = libraries {
      count = all.count
      for case .map(let fields) in all {
        for field in fields where field.key == .bulk("functions") {
          if case .array(let list) = field.value { functions += list.count }
        }
      }
    }
    let engine = RESPReply.map([
      .init(.bulk("libraries_count"), .integer(Int64(count))),
      .init(.bulk("functions_count"), .integer(Int64(functions))),
    ])
    return .map([
      .init(.bulk("running_script"), .null),
      .init(.bulk("engines"), .map([.init(.bulk("LUA"), engine)])),
    ])
  }

  /// A script that one group knows works in all of them: the others ask for it.
  private func isKnown(_ place: Int) -> RESPReply {
    let isKnown = replies.contains { reply in
      guard case .array(let elements) = reply, elements.indices.contains(place) else {
        return false
      }
      return elements[place] == .integer(1)
    }
    return .integer(isKnown ? 1 : 0)
  }
}

extension KeyspaceCommand {
  /// Whether a group carries this out only if it serves all shards that it is asked about.
  var needsWholeShards: Bool { self == .flush(isAll: false) }

  /// SCRIPT LOAD and SCRIPT EXISTS need no particular group, because one that lacks a script asks
  /// the others for it.
  var needsAnyGroup: Bool {
    switch self {
    case .scripts(.load), .scripts(.exists): true
    default: false
    }
  }
}

extension KeyspaceCommand {
  /// Whether the command concerns the keys of one slot, or counts by slot, on this node itself.
  var isOnSlot: Bool {
    switch self {
    case .countInSlot, .inSlot, .statistics: true
    case .matching, .scan, .count, .anyKey, .flush, .swap, .scripts, .functionCounts, .notify: false
    }
  }
}
