import KVDataCommands
import KVKeyspace
import KVNamespaces
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// Redis commands, which are carried out from the log, or answered directly if they only read.
extension ShardGroupMachine {
  /// The state of the shards that contain some keys.
  package enum Standing: Hashable, Sendable {
    /// This group owns the shards and has their data.
    case served
    /// This group owns the shards, but data has not arrived yet.
    case awaited
    /// Another group owns a shard.
    case elsewhere
  }

  /// The worst state of any of these keys' shards; `served` if there are no keys.
  package func standing(of keys: [[UInt8]]) -> Standing {
    var worst = Standing.served
    for key in keys {
      switch standing(of: layout.shard(of: key)) {
      case .served: break
      case .awaited: worst = .awaited
      case .elsewhere: return .elsewhere
      }
    }
    return worst
  }

  /// Whether this group owns all of these keys' shards, and the data of one has not arrived yet; or
  /// whether one of the keys is locked.
  package func mustWait(for keys: @autoclosure () -> [[UInt8]]) -> Bool {
    !arriving.isEmpty && standing(of: keys()) == .awaited || locksOut(keys())
  }

  /// Answers commands that only read from the applied state, at time `now`, which is not before
  /// ``clock``. The caller must use Raft to ensure that the state is new enough, and
  /// ``hasDeadline(of:before:)`` to find keys that exist at ``clock`` but not at `now`.
  /// - Parameters:
  ///   - spansShards: whether a command may have keys of several shards.
  ///   - bytesMax: a limit for the first reply that is lower than that of the machine.
  ///   - counts: what the commands have found is added to it.
  package func answer(
    _ commands: KeyedCommands, now: UInt64, spansShards: Bool = false, bytesMax: Int = .max,
    _ counts: inout KeyCounts
  ) -> [CommandOutcome] {
    var call = makeReadingCall(now: now)
    call.mayWait = true
    let budget = ReplyBudget(min(bytesMax, limits.replyBytesMax), isDivisible: true)
    let outcomes = commands.arguments.withMemory {
      answer(commands.facts, $0, $1, spansShards: spansShards, budget, &call)
    }
    counts += call.counts
    return outcomes
  }

  private func answer(
    _ commands: [CommandFacts], _ bytes: UnsafeRawBufferPointer,
    _ places: UnsafeBufferPointer<RESPRequest.Place>, spansShards: Bool, _ budget: ReplyBudget,
    _ call: inout CommandCall
  ) -> [CommandOutcome] {
    var budget = budget
    var outcomes: [CommandOutcome] = []
    outcomes.reserveCapacity(commands.count)
    for facts in commands {
      call.place += 1
      let arguments = CallArguments(bytes, places, facts.positions)
      let place = place(of: facts, arguments, spansShards: spansShards)
      guard case .served(let home) = place else {
        outcomes.append(place.outcome)
        // Later commands must not overtake one that is sent again.
        if place.outcome.isReply { continue } else { break }
      }
      if budget.isSpent { break }
      let reply = call.execute(facts, arguments, in: home, replyBytesMax: budget.left)
      guard let reply = call.isExcessive ? budget.excess(facts.description) : budget.admit(reply)
      else { break }
      outcomes.append(.reply(reply))
    }
    // What comes behind an answer that does not fit is requested again.
    while outcomes.count < commands.count { outcomes.append(.later) }
    return outcomes
  }

  /// The answers to the same commands as a client gets them. `nil` if one of them has none now, or
  /// an error: then ask ``answer(_:now:spansShards:_:)``.
  /// - Parameters:
  ///   - room: the expected size of the answers in bytes.
  ///   - bytesMax: with more bytes the result is `nil`, too.
  package func write(
    _ commands: KeyedCommands, _ version: RESPVersion, room: Int, bytesMax: Int = .max,
    now: UInt64, spansShards: Bool, _ counts: inout KeyCounts
  ) -> WrittenAnswers? {
    var call = makeReadingCall(now: now)
    var answers = WrittenAnswers(version, commands: commands.count, room: room)
    let isWhole = withUnsafeMutablePointer(to: &answers) { answers in
      call.answers = answers
      return commands.arguments.withMemory {
        write(
          commands.facts, $0, $1, spansShards: spansShards, answers, &call,
          bytesMax: min(bytesMax, limits.replyBytesMax))
      }
    }
    guard isWhole else { return nil }
    counts += call.counts
    return answers
  }

  private func write(
    _ commands: [CommandFacts], _ bytes: UnsafeRawBufferPointer,
    _ places: UnsafeBufferPointer<RESPRequest.Place>, spansShards: Bool,
    _ answers: UnsafeMutablePointer<WrittenAnswers>, _ call: inout CommandCall, bytesMax: Int
  ) -> Bool {
    for facts in commands {
      call.place += 1
      let arguments = CallArguments(bytes, places, facts.positions)
      guard case .served(let home) = place(of: facts, arguments, spansShards: spansShards) else {
        return false
      }
      let left = bytesMax - answers.pointee.bytes.count
      let reply = call.execute(facts, arguments, in: home, replyBytesMax: left)
      guard !call.isExcessive, answers.pointee.end(reply, keys: facts.keyPlaces.count) else {
        return false
      }
    }
    return answers.pointee.bytes.count <= bytesMax
  }

  package func answer(
    _ commands: KeyedCommands, now: UInt64, spansShards: Bool = false
  ) -> [CommandOutcome] {
    var counts = KeyCounts()
    return answer(commands, now: now, spansShards: spansShards, &counts)
  }

  /// Answers a transaction that only reads, under the conditions of ``answer(_:now:)``.
  package func answer(
    _ transaction: Transaction, now: UInt64, spansShards: Bool = false, bytesMax: Int = .max,
    _ counts: inout KeyCounts
  ) -> TransactionOutcome {
    let place = place(of: transaction.keys, spansShards: spansShards)
    guard case .served(let home) = place else { return place.transactionOutcome }
    guard holds(transaction.conditions, now: now) else { return .result(.changed) }
    var budget = ReplyBudget(min(bytesMax, limits.replyBytesMax), isDivisible: false)
    var call = makeReadingCall(now: now)
    var replies: [RESPReply] = []
    for command in transaction.commands {
      call.place += 1
      let reply = call.execute(command, in: home, replyBytesMax: budget.left)
      guard !call.isExcessive, budget.take(reply) else {
        return .result(.failed(budget.transactionExcess))
      }
      replies.append(reply)
    }
    counts += call.counts
    return .result(.applied(replies))
  }

  /// For WATCH: the change number of each key, `nil` for a key that does not exist at `now`. The
  /// whole result is `nil` unless this group serves all keys.
  package func versions(of keys: [[UInt8]], now: UInt64) -> [UInt64?]? {
    guard standing(of: keys) == .served else { return nil }
    return keys.map { key in
      shards[layout.shard(of: key).index].keys.marks(of: key, now: now)?.modified
    }
  }

  /// Whether one of these keys exists at ``clock`` but not at `now`. Only the log may decide that
  /// such a key has expired, because another leader with a slower clock could otherwise show it
  /// again.
  package func hasDeadline(of keys: @autoclosure () -> [[UInt8]], before now: UInt64) -> Bool {
    guard nextDeadline < now || !locks.isEmpty else { return false }
    return keys().contains { key in
      let shard = layout.shard(of: key)
      guard canServe(shard), let marks = shards[shard.index].keys.marks(of: key, now: clock)
      else { return false }
      return !marks.isAlive(at: now)
        || clock < now && shards[shard.index].keys.fields.deadline(of: key) < now
    }
  }

  mutating func apply(_ commands: KeyedCommands, spansShards: Bool) -> [CommandOutcome] {
    commands.arguments.withMemory { apply(commands.facts, $0, $1, spansShards: spansShards) }
  }

  private mutating func apply(
    _ commands: [CommandFacts], _ bytes: UnsafeRawBufferPointer,
    _ places: UnsafeBufferPointer<RESPRequest.Place>, spansShards: Bool
  ) -> [CommandOutcome] {
    var budget = ReplyBudget(replyBytesMax, isDivisible: true)
    var call = makeCall(now: clock)
    call.mayWait = true
    var outcomes: [CommandOutcome] = []
    outcomes.reserveCapacity(commands.count)
    for facts in commands {
      let arguments = CallArguments(bytes, places, facts.positions)
      let place = place(of: facts, arguments, spansShards: spansShards)
      guard case .served(let home) = place else {
        // Later commands must not overtake one that is sent again.
        if case .shared = place { break }
        outcomes.append(place.outcome)
        if place.outcome.isReply || !rules.allowsAtomicRuns { continue } else { break }
      }
      if locksOut(facts.keyPlaces.lazy.map { Array(arguments[$0]) }) { break }
      call.place = places[facts.positions.lowerBound].range.lowerBound
      guard let reply = execute(facts, arguments, in: home, &call, &budget) else { break }
      outcomes.append(.reply(reply))
      // The client's node asks for such a read again, in parts. Later writes must wait for that.
      if budget.hasRefused, rules.undoesLongReplies { break }
    }
    while outcomes.count < commands.count { outcomes.append(.later) }
    keyCounts += call.counts
    return outcomes
  }

  /// The commands of EXEC are carried out one by one, even if some of them fail.
  mutating func applyTransaction(
    _ transaction: Transaction, spansShards: Bool
  ) -> TransactionOutcome {
    let place = place(of: transaction.keys, spansShards: spansShards)
    guard case .served(let home) = place else { return place.transactionOutcome }
    if locksOut(transaction.keys) { return .notReady }
    guard holds(transaction.conditions, now: clock) else { return .result(.changed) }
    return .result(execute(transaction.commands, in: home))
  }

  /// Carries out all commands, or none if their replies are too long together.
  mutating func execute(_ commands: KeyedCommands, in home: Int?) -> Transaction.Result {
    var budget = ReplyBudget(replyBytesMax, isDivisible: false)
    var call = makeCall(now: clock)
    var replies: [RESPReply] = []
    let undoes = rules.undoesLongReplies
    let savepoint = undoes && commands.mayOutgrowReply ? savepoint(of: commands) : nil
    var hasWritten = false
    for command in commands {
      let reply = command.withArguments { execute($0, $1, in: home, &call, &budget) }
      if let savepoint, budget.hasRefused || budget.left < 0 {
        rollBack(to: savepoint)
        return .failed(budget.transactionExcess)
      }
      if undoes, budget.hasRefused, !hasWritten { return .failed(budget.transactionExcess) }
      hasWritten = hasWritten || command.isWrite
      if let reply { replies.append(reply) }
      call.place += command.arguments.argumentBytes
    }
    keyCounts += call.counts
    return .applied(replies)
  }

  /// Carries out a command of a script at a time that is not after ``clock``, or would be the next
  /// value of it. Its reply may be as long as if it were alone.
  /// - Parameter seed: for the commands of a transaction over several groups.
  mutating func perform(_ command: KeyedCommand, at time: UInt64, seed: UInt64? = nil) -> RESPReply
  {
    var budget = ReplyBudget(replyBytesMax, isDivisible: false)
    var call = makeCall(now: time)
    if let seed {
      (call.seed, call.mayWait) = (seed | 1 << 63, true)
      (call.ownsAll, call.isLockedInDatabase) = (false, nil)
    }
    var home: Int?
    if layout.mapping == .slots, case .one(let slot) = command.facts.slots {
      home = layout.shard(ofSlot: slot).index
    }
    let reply = command.withArguments { execute($0, $1, in: home, &call, &budget) }
    keyCounts += call.counts
    return reply ?? .null
  }

  /// - Returns: whether this group serves all of these shards.
  mutating func flush(_ range: Range<Int>) -> Bool {
    flush(shards: range.clamped(to: shards.indices).filter(isServed))
    return areServed(range)
  }

  mutating func flush(shards indexes: [Int]) {
    if listsEvents { events.append(KeyEvent(.flushed, "flush", [])) }
    for index in indexes {
      discarded += shards[index].keys.removeKeys()
      noteDeadline(index)
    }
  }

  func holds(_ conditions: [KeyCondition], now: UInt64) -> Bool {
    conditions.allSatisfy { condition in
      if case .namespaceKey(let created) = condition.state {
        return holds(fence: condition.key, created: created)
      }
      let keys = shards[layout.shard(of: condition.key).index].keys
      return condition.key.withUnsafeBytes { key in
        keys.read(key, now: now) { element in
          switch condition.state {
          case .absent, .namespaceKey: false
          case .revision(let revision): element.marks.modified == revision
          case .value(let value):
            element.marks.kind == .string && value.elementsEqual(element.value)
          }
        }
      } ?? (condition.state == .absent)
    }
  }

  /// The longest reply by the present ``rules``.
  var replyBytesMax: Int { limits.replyBytesMax(at: rules) }

  private func makeCall(now: UInt64) -> CommandCall {
    var call = CommandCall(layout, limits, now: now, rules: rules)
    call.ownsAll = ownsAll
    if layout.mapping == .databases { call.isLockedInDatabase = lockCheck }
    call.buffer = joined.map { .passUnretained($0) }
    if listsEvents { call.events = [] }
    return call
  }

  func makeReadingCall(now: UInt64) -> CommandCall {
    CommandCall(
      reading: shards, layout, limits, now: now, ownsAll: ownsAll, salt: salt,
      countingDatabases: eviction.countingDatabases, temporaryBytesMax: temporaryBytesMax,
      isLockedInDatabase: layout.mapping == .databases ? lockCheck : nil)
  }

  private var lockCheck: ([UInt8]) -> Bool {
    if locks.isEmpty { return { _ in false } }
    return { [locks] in locks.isLocked($0) }
  }

  /// - Returns: `nil` if there is no space for the reply now; then nothing was changed.
  private mutating func execute(
    _ facts: CommandFacts, _ arguments: CallArguments, in home: Int?, _ call: inout CommandCall,
    _ budget: inout ReplyBudget
  ) -> RESPReply? {
    if budget.isSpent { return nil }
    // Keys are changed in place. So a change whose reply turns out to be too long can only be
    // undone with a copy, which costs nothing until something changes. With large values, a change
    // has the room of a whole reply instead.
    let isWrite = facts.flags.contains(.write)
    let earlier = isWrite && rules.allowsLargeValues ? budget.separate() : 0
    defer { budget.rejoin(earlier) }
    let before = isWrite && budget.mayRefuse(arguments.count) ? shards : nil
    let isGuarded = isWrite && rules.undoesLongReplies
    let savepoint = isGuarded && facts.changesBeforeReplying ? savepoint(facts, arguments) : nil
    if maySuspendExpiry, let key = facts.keyPlaces.first {
      // With `??`, the compiler copies the whole machine.
      let shard = if let home { home } else { layout.shard(of: arguments[key]).index }
      call.now = expiryTime(in: shard, at: call.clock)
    }
    swap(&call.shards, &shards)
    let reply = call.execute(facts, arguments, in: home, replyBytesMax: budget.left)
    swap(&call.shards, &shards)
    if isGuarded, !call.isExcessive, savepoint == nil {
      // The command has checked the size before its change, except for a few bytes.
      budget.force(reply)
    } else if call.isExcessive || !budget.take(reply) {
      let error = budget.refuse(call.isExcessive ? facts.description : nil)
      if let savepoint { rollBack(to: savepoint) }
      if error == nil, let before { shards = before }
      if error == nil || isGuarded {
        if call.events != nil { call.events = [] }
        return error
      }
      noteChanges(&call)
      return error
    }
    noteChanges(&call)
    return reply
  }

  @inline(__always)
  private mutating func noteChanges(_ call: inout CommandCall) {
    if let noted = call.events, !noted.isEmpty {
      events += noted
      call.events = []
    }
    if let changed = call.changed { for shard in changed { noteDeadline(shard) } }
  }
}
