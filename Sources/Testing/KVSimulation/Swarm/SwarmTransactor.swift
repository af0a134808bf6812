import KVBasics
import KVClerk
import KVRESP
import KVRedisCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// A client with transactions over any keys, in all the forms that there are, and with plain reads
/// and writes of the same keys.
final class SwarmTransactor: SwarmUser {
  /// The history that all of these clients share.
  final class Notes {
    var history = AppendHistory()
    /// That of the ``SwarmTransactor/linkedKeys``.
    var linked = History()
  }

  private typealias Record = AppendHistory.Transaction
  /// Fills in a record by a reply; `false`: the reply does not fit the request.
  private typealias Reader = (Reply.Body, inout Record) -> Bool

  private let number: Int
  let notes: Notes
  private var count = 0
  /// The last value that the client has read from each key: a good guess for a condition.
  private var seen: [String: String] = [:]
  /// The key to which the next operation appends.
  private var promised: String?
  /// The key that the last operation has read, so that a condition on it probably holds.
  private var fresh: String?

  /// See ``SwarmOptions/freezesCoordinators``.
  private let onlyReads: Bool

  init(
    number: Int, cluster: SimulatedCluster, options: SwarmOptions, notes: Notes,
    generator: SeededGenerator
  ) {
    self.number = number
    self.notes = notes
    onlyReads = options.freezesCoordinators && number % 2 == 0
    var settings = ClerkSettings()
    // Its requests are under way several times.
    if number == 1 || options.freezesCoordinators {
      settings.attemptTimeout = UInt64(options.impatience) * nanosecondsPerMillisecond
    }
    if onlyReads { settings.attemptTimeout = SwarmUser.patience }
    super.init(cluster, options, generator: generator, settings: settings)
  }

  /// The first bytes differ, because they may choose the shards.
  static func key(_ number: Int) -> String { "\(Unicode.Scalar(UInt8(65 + number)))t" }

  /// Whether the network may repeat a native transaction with these keys. Nodes drop the requests
  /// of closed connections, so a late copy from the client itself is rare.
  static func expectsCopies(of keys: [[UInt8]]) -> Bool {
    keys.allSatisfy { $0.count == 2 && $0[1] == UInt8(ascii: "t") }
  }

  /// Whether a copy that the clerk does not know of may succeed after this operation has failed.
  private func hasCopies(_ operation: ClerkOperation) -> Bool {
    if case .transact = operation { options.conditions.repetition > 0 } else { false }
  }

  func begin() { pause(options.transactionPause) { [unowned self] in next() } }

  private func next() {
    count += 1
    var record = Record(token: "\(number).\(count) ", call: cluster.simulator.now)
    var all = (0..<options.transactionKeys).map(Self.key)
    let keys = (0..<generator.next(in: 2...3)).map { _ in
      all.remove(at: generator.next(in: 0..<all.count))
    }
    let (promise, known) = (promised.take(), fresh.take())
    if promise == nil, !options.freezesCoordinators, options.upgradePause == 0,
      generator.chance(0.2)
    {
      return useLinkedKeys(client: number, value: Array(record.token.utf8)) { [unowned self] in
        begin()
      }
    }
    let (operation, read): (ClerkOperation, Reader) =
      switch generator.next(in: 0..<(options.freezesCoordinators ? 10 : 12)) {
      case _ where promise != nil: append(promise ?? "", &record)
      case _ where onlyReads: values(keys)
      case 0...1 where options.freezesCoordinators: exec(keys, &record, isPipeline: true)
      case 0...7 where options.freezesCoordinators: append(keys[0], &record)
      case 0...6 where known != nil: native([known ?? ""] + keys.filter { $0 != known }, &record)
      case 0...2: exec(keys, &record)
      case 3...4: native(keys, &record)
      case 5: script(keys, &record)
      case 6: values(keys)
      case 7: append(keys[0], &record)
      case 10: exec(keys, &record, isPipeline: true)
      case 11: readMany(keys)
      default: get(keys[0])
      }
    let place = notes.history.transactions.count
    notes.history.transactions.append(record)
    let isHasty = options.freezesCoordinators && !onlyReads
    ask(operation, timeout: isHasty ? 300 * nanosecondsPerMillisecond : Self.patience) {
      [unowned self, record] outcome in
      notes.history.transactions[place] = completed(record, outcome, read, hasCopies(operation))
      begin()
    }
  }

  private func completed(
    _ record: Record, _ outcome: ClerkOutcome, _ read: Reader, _ hasCopies: Bool
  ) -> Record {
    var record = record
    switch outcome {
    case .reply(let body):
      (record.fate, record.end) = (.committed, cluster.simulator.now)
      if !read(body, &record) { cluster.simulator.fail(.wrongResult, "\(record) received \(body)") }
    case .failed(let error):
      if !error.mayHaveBeenApplied, !hasCopies { record.fate = .aborted }
      if error.code == .invalid, options.upgradePause == 0 {
        cluster.simulator.fail(.wrongResult, "\(record) received \(error)")
      }
    }
    for (key, value) in record.reads { seen[key] = value }
    if record.appended.isEmpty { fresh = record.reads.first?.key }
    if record.fate == .committed { counters[.checkedTransactions] += 1 }
    cluster.simulator.trace("\(record)")
    return record
  }

  private static func words(_ words: String...) -> [[UInt8]] { words.map { Array($0.utf8) } }
  private static func text(_ bytes: [UInt8]?) -> String {
    String(decoding: bytes ?? [], as: UTF8.self)
  }

  static func result(_ body: Reply.Body) -> StoreResult? {
    if case .redis(let bytes) = body { try? StoreResult(encoded: bytes) } else { nil }
  }

  /// What a Redis client's node sends to the group of the first key.
  private func redis(_ request: StoreRequest) -> ClerkOperation {
    let shard = cluster.plan.layout.shard(of: request.keys[0])
    return .redis(shard, work: request.encoded(), isWrite: request.isWrite)
  }

  /// Whether an error says that nothing was done for a reason that faults or upgrades explain.
  private func isRefusal(_ text: [UInt8]) -> Bool {
    text.starts(with: "TRYAGAIN".utf8) || text.starts(with: "OOM".utf8) || options.upgradePause > 0
  }

  /// The replies to independent commands; `nil`: none was carried out.
  func replies(_ body: Reply.Body) -> [RESPReply]? {
    guard let replies = Self.result(body)?.replies, let first = replies.first else { return nil }
    if case .error(let text, _) = first, isRefusal(text) { return nil }
    return replies
  }

  private func readMany(_ keys: [String]) -> (ClerkOperation, Reader) {
    guard let command = KeyedCommand((["MGET"] + keys).map { Array($0.utf8) }) else {
      return get(keys[0])
    }
    let read: Reader = { [unowned self] body, record in
      guard let replies = replies(body) else { return true }
      guard case .array(let values) = replies[0] else { return false }
      record.reads = zip(keys, values).map { ($0, Self.text($1.bulkBytes)) }
      return values.count == keys.count
    }
    return (redis(.commands([command])), read)
  }

  /// - Parameter isPipeline: whether the commands are a run of a pipeline instead of an EXEC.
  private func exec(_ keys: [String], _ record: inout Record, isPipeline: Bool = false)
    -> (ClerkOperation, Reader)
  {
    record.appended = keys.filter { _ in generator.chance(0.6) }
    let lines =
      record.appended.map { Self.words("APPEND", $0, record.token) }
      + keys.map { Self.words("GET", $0) }
    let transaction = Transaction(commands: lines.compactMap { KeyedCommand($0) })
    if isPipeline, options.upgradePause == 0, record.appended.count < 2 {
      return pipeline(transaction.commands, reading: keys, record)
    }
    let read: Reader = { [unowned self] body, record in
      if Self.result(body) == .commands([.later]) {
        record.fate = .aborted
        return true
      }
      guard case .multiExec(let outcome)? = Self.result(body) else { return false }
      guard case .result(.applied(let replies)) = outcome else {
        record.fate = .aborted
        if case .result(.failed(let error)) = outcome { return isRefusal(error.text) }
        return outcome != .result(.changed)
      }
      for (key, reply) in zip(keys, replies.suffix(keys.count)) {
        record.reads.append((key, Self.text(reply.bulkBytes)))
      }
      return replies.count == lines.count && !replies.contains(where: \.isError)
    }
    return (redis(.multiExec(transaction)), read)
  }

  /// A group that has all keys may carry out only the first commands. So the run writes at most one
  /// key; otherwise an unknown outcome could hide a part.
  private func pipeline(_ commands: KeyedCommands, reading keys: [String], _ begun: Record)
    -> (ClerkOperation, Reader)
  {
    var commands = commands
    commands.isAtomic = true
    let read: Reader = { [unowned self, count = commands.count] body, record in
      guard let replies = replies(body) else {
        record.fate = .aborted
        return true
      }
      if replies.contains(.error(CommandError.outcomeUnknown.text)) {
        record = begun
        return true
      }
      let values = replies.dropFirst(record.appended.count)
      record.reads = zip(keys, values).map { ($0, Self.text($1.bulkBytes)) }
      return replies.count <= count && !replies.contains(where: \.isError)
    }
    return (redis(.commands(commands)), read)
  }

  /// Appends to the first two keys; the script names only one of them in advance.
  private func script(_ keys: [String], _ record: inout Record) -> (ClerkOperation, Reader) {
    record.appended = Array(keys.prefix(2))
    // With the guess that the first key is missing, the second form makes other calls.
    let text =
      generator.chance(0.5)
      ? "append,k1,a1;append,a2,a1;get,a2" : "append,k1,a1;unless,k1;append,a2,a1;get,a2"
    let command = KeyedCommand(Self.words("EVAL", text, "1", keys[0], record.token, keys[1]))
    // Before level 5, a script keeps what it has written before it meets a key of another shard.
    guard let command, options.upgradePause == 0 else { return exec(keys, &record) }
    let read: Reader = { [unowned self] body, record in
      guard case .commands(let outcomes)? = Self.result(body) else { return false }
      guard case .reply(.bulk(let value))? = outcomes.first else {
        record.fate = .aborted
        if case .reply(.error(let text, _))? = outcomes.first { return isRefusal(text) }
        return outcomes.first?.isReply == false
      }
      record.reads = [(keys[1], Self.text(value))]
      return true
    }
    return (redis(.commands([command])), read)
  }

  /// Appends to the other keys, perhaps only if the first one has not changed since it was read.
  private func native(_ keys: [String], _ record: inout Record) -> (ClerkOperation, Reader) {
    var expected = generator.chance(0.75) ? seen[keys[0]] ?? "" : nil
    if expected != nil, generator.chance(0.3) {
      // Only a late copy of the request can find this value.
      expected? += "\(number).\(count + 1) "
      promised = keys[0]
    }
    record.appended = Array(keys.dropFirst(expected == nil ? 0 : 1))
    let conditions = expected.map {
      [KeyCondition(key: Array(keys[0].utf8), $0.isEmpty ? .absent : .value(Array($0.utf8)))]
    }
    let request = TransactRequest(
      conditions: conditions ?? [],
      commands: record.appended.map { Self.words("APPEND", $0, record.token) })
    let read: Reader = { [unowned self] body, record in
      guard case .nativeTransaction(let answer)? = Self.result(body) else { return false }
      switch answer {
      case .applied: record.reads = expected.map { [(keys[0], $0)] } ?? []
      case .refused(let found):
        record.fate = .aborted
        seen[keys[0]] = Self.text(found.first?.value)
      case .failed:
        record.fate = .aborted
        return options.upgradePause > 0
      }
      return true
    }
    return (.transact(nil, request), read)
  }

  private func values(_ keys: [String]) -> (ClerkOperation, Reader) {
    let read: Reader = { body, record in
      guard case .values(let found)? = Self.result(body) else { return false }
      record.reads = zip(keys, found).map { ($0, Self.text($1.value)) }
      return found.count == keys.count
    }
    return (.values(ValuesRequest(keys: keys.map { Array($0.utf8) })), read)
  }

  private func append(_ key: String, _ record: inout Record) -> (ClerkOperation, Reader) {
    record.appended = [key]
    let read: Reader = { body, _ in if case .written = body { true } else { false } }
    return (.write(key: Array(key.utf8), .append(value: Array(record.token.utf8))), read)
  }

  private func get(_ key: String) -> (ClerkOperation, Reader) {
    let read: Reader = { body, record in
      record.reads = Self.value(body).map { [(key, $0)] } ?? []
      return !record.reads.isEmpty
    }
    return (
      .get(key: Array(key.utf8), generator.chance(0.5) ? .linearizable : .linearizableAnywhere),
      read
    )
  }

  static func value(_ body: Reply.Body) -> String? {
    if case .value(let value, _, _) = body { return text(value) }
    return body == .noKey ? "" : nil
  }
}

extension RESPReply {
  var bulkBytes: [UInt8]? { if case .bulk(let bytes) = self { bytes } else { nil } }
}

extension SwarmRun {
  /// Reads the keys of the transactors in a quiet cluster, and checks their history.
  func checkTransactions() {
    guard let reader = transactors.first else { return }
    var final: [String: String] = [:]
    for key in (0..<options.transactionKeys).map(SwarmTransactor.key) {
      cluster.submit(.get(key: Array(key.utf8)), by: reader.client, timeout: Self.recoveryTime) {
        [unowned self] outcome in
        require(outcome, "a read of key \(key)", "a healthy cluster")
        if case .reply(let body) = outcome { final[key] = SwarmTransactor.value(body) }
      }
    }
    wait("the keys of transactions", nil) { [self] in final.count == options.transactionKeys }
    if simulator.failure == nil, let problem = transactions.history.problem(final: final) {
      simulator.fail(.wrongResult, problem)
    }
    if simulator.failure == nil, let failure = transactions.linked.check() {
      simulator.fail(.wrongResult, "the linked keys: \(failure)")
    }
  }
}
