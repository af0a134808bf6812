import KVBasics
import KVDataCommands
import KVEtcdMessages
import KVKeyspace
import KVPorts
import KVRESP
import KVRaftMessages
import KVRedisCommands
import KVRedisPort
import KVServices
import KVSessions
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVTransactions
import KVWire
import ShardKV

/// What the applied state says about a request, before anything is done for it.
extension ShardGroupMachine {
  /// Decides about the requests for which the state is enough.
  @inline(__always)
  func admit(_ request: ServiceRequest, nonce: UInt64, _ level: FeatureLevel, _ sizes: SizeLimits)
    -> Admission
  {
    switch request {
    case .native(.get), .native(.getAnywhere): .read
    case .native(.write(let id, let key, let operation)):
      admit(id, key, operation, level: level, sizes: sizes)
    case .native(.openSession(let shard?)):
      .reply(
        issueSession(shard: shard, nonce: nonce).map { .session($0) }
          ?? wrongGroup(shard))
    case .native(.deleteShard(let shard, let left)):
      admitDeletion(of: shard, left: left)
    case .peer(.store(let request), let shard, let bytes):
      admit(request, at: shard, bytes: bytes, level: level, sizes: sizes)
    case .peer(.transaction(let message), _, _) where message.isReadable(at: level): .taken
    case .peer(.changes, _, _): .taken
    case .peer(.cut, _, _): .read
    case .peer: .reply(ServiceRequest.unreadable)
    case .native:
      .reply(
        .refused(
          .invalid("this is shard group \(group): send this request to a controller")))
    }
  }

  /// Whether the request's shard has not arrived yet, or it writes a locked key.
  @inline(__always)
  func awaitsData(for request: ServiceRequest, _ level: FeatureLevel) -> Bool {
    if !locks.isEmpty, !bugs.contains(.writesIgnoreLocks),
      writesLockedKey(request, level)
    {
      return true
    }
    return awaitedCount > 0 && awaitsShard(of: request)
  }

  /// The answer to a batch or a blocking command that is not carried out now; `nil`: it is.
  func sendBack(
    _ commands: KeyedCommands, of requester: Requester, _ transactions: TransactionManager,
    _ level: FeatureLevel
  ) -> Admission? {
    // The client may have left while its command waited for a lock.
    let isBatch = commands.batching != nil
    guard
      isBatch
        ? wouldDelay(commands, transactions, level) : transactions.withdrawals.contains(requester)
    else { return nil }
    return .reply(.redis(StoreResult.commands(isBatch ? [] : [.later]).encoded()))
  }

  /// Whether one command of a batch could keep those of other clients waiting for long.
  private func wouldDelay(
    _ batch: KeyedCommands, _ transactions: TransactionManager, _ level: FeatureLevel
  )
    -> Bool
  {
    let request = StoreRequest.commands(batch)
    return !level.batchesPipelines || spansGroups(request, level)
      || awaitedCount > 0 && standing(of: request.keys) != .served
      || transactions.isOverdue(request.keys, self)
  }

  /// Decides what to do with a request of etcd's API.
  /// - Parameter historyMax: the most bytes of the namespace's history.
  func admit(_ request: NamespaceRequest, historyMax: Int, _ level: FeatureLevel) -> Admission {
    let shard = layout.shard(of: request.name.key)
    guard canServe(shard) else { return .reply(refusal(of: shard)) }
    guard request.needsLargeNamespaces ? level.allowsLargeNamespaces : level.allowsNamespaces else {
      return .reply(.refused(.invalid(Reason("this group is not upgraded", .upgradeNeeded))))
    }
    guard request.isWrite else { return .read }
    let entry = ShardCommand.encode(.namespace(request, historyMax: historyMax), rules: level)
    return .propose(entry, grows: request.growsData)
  }

  /// Decides what to do with a native client's write.
  func admit(
    _ id: WriteID, _ key: [UInt8], _ operation: WriteOperation, level: FeatureLevel,
    sizes: SizeLimits
  ) -> Admission {
    switch refusal(write: id, key: key, operation: operation, level: level) {
    case .wrongGroup: .reply(wrongGroup(key))
    case .notReady: .reply(.refused(.notReady))
    case .expired: .reply(.refused(.sessionExpired))
    case .tooLarge where !level.allowsLargeValues && RequestSize(operation).needsLargeValues:
      .reply(.refused(.needsHigherLimits))
    case .tooLarge: .reply(.refused(.tooLarge(at: level)))
    case .answered(let answer): .reply(.written(answer))
    case nil where key.first == 0 && key == DatabaseNames.liveCopy:
      .reply(.refused(.invalid(Reason(DatabaseNames.liveCopyRefusal))))
    case nil:
      if let problem = RequestSize(operation).problem(sizes) {
        .reply(.refused(.invalid(Reason(problem))))
      } else {
        .propose(
          ShardCommand.encode(.write(id, key: key, operation), rules: level),
          grows: operation != .delete)
      }
    }
  }

  /// Decides what to do with a request of `bytes` whose sender considers this group the owner of
  /// `shard`.
  func admit(
    _ request: StoreRequest, at shard: ShardID, bytes: Int, level: FeatureLevel, sizes: SizeLimits
  ) -> Admission {
    guard canServe(shard) else { return .reply(refusal(of: shard)) }
    if case .nativeTransaction(let transaction) = request,
      let outcome = answerWithoutEntry(to: transaction)
    {
      return switch outcome {
      // This answer contains the keys of all conditions.
      case .answer(.refused) where spansGroups(request, level): .taken
      case .answer(let answer): .reply(.redis(StoreResult.nativeTransaction(answer).encoded()))
      case .expired: .reply(.refused(.sessionExpired))
      case .wrongGroup: .reply(wrongGroup(shard))
      case .notReady: .reply(.refused(.notReady))
      }
    }
    if !level.allowsLargeValues,
      request.needsHigherLimits || bytes > FrameLimits.contentBytesMax(at: level) - (1 << 20)
    {
      return .reply(.refused(.needsHigherLimits))
    }
    if case .nativeTransaction(let native) = request,
      let problem = native.transaction.problemOfNativeClient(sizes)
    {
      return .reply(.refused(.invalid(Reason(problem))))
    }
    guard level == .newest || request.level <= level else { return .reply(request.upgradeNeeded) }
    if case .restore(let keys) = request, keys.shard(in: layout) != shard {
      return .reply(.refused(.invalid("not all of these keys are in shard \(shard)")))
    }
    if spansGroups(request, level) { return .taken }
    if findsNothing(request, level) { return .read }
    if needsDryRun(request, level) || request.asksForSupply { return .taken }
    guard request.isWrite else { return .read }
    // The service makes a long entry itself, once it is certain to be proposed.
    let isLong = bytes > LongEntry.bytesMin && request.isLong(at: level)
    return .propose(isLong ? [] : request.entry(level), grows: request.growsData)
  }

  /// Whether this group must coordinate the request, because it has only some of the keys. A
  /// flush needs its lock in any case.
  func spansGroups(_ request: StoreRequest, _ level: FeatureLevel) -> Bool {
    if request.flushesEverywhere { return true }
    guard !ownsAll, level.allowsCrossGroupTransactions else { return false }
    if case .observe = request { return false }
    if case .commands(let commands) = request, isPipeline(commands, level) { return true }
    guard case .commands(let commands) = request, !commands.isAtomic else {
      // The first few keys mostly decide, so the others are not copied.
      return switch request {
      case .multiExec(let transaction) where transaction.conditions.isEmpty:
        isShared(transaction.commands.lazy.flatMap(\.keys))
      case .nativeTransaction(let native):
        isShared(native.transaction.commands.prefix(16).lazy.flatMap(\.keys))
          || isShared(request.keys)
      default: isShared(request.keys)
      }
    }
    return commands.facts.contains { $0.keyPlaces.count > 1 }
      && commands.contains { $0.keys.count > 1 && isShared($0.keys) }
  }

  /// Whether these commands need only their order, and no transaction. This group coordinates them
  /// even if it has none of their keys.
  func isPipeline(_ commands: KeyedCommands, _ level: FeatureLevel) -> Bool {
    commands.isAtomic && level.batchesPipelines && configuration.canSplit(commands)
  }

  /// Whether the request is a blocking command that would change nothing now. Then a read is enough
  /// to be sure of that, and clients that wait cause no entries.
  func findsNothing(_ request: StoreRequest, _ level: FeatureLevel) -> Bool {
    guard case .commands(let commands) = request, commands.isBlocking, commands.count == 1,
      let command = commands.first, command.isWrite, !hasSupply(for: command)
    else { return false }
    return answer(commands, now: clock, spansShards: level.allowsMultiShardCommands).tookNothing
  }

  /// Whether a blocking command could get something now.
  func hasSupply(for command: KeyedCommand) -> Bool {
    command.awaitedKeys.contains { supply(of: $0, for: command) > 0 }
  }

  /// Whether the leader must know what a request does before it is in the log.
  func needsDryRun(_ request: StoreRequest, _ level: FeatureLevel) -> Bool {
    if request.needsScriptEngine { return true }
    guard level.mayMixCollections, let commands = request.keyedCommands else { return false }
    return commands.contains { $0.mayMixCollections(in: layout, at: level) }
  }

  /// Whether the request's shard belongs to this group and has not arrived yet.
  func awaitsShard(of request: ServiceRequest) -> Bool {
    switch request {
    case .native(.get(let key)), .native(.getAnywhere(let key)), .native(.write(_, let key, _)):
      awaitsData(layout.shard(of: key))
    case .native(.openSession(let shard?)), .peer(.store, let shard, _),
      .peer(.namespace, let shard, _):
      awaitsData(shard)
    default: false
    }
  }

  /// Whether this is a write of one group that would find a key locked.
  func writesLockedKey(_ request: ServiceRequest, _ level: FeatureLevel) -> Bool {
    switch request {
    case .native(.write(_, let key, _)): isLocked([key])
    case .peer(.store(let request), _, _):
      request.isWrite && isLocked(request.keys) && !spansGroups(request, level)
    case .peer(.namespace(let request), _, _): isFenced(request)
    default: false
    }
  }

  /// The locks that a confirmed read must wait for, if they exist.
  func locks(before request: StoreRequest, at shard: ShardID) -> Wait {
    switch request {
    case .keyspace(let question) where question.topic.readsKeys:
      .shards(question.shards, upTo: locks.serial)
    case .backup: .shards(shard.index..<shard.index + 1, upTo: locks.serial)
    default: .keys(request.keys)
    }
  }

  /// The same for the question of a Redis client.
  func locks(before question: ReadQuestion) -> Wait {
    switch question {
    case .store(let request): locks(before: request, at: ShardID(0))
    case .commands: .keys(question.keys)
    case .slots: .shards(0..<layout.shardCount, upTo: locks.serial)
    }
  }

  /// The answer to a native read.
  func reply(toReadOf key: [UInt8]) -> Reply.Body {
    switch read(key: key) {
    case .value(let value, let version, let revision):
      .value(value, version: version, revision: revision)
    case .otherKind(let kind):
      .refused(.invalid("the key does not contain a string, but a value of the type \(kind.name)"))
    case .noKey: .noKey
    case .wrongGroup: wrongGroup(key)
    case .notReady: .refused(.notReady)
    }
  }

  // Refusals.

  /// Why a shard is not served here.
  func refusal(of shard: ShardID) -> Reply.Body {
    awaitsData(shard) ? .refused(.notReady) : wrongGroup(shard)
  }

  /// The owner of the shard, as far as this group knows it. This saves the client a request to the
  /// controllers.
  func wrongGroup(_ shard: ShardID) -> Reply.Body {
    let group = configuration.owner(of: shard)
    let owner = configuration.groups[group].map {
      ShardOwner(group: group, since: configuration.shards[shard.index].since, record: $0)
    }
    return .refused(.wrongGroup(configuration.number, owner: owner))
  }

  func wrongGroup(_ key: [UInt8]) -> Reply.Body { wrongGroup(layout.shard(of: key)) }

  /// The owner is not named if the entry only finishes a command in parts.
  func wrongGroup(_ entry: Entry) -> Reply.Body {
    switch try? ShardCommand.decode(entry.payload, level: .newest) {
    case .write(_, let key, _)?: wrongGroup(key)
    case .nativeTransaction(let request)?: wrongGroup(request.home)
    case .namespace(let request, _)?: wrongGroup(request.name.key)
    default: .refused(.wrongGroup(configuration.number))
    }
  }
}

extension Refusal {
  fileprivate static let needsHigherLimits = invalid(Reason(Limits.beforeUpgrade, .upgradeNeeded))

  /// Sessions store one code for all these causes.
  static func tooLarge(at level: FeatureLevel) -> Refusal {
    let text =
      "the value would be longer than \(Limits.valueBytesMax(at: level)) bytes, or the key than "
      + "\(Limits.keyBytesMax), or an append has found no string: nothing was changed"
    return .invalid(
      Reason(!level.allowsLargeValues ? text + ". 'shardkv-cli upgrade' raises the limit" : text))
  }
}

extension StoreRequest {
  /// The answer of a group whose feature level is too low.
  fileprivate var upgradeNeeded: Reply.Body {
    let text = CommandError.needsUpgrade.text
    // Nodes of level 4 take a refusal of SWAPDB for a missing feature, and ask again forever.
    if case .keyspace(let question) = self, case .database(_, .swap) = question.topic {
      return .redis(StoreResult.scripts(.error(text)).encoded())
    }
    return .refused(.invalid(Reason(String(decoding: text, as: UTF8.self), .upgradeNeeded)))
  }
}

extension [CommandOutcome] {
  /// Whether these are the results of a blocking command that has changed nothing.
  var tookNothing: Bool {
    allSatisfy { outcome in
      guard case .reply(let reply) = outcome else { return true }
      return reply == .null || reply == .nullArray || reply.isError
    }
  }
}

extension KeyspaceQuestion.Topic {
  fileprivate var readsKeys: Bool {
    switch self {
    case .count, .matching, .scan, .scanDatabaseZero, .scanFrom, .anyKey, .database, .restoreTicket,
      .restoreAudit, .unchanged:
      true
    case .flush, .flushEverywhere, .raiseRevisions, .scripts, .notify, .supply, .census,
      .suspendExpiry, .shared:
      false
    }
  }
}

extension TransactionMessage {
  /// The writes that it adds to a group's load. Each is in several messages, but counts once.
  func newWrites(_ locks: LockTable) -> KeyedCommands {
    switch self {
    case .resolve(let id, _, let commands) where locks.locks[id]?.owner.isPipeline == true: commands
    case .prepare(let preparation) where !preparation.owner.isPipeline:
      KeyedCommands(preparation.commands.lazy.filter(\.isWrite))
    default: []
    }
  }

  /// Whether a group of this feature level can carry the message out.
  func isReadable(at level: FeatureLevel) -> Bool {
    // An earlier leader may have begun a transaction at a level that was never committed.
    if case .outcome = self { return true }
    guard level.allowsCrossGroupTransactions else { return false }
    guard case .prepare(let preparation) = self, level < .newest else { return true }
    return (preparation.scope == nil || level.allowsAtomicFlushes)
      && (!preparation.owner.isPipeline || level.batchesPipelines)
      && max(preparation.commands.level, preparation.writes.level, preparation.conditions.level)
        <= level
  }
}
