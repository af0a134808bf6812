import KVBasics
import KVRESP
import KVRedisCommands
import KVShardMap

extension RedisSession {
  /// Whether the command is carried out at once even after MULTI.
  static func isNeverQueued(_ description: CommandDescription) -> Bool {
    switch description.name {
    case "exec", "discard", "multi", "watch", "reset": true
    default: false
    }
  }

  /// Whether MULTI has begun a transaction that has not ended.
  package var isInTransaction: Bool { open != nil }

  /// The database of the next command. In a transaction, queued SELECTs count.
  package var selectedDatabase: Int { open?.database ?? database }

  /// Whether a command that arrives now waits for EXEC.
  package func isQueued(_ description: CommandDescription) -> Bool {
    isInTransaction && !Self.isNeverQueued(description)
  }

  /// Adds a command to the transaction.
  mutating func enqueue(
    _ description: CommandDescription, _ arguments: RESPRequest, _ facts: some ServerFacts
  ) throws(CommandError) {
    let settings = facts.settings
    let limits = settings.transaction
    // After a refusal the transaction cannot be carried out, so later commands are not kept.
    guard open?.isBroken == false, let count = open?.queue.count, let bytes = open?.bytes else {
      return
    }
    let cost = arguments.cost
    guard count < limits.commandsMax else {
      throw CommandError("ERR a transaction has at most \(limits.commandsMax) commands")
    }
    guard bytes + cost <= limits.bytesMax else {
      throw CommandError("ERR the arguments of a transaction have at most \(limits.bytesMax) bytes")
    }
    let isCall = KeyedCommand.keylessCallNames.contains(description.name)
    if isCall, let refusal = facts.refusal(ofCall: description, in: selectedDatabase) {
      throw refusal
    }
    let isForAll =
      Self.concernsAllShards(description)
      || description.name == "config|set" && KeyspaceCommand.setsNotifications(arguments)
    if isForAll {
      throw CommandError(
        "ERR '\(description.name)' concerns all shards, so it is not allowed in a transaction")
    }
    if description.flags.contains(.noMulti) {
      throw CommandError("ERR Command not allowed inside a transaction")
    }
    if description.name.hasSuffix("subscribe") {
      throw CommandError("ERR '\(description.name)' is not allowed in a transaction")
    }
    if description.name == "select", !settings.isCluster,
      let number = try? DatabaseNames.number(arguments[1])
    {
      open?.database = number
    }
    let queued = Queued(
      description: description, arguments: arguments.alone, database: selectedDatabase)
    open?.queue.append(queued)
    open?.bytes += cost
  }

  /// About how many bytes of memory the commands since MULTI take.
  package var queuedBytes: Int {
    open.map { $0.bytes + $0.queue.count * Self.queuedUpkeepBytes } ?? 0
  }

  /// A queued command has two allocations of its own.
  private static var queuedUpkeepBytes: Int { 128 }

  /// Drops the commands since MULTI, because there is no memory for more. EXEC will fail.
  package mutating func abandonTransaction() {
    open?.queue = []
    open?.bytes = 0
    open?.isBroken = true
    open?.isAbandoned = true
  }

  private static func concernsAllShards(_ description: CommandDescription) -> Bool {
    switch description.name {
    case "swapdb", "cluster|countkeysinslot",
      "cluster|getkeysinslot", "cluster|slot-stats", "script|exists",
      "script|flush", "script|kill", "function|load", "function|delete", "function|flush",
      "function|list", "function|dump", "function|restore", "function|kill", "function|stats":
      true
    default: false
    }
  }

  /// Ends the transaction and forgets the watched keys.
  mutating func discard() {
    open = nil
    watched = WatchedKeys()
  }

  mutating func execute(_ command: TransactionCommand, _ facts: some ServerFacts)
    throws(CommandError) -> Decided
  {
    switch command {
    case .begin:
      guard open == nil else { throw CommandError("ERR MULTI calls can not be nested") }
      open = OpenTransaction(database: database)
      return .answer(.ok)
    case .discard:
      guard open != nil else { throw CommandError("ERR DISCARD without MULTI") }
      discard()
      return .answer(.ok)
    case .watch(let keys):
      guard open == nil else { throw CommandError("ERR WATCH inside MULTI is not allowed") }
      return try watch(keys, facts.settings.transaction)
    case .unwatch:
      watched = WatchedKeys()
      return .answer(.ok)
    case .commit: return try commit(facts)
    }
  }

  /// A key that is already watched keeps the version that was seen first.
  private mutating func watch(_ keys: [[UInt8]], _ limits: TransactionLimits)
    throws(CommandError) -> Decided
  {
    guard let new = watched.new(among: keys, bytesMax: limits.watchedBytesMax) else {
      throw CommandError(
        "ERR the watched keys may have \(limits.watchedBytesMax) bytes together, where each counts "
          + "128 more")
    }
    if new.isEmpty { return .answer(.ok) }
    pending = .watch(new)
    return Decided(.watch(new))
  }

  /// Takes the keys' versions in the order of ``Step/Action/watch(_:)``, with `nil` for a missing
  /// key, or the error that prevented reading them. Returns the bytes of the answer.
  package mutating func finishWatch(_ versions: Result<[UInt64?], CommandError>) -> [UInt8] {
    guard case .watch(let keys) = pending else {
      invariant(false, "connection \(id) got versions that it did not request")
      return []
    }
    pending = .nothing
    let reply: RESPReply
    switch versions {
    case .success(let versions):
      invariant(
        versions.count == keys.count,
        "got \(versions.count) versions for \(keys.count) keys")
      for (key, version) in zip(keys, versions) { watched.add(key, revision: version) }
      reply = .ok
    case .failure(let error): reply = .error(error.text)
    }
    let bytes = style.bytes(reply)
    endRequest()
    return bytes
  }

  private mutating func commit(_ facts: some ServerFacts) throws(CommandError) -> Decided {
    guard let transaction = open else { throw CommandError("ERR EXEC without MULTI") }
    let mayBeStale =
      isReadOnly
      && transaction.queue.allSatisfy {
        !$0.description.flags.contains(.write) && !$0.description.runsScript
      }
    // Redis checks the keys first, even those of commands whose arguments are invalid.
    let keys = transaction.queue.flatMap { $0.description.keys(in: $0.arguments) }
    try checkPlace(of: keys, mayBeStale, facts)
    if transaction.isBroken {
      discard()
      if transaction.isAbandoned {
        throw CommandError(RequestExcess.memory.reply).discardingTransaction
      }
      throw CommandError("EXECABORT Transaction discarded because of previous errors.")
    }
    let conditions = watched.conditions
    if !conditions.isEmpty { try checkPlace(of: keys + conditions.map(\.key), mayBeStale, facts) }
    var items: [Item] = []
    var commands = KeyedCommands()
    lazy var countsKeys = Self.countsKeysInStore(transaction.queue, facts)
    let publishes = transaction.queue.contains { $0.description.name.hasSuffix("publish") }
    for queued in transaction.queue {
      let isFirst = commands.isEmpty
      var item = read(queued, facts.settings, &commands)
      if publishes, queued.description.runsScript, case .stored = item,
        let request = ReturnedMessages.request
      {
        commands.append(request)
        item = .scriptWithMessages
      }
      if case .local(let request) = item, case .server(.info) = request, countsKeys,
        let call = KeyedCommand(keylessCall: queued.arguments, queued.description, in: 0)
      {
        commands.append(withRules(call))
        item = .information(request)
      }
      items.append(item)
      // Otherwise the arguments would be copied each time that their memory grows.
      if isFirst, commands.count == 1, transaction.bytes - queued.arguments.cost > 64 << 10 {
        commands.reserve(transaction.bytes)
      }
    }
    let batch = Transaction(conditions: conditions, commands: commands)
    guard batch.commands.isEmpty && batch.conditions.isEmpty else {
      pending = .transaction(items)
      // The batch has the arguments now. They count until the result is there.
      open?.queue = []
      return Decided(.commit(batch))
    }
    if facts.details == nil, Self.tellDetails(items) { return Decided(.describe) }
    let step = conclude(items, .applied([]), facts)
    var decided = Decided(.written(step.bytes))
    decided.effects = step.effects
    decided.closes = step.closes
    return decided
  }

  /// Whether INFO must count the keys at its place among these commands, and the store can do that.
  private static func countsKeysInStore(_ queue: [Queued], _ facts: some ServerFacts) -> Bool {
    queue.contains { $0.description.flags.contains(.write) || $0.description.runsScript }
      && CommandTable.standard.command(named: Array("dbsize".utf8)).map {
        facts.refusal(ofCall: $0, in: 0) == nil
      } == true
  }

  private mutating func checkPlace(
    of keys: [[UInt8]], _ mayBeStale: Bool, _ facts: some ServerFacts
  ) throws(CommandError) {
    guard !keys.isEmpty,
      let refusal = facts.refusal(
        of: KeySlots(of: keys), mayBeStale: mayBeStale, isAsking: isAsking)
    else { return }
    discard()
    throw refusal
  }

  /// Reads a queued command, which goes to the store or is answered here.
  private func read(
    _ queued: Queued, _ settings: RedisServerSettings, _ commands: inout KeyedCommands
  ) -> Item {
    do throws(CommandError) {
      try Self.checkCluster(queued.description, queued.arguments, settings)
      let keys = queued.description.keys(in: queued.arguments)
      let request = try RedisRequest(queued.description, keys)
      let stored: KeyedCommand? =
        switch request {
        case .keyed(let command): command
        case .messages(.publish): nil
        case .keyspace, .messages:
          KeyedCommand(keylessCall: queued.arguments, queued.description, in: queued.database)
        default: nil
        }
      guard let command = stored else { return .local(request) }
      commands.append(withRules(command))
      return .stored
    } catch {
      return .refused(error)
    }
  }

  /// Takes the result of a transaction. If it was applied, its commands on the connection or the
  /// server are carried out now. Returns the answer, and what else must be done.
  package mutating func finishTransaction(
    _ result: Transaction.Result, _ facts: some ServerFacts
  ) -> Step {
    guard case .transaction(let items) = pending else {
      invariant(false, "connection \(id) got a result that it did not request")
      return Step(action: .answer([]))
    }
    if case .applied = result, facts.details == nil, Self.tellDetails(items) {
      return Step(action: .describe)
    }
    pending = .nothing
    let done = conclude(items, result, facts)
    endRequest()
    return Step(action: .answer(done.bytes), effects: done.effects, closes: done.closes)
  }

  /// Whether it waits for a transaction whose commands are all carried out by the store.
  package var awaitsOnlyStore: Bool {
    guard case .transaction(let items) = pending else { return false }
    return items.allSatisfy { if case .stored = $0 { true } else { false } }
  }

  private static func tellDetails(_ items: [Item]) -> Bool {
    items.contains { item in
      switch item {
      case .local(let request): request.tellsDetails(inTransaction: true)
      case .information: true
      case .stored, .scriptWithMessages, .refused: false
      }
    }
  }

  private struct Conclusion {
    var bytes: [UInt8] = []
    var effects: [SessionEffect] = []
    var closes = false
  }

  private mutating func conclude(
    _ items: [Item], _ result: Transaction.Result, _ facts: some ServerFacts
  ) -> Conclusion {
    var done = Conclusion()
    watched = WatchedKeys()
    switch result {
    case .changed: done.bytes = style.bytes(.nullArray)
    case .failed(let error): done.bytes = style.bytes(.error(error.text))
    case .applied(let replies): write(items, replies, facts, &done)
    }
    open = nil
    return done
  }

  /// Writes each answer in the style that is valid at its turn, since HELLO and CLIENT REPLY may be
  /// among the commands.
  private mutating func write(
    _ items: [Item], _ replies: [RESPReply], _ facts: some ServerFacts,
    _ done: inout Conclusion
  ) {
    var writer = ReplyWriter(version: version)
    if !style.isMuted { writer.array(count: items.count) }
    var rest = replies[...]
    for item in items {
      var reply: RESPReply?
      switch item {
      case .stored: reply = rest.popFirst() ?? .null
      case .scriptWithMessages:
        let script = ReturnedMessages.split(rest.popFirst() ?? .null)
        rest = rest.dropFirst()
        reply = script.reply
        done.effects += script.messages.map { .publish($0) }
      case .refused(let error): reply = .error(error.text)
      case .information(let request):
        let section = rest.popFirst() ?? .null
        if case .answer(let own?) = local(request, facts).decision {
          reply = KeyspaceSection.replacing(in: own, with: section)
        }
      case .local(let request):
        let decided = local(request, facts)
        if case .answer(let answer) = decided.decision { reply = answer }
        done.effects += decided.effects.map { $0.behind(bytes: writer.bytes.count) }
        done.closes = done.closes || decided.closes
      }
      writer.version = version
      if let reply, !style.isMuted { writer.write(reply) }
    }
    done.bytes = writer.bytes
  }

  private mutating func local(_ request: RedisRequest, _ facts: some ServerFacts) -> Decided {
    do throws(CommandError) {
      switch request {
      case .connection(let command): return try execute(command, facts)
      case .server(let command): return answer(command, facts)
      // Of these commands only UNWATCH can be queued, and at this point no key is watched any more.
      case .transaction: return .answer(.ok)
      case .messages(.publish(let message)):
        var decided = Decided.answer(.integer(Int64(facts.subscriberCount(of: message))))
        decided.effects = [.publish(message)]
        return decided
      case .keyed, .keyspace, .messages:
        invariant(false, "a connection cannot carry out a command on keys")
        return .answer(nil)
      }
    } catch {
      return .error(error)
    }
  }
}
