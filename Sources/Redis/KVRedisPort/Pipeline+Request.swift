import KVBasics
import KVDataCommands
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// What the present or next stage of a pipeline asks of the store.
extension Pipeline {
  /// Ends the pipeline with a request that the session has not got yet.
  mutating func hold(_ request: RESPRequest) {
    bytes += request.cost
    tail = .held(request)
  }

  /// The keys of the present or next commands.
  var keys: [[UInt8]] {
    switch (stage, tail) {
    case (.commands, _): run.flatMap { commands[$0].keys }
    case (.tail, .watch(let keys)): keys
    case (.tail, .commit(let transaction)): transaction.keys
    case (.tail, .keyspace), (.tail, .replicas), (.tail, .messages), (.tail, .describe),
      (.tail, .transfer), (.tail, .undivided), (.tail, .held), (.tail, nil), (.idle, _):
      []
    }
  }

  /// Whether one of its commands, in any stage, may read this key.
  func reads(_ key: [UInt8]) -> Bool {
    func reads(_ command: KeyedCommand) -> Bool {
      (!command.isWrite || command.runsScript) && command.keys.contains(key)
    }
    if case .commit(let transaction)? = tail, transaction.commands.contains(where: reads) {
      return true
    }
    return commands.contains(where: reads)
  }

  /// Whether the commands change keys.
  @inline(__always)
  var isWrite: Bool {
    switch (stage, tail) {
    case (.commands, _):
      commands.isWrite
        && (run.count == commands.count || run.contains { commands.facts[$0].isWrite })
    case (.tail, .commit(let transaction)): transaction.isWrite
    case (.tail, .keyspace(let command, _)): command.isWrite
    case (.tail, .watch), (.tail, .replicas), (.tail, .messages), (.tail, .describe),
      (.tail, .transfer), (.tail, .undivided), (.tail, .held), (.tail, nil),
      (.idle, _):
      false
    }
  }

  /// Whether the commands of a transaction have no keys, but are carried out with those of a group.
  var isKeylessTransaction: Bool {
    guard stage == .tail, case .commit(let transaction)? = tail else { return false }
    return !transaction.commands.isEmpty && transaction.keys.isEmpty
  }

  /// Whether one of the commands runs a script.
  var runsScript: Bool {
    switch (stage, tail) {
    case (.commands, _): commands.runsScript && run.contains { commands[$0].runsScript }
    case (.tail, .commit(let transaction)): transaction.commands.runsScript
    default: false
    }
  }

  /// Whether the request may be an INFO that shows the numbers of keys.
  var showsKeyCounts: Bool {
    guard case .describe(let undescribed)? = tail else { return false }
    guard case .request(let request) = undescribed else { return true }
    return request.isWord("INFO", at: 0)
      && (request.count == 1
        || (1..<request.count).contains { place in
          request.isWord("KEYSPACE", at: place) || request.isWord("DEFAULT", at: place)
            || request.isWord("ALL", at: place) || request.isWord("EVERYTHING", at: place)
        })
  }

  /// The request to carry out now; `nil`: only this node can answer it.
  @inline(__always)
  var request: StoreRequest? {
    switch (stage, tail) {
    case (.commands, _): .commands(runCommands)
    case (.tail, .watch(let keys)): .versions(keys)
    case (.tail, .commit(let transaction)): .multiExec(transaction)
    case (.tail, .keyspace): sweep?.question.map { .keyspace($0) }
    case (.tail, .replicas), (.tail, .messages), (.tail, .describe), (.tail, .transfer),
      (.tail, .undivided), (.tail, .held), (.tail, nil), (.idle, _):
      nil
    }
  }

  /// Whether a feature level that is too low would change how the next request is carried out.
  func dependsOnLevel(above level: FeatureLevel, _ routing: RedisSettings.Routing) -> Bool {
    switch (stage, tail) {
    case (.tail, .undivided): true
    case (.tail, .watch) where routing == .proxy, (.tail, .keyspace) where routing == .proxy: true
    default: request.map { $0.level > level || $0.needsHigherLimits } ?? false
    }
  }

  /// Whether the arguments fit into a frame together with the watched keys and the prefixes of
  /// databases, which the limits for requests do not count.
  @inline(__always)
  func fits(at level: FeatureLevel) -> Bool {
    stage != .tail && bytes <= Self.checkedBytesMin
      || requestBytes <= Limits.commandBytesMax(at: level) + Self.extraBytesMax
  }

  private static let checkedBytesMin = 1 << 20
  private static let extraBytesMax = 8 << 20

  private var requestBytes: Int {
    switch request {
    case .commands(let commands)?: commands.argumentBytes
    case .multiExec(let transaction)?: transaction.size.bytes
    case .versions(let keys)?: keys.reduce(0) { $0 + $1.count }
    default: 0
    }
  }

  /// From when the time limit for waiting counts, in monotonic nanoseconds; `nil`: from now. A slow
  /// attempt has stood in the queue of a busy leader, which is no lack of progress.
  func startOfWait(now: UInt64) -> UInt64? {
    guard now < begunAt + Self.patience, now > stalledAt + Self.quickAttempt else {
      return waitsSince
    }
    return waitsSince.map { $0 + (now - stalledAt - Self.quickAttempt) }
  }

  private static let quickAttempt = 100 * nanosecondsPerMillisecond
  private static let patience = 60_000 * nanosecondsPerMillisecond

  /// Whether a follower with routing `redirect` may answer from its applied state.
  /// - Parameter isReadOnly: whether the client has sent READONLY.
  func takesStaleAnswer(isReadOnly: Bool) -> Bool {
    switch (stage, tail) {
    case (.commands, _): mayBeStale
    case (.tail, .commit(let transaction)): isReadOnly && !transaction.isWrite
    case (.tail, .keyspace(let command, _)): !command.isWrite
    default: false
    }
  }

  /// Whether a read has found no room among other commands, none of which has overtaken it.
  func needsParts(at place: Int, _ outcomes: ArraySlice<CommandOutcome>) -> Bool {
    run.count > 1 && StreamedReply.isPossible(for: commands[place])
      && zip(run, outcomes).allSatisfy { $0 == place || $1.isReply == ($0 < place) }
  }
}
