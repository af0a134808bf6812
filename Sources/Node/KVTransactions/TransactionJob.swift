import KVBasics
import KVKeyspace
import KVPorts
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// A client's request with keys of several groups, from when it arrives until it is answered.
struct TransactionJob: BacklogJob {
  /// How long it gets new attempts while something has failed, in nanoseconds.
  static let patience = 2_000 * nanosecondsPerMillisecond
  /// How long it may take while nothing has failed.
  static let lifetime = 60_000 * nanosecondsPerMillisecond
  /// The same if its sender gives up after some seconds, and then does not know the outcome.
  private static let forwardedLifetime = 3_000 * nanosecondsPerMillisecond

  let requester: Requester
  let request: StoreRequest
  /// What is carried out in one step. Of a pipeline, the rest must be sent again.
  let transaction: Transaction
  /// The keys whose versions the answer needs.
  let shown: [[UInt8]]
  let arrival: Moment
  /// Whether it must not be in a batch with others.
  var isAlone: Bool
  /// When the next attempt may begin, in monotonic nanoseconds.
  var notBefore: UInt64 = 0
  var attempts = 0
  /// How long a first attempt took that must be repeated with locks, in nanoseconds. Without this
  /// extension a large command would be sent back, and begin without locks again.
  var extraTime: UInt64 = 0
  /// The next attempt must not have an earlier time, in milliseconds since 1970.
  var earliestTime: UInt64 = 0
  /// The groups that earlier attempts needed, besides those with its ``shards``.
  var foundGroups: Set<GroupID> = []
  /// The beginning of the failed attempts since other transactions have last kept it waiting, in
  /// monotonic nanoseconds; `nil`: there is none.
  var failingSince: UInt64?
  /// Whether its attempts may try steps that follow from guessed replies.
  var speculates = true
  /// How often its keys have changed while they were read without locks.
  var changedReads = 0
  /// Whether such a read may be that of other jobs, too.
  var sharesReads = true
  /// Whether a group's answer to it has been too long for a read that reserves little memory.
  var isLargeRead = false
  /// The shards of the keys that are known in advance.
  private var shards = ShardSet()
  /// What no other attempt of the coordinator may have at the same time: the keys, or the name of a
  /// script without keys, whose runs probably use the same ones.
  private(set) var claims: [KeyHash] = []

  init(_ request: StoreRequest, of requester: Requester, _ layout: ShardLayout, now: Moment) {
    self.requester = requester
    self.request = request
    arrival = now
    switch request {
    case .commands(let commands) where commands.isAtomic:
      (transaction, shown) = (Transaction(commands: commands), [])
    case .commands(let commands):
      let count = max(1, commands.prefix { $0.repliesBriefly && !$0.runsScript }.count)
      var first = KeyedCommands(commands.prefix(count))
      if first.runsScript, ReturnedKeys.areWanted(in: commands) {
        first.append(commands[commands.count - 1])
      }
      (transaction, shown) = (Transaction(commands: first), [])
    case .multiExec(let whole): (transaction, shown) = (whole, [])
    case .nativeTransaction(let native):
      (transaction, shown) = (native.transaction, native.transaction.conditions.map(\.key))
    default: (transaction, shown) = (Transaction(commands: []), request.keys)
    }
    isAlone = !shown.isEmpty || !transaction.conditions.isEmpty
    if case .nativeTransaction = request { isAlone = true }
    // The request for keys concerns all scripts of a transaction.
    if ReturnedKeys.areWanted(in: transaction.commands) { isAlone = true }
    if request.flushesEverywhere || transaction.commands.isBlocking && !mayWait { isAlone = true }
    claimKeys(layout)
  }

  private mutating func claimKeys(_ layout: ShardLayout) {
    func claim(_ key: UnsafeRawBufferPointer) {
      claims.append(KeyHash(key))
      shards.insert(layout.shard(of: key))
    }
    let commands = transaction.commands
    claims.reserveCapacity(commands.keyCount)
    commands.forEachKey { claim($1) }
    for key in transaction.conditions.map(\.key) + shown { key.withUnsafeBytes(claim) }
    if claims.isEmpty { claims = commands.map { KeyHash($0.arguments[1]) } }
  }

  var arrivedAt: UInt64 { arrival.monotonic }

  /// When it gets no more attempts although nothing has failed, in monotonic nanoseconds.
  var end: UInt64 {
    let isPatient =
      requester.origin == .redis || requester.isPatient || transaction.commands.runsScript
    return arrival.monotonic + (isPatient ? Self.lifetime : Self.forwardedLifetime + extraTime)
  }

  /// Whether it is no transaction of a client, so that its blocking commands may wait.
  var isOfCommands: Bool { if case .commands = request { true } else { false } }

  /// Whether its commands are independent, and only carried out together to save time.
  var isPipeline: Bool { isOfCommands && transaction.commands.isAtomic }

  /// Whether it may turn out to change nothing, and needs no entry then.
  var mayOnlyRead: Bool {
    numbered == nil && !transaction.isWrite && !request.flushesEverywhere || mayWait
  }

  /// Whether it only has commands that any other job's read can carry out for it.
  var maySharePlainRead: Bool {
    sharesReads && !isAlone && isOfCommands && request.keyedCommands?.isTouching == true
      && !transaction.commands.runsScript
  }

  /// Whether its first attempt may leave the coordinator's own keys unlocked. A script would lose
  /// too much by a conflict, and an answer without a commit would rest on an unconfirmed state.
  var mayCommitUnlocked: Bool {
    attempts == 0 && shown.isEmpty && transaction.conditions.isEmpty
      && !transaction.commands.runsScript && !request.flushesEverywhere
  }

  /// What it deletes in each group; `nil`: it is no flush.
  func flushScopes(in configuration: Configuration) -> [GroupID: FlushScope]? {
    guard case .keyspace(let question) = request,
      case .flushEverywhere(let database) = question.topic
    else { return nil }
    let only = database.flatMap(configuration.layout.shard(ofDatabase:))
    let shards = only.map { [$0] } ?? configuration.shards.indices.map { ShardID($0) }
    return Dictionary(grouping: shards) { configuration.owner(of: $0) }
      .filter { $0.key != .none }.mapValues { FlushScope(database: database, shards: $0) }
  }

  /// Whether the answer needs the values of the ``shown`` keys.
  var showsValues: Bool { if case .versions = request { false } else { true } }

  /// The groups that it is known to need.
  func groups(in configuration: Configuration) -> Set<GroupID> {
    if let scopes = flushScopes(in: configuration) { return Set(scopes.keys) }
    return foundGroups.filter { configuration.groups[$0] != nil }
      .union(shards.members.lazy.map { configuration.owner(of: $0) })
  }

  /// Whether both are one call of the same script.
  func callsScript(of other: TransactionJob) -> Bool {
    let (own, others) = (transaction.commands, other.transaction.commands)
    return own.count == 1 && others.count == 1 && own.runsScript && others.runsScript
      && own[0].arguments[1] == others[0].arguments[1]
  }

  /// Whether it is the attempt of a client that waits for elements.
  var mayWait: Bool {
    if case .commands(let commands) = request { commands.isBlocking } else { false }
  }

  /// The request of a native client that its session must record.
  var numbered: NumberedTransaction? {
    if case .nativeTransaction(let native) = request { native } else { nil }
  }

  /// The result of a request that is not ``numbered``.
  func result(_ replies: ArraySlice<RESPReply>, _ found: [FoundKey]) -> StoreResult {
    let replies =
      isOfCommands && ReturnedKeys.areWanted(in: transaction.commands)
      ? replies.dropLast() : replies
    return switch request {
    case .commands(let commands):
      .commands(
        replies.map { .reply($0) } + repeatElement(.later, count: commands.count - replies.count))
    case .versions: .versions(found.map { $0.version == 0 ? nil : $0.revision })
    case .values: .values(found)
    case .keyspace: .ok
    default: .multiExec(.result(.applied(Array(replies))))
    }
  }

  /// The answer if nothing was carried out.
  func answer(_ failure: TransactionFailure) -> TransactionAnswer {
    if isPipeline {
      // The port divides the run, so that each command gets its own answer.
      let outcome: CommandOutcome = failure == .tooLong ? .later : .notReady
      return .result(.commands(transaction.commands.map { _ in outcome }))
    }
    let error: CommandError
    switch failure {
    case .noRoom: return .refused(.noRoom)
    case .withdrawn where transaction.commands.runsScript: error = Self.abandoned
    case .withdrawn: return isOfCommands ? .result(result([], [])) : .refused(.notReady)
    case .busy where isOfCommands && requester.origin != .redis && !transaction.commands.runsScript:
      return .result(result([], []))
    case .conflict, .busy: error = Self.unavailable
    case .needsUpgrade: error = Self.needsUpgrade
    case .tooLong: error = Self.tooLong
    case .error(let given, _): error = given
    }
    switch (request, failure) {
    case (.commands(let commands), _):
      let replies = transaction.commands.map { _ in RESPReply.error(error.text) }
      return .result(result(replies.prefix(commands.count), []))
    case (.keyspace, .conflict): return .result(.scripts(.error(error.text)))
    case (.multiExec, .busy): return .result(.multiExec(.notReady))
    case (.multiExec, _): return .result(.multiExec(.result(.failed(error))))
    // The clerk of the client or of the other node tries again while it has time.
    case (_, .conflict), (_, .busy): return .refused(.notReady)
    default:
      let text = String(decoding: error.text.dropFirst("ERR ".count), as: UTF8.self)
      return .refused(.invalid(Reason(text, failure == .needsUpgrade ? .upgradeNeeded : nil)))
    }
  }

  private static let unavailable = CommandError(
    "TRYAGAIN a group with some of the keys does not answer, or another transaction keeps them "
      + "locked; nothing was changed")
  private static let abandoned = CommandError(
    "ERR the script was ended, because its client has closed the connection. Nothing was changed")
  private static let tooLong = CommandError(
    "ERR a transaction over several groups may write \(Limits.commandBytesMax) bytes, and its "
      + "answers may have as many. Nothing was changed")
  private static let needsUpgrade = CommandError(
    "ERR keys of several groups can be used together when all nodes are upgraded and the upgrade "
      + "is confirmed: 'shardkv-cli upgrade' shows what to do. Nothing was changed")
}

extension [TransactionJob] {
  /// The commands of a batch, in the order of its jobs.
  var commands: KeyedCommands {
    count == 1 ? self[0].transaction.commands : KeyedCommands(flatMap(\.transaction.commands))
  }

  /// Whether all are blocking pops on the queues of the first.
  var shareQueues: Bool {
    guard self[0].mayWait, case let queues = Set(self[0].claims) else { return false }
    return allSatisfy {
      queues.isSuperset(of: $0.claims) && $0.transaction.commands.allSatisfy(\.popsFirstQueue)
    }
  }

  /// Divides the replies to these ``commands`` among the jobs.
  func results(_ replies: [RESPReply], _ found: [FoundKey]) -> [StoreResult] {
    var rest = replies[...]
    return map { job in
      let count = job.transaction.commands.count
      defer { rest = rest.dropFirst(count) }
      return job.result(rest.prefix(count), found)
    }
  }
}

/// Why an attempt is aborted.
enum TransactionFailure: Equatable, Sendable {
  /// Another attempt may succeed.
  case conflict
  /// The same if nothing has failed, and other transactions only have the keys for now.
  case busy
  /// The writes or the replies have too many bytes.
  case tooLong
  case noRoom
  case needsUpgrade
  /// The client has left.
  case withdrawn
  /// `command`: the position of the command that is to blame, if that is known.
  case error(CommandError, command: Int? = nil)
}

extension TransactionFailure {
  /// Whether the jobs are not to blame.
  var isPassing: Bool { self == .conflict || self == .busy }
}
