import KVBasics
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVStoreRequests

/// Requests that a client sent together. They have two consecutive parts: known answers mixed with
/// commands on keys, and then perhaps one request that must be handled alone. Nothing follows a
/// blocking command.
struct Pipeline: Sendable {
  enum Item: Sendable {
    case bytes([UInt8])
    /// The answers of so many next commands.
    case commands(Int, ReplyStyle)
    /// The answers of the next commands, combined to one.
    case joined(SpreadCommand, ReplyStyle)
    /// The answer for the next of the ``Pipeline/messages``, which is known last.
    case published
  }

  /// A request that is handled alone, because later ones depend on it or because it concerns all
  /// keys.
  enum Tail: Sendable {
    case watch([[UInt8]])
    case commit(Transaction)
    case keyspace(KeyspaceCommand, ReplyStyle)
    case replicas(ReplicaCount)
    case messages(MessageCommand, ReplyStyle)
    case describe(Undescribed)
    case transfer(TransferOptions)
    /// A command on keys of several shards that waits until the feature level is known, which
    /// decides whether it is divided.
    case undivided(KeyedCommand, ReplyStyle)
    /// A request that the session gets only after the commands before it, and after a pause.
    case held(RESPRequest)
  }

  /// What the session gets again once the server's details are known.
  enum Undescribed: Sendable {
    case request(RESPRequest)
    case result(Transaction.Result)
  }

  enum Stage: Sendable {
    /// There is no request, or only a part of one has been read.
    case idle
    case commands, tail
  }

  /// The progress of a stage.
  enum Phase: Sendable {
    case new
    /// Waits for a leader, a shard or the end of a pause.
    case stalled
    /// The replica or another group is working on it.
    case underWay
    /// A blocking command waits for elements.
    case blocked
  }

  /// How a blocking command waits.
  struct Wait: Sendable {
    /// Its place among all that wait.
    let order: UInt64
    /// In monotonic nanoseconds.
    let since: UInt64
    let until: UInt64
    /// Whether one of the keys had something when the command was tried again.
    var isSupplied = false
    /// Since when all its attempts have been refused, in monotonic nanoseconds.
    var refusedSince: UInt64?

    /// The answer when the time is over, whatever the command would get.
    static let reply = RESPReply.nullArray
  }

  /// Unique among all pipelines of this port, to recognize late results.
  private(set) var number: UInt64 = 0
  var items: [Item] = []
  private(set) var commands = KeyedCommands()
  /// The replies of the commands, if known and not yet written.
  private var replies: [RESPReply?] = []
  /// How many items and replies have been written.
  private var itemsWritten = 0
  /// The errors among the answers that were known at once, until they are written.
  private var errors: [[UInt8]] = []
  private var repliesWritten = 0
  /// How many replies are missing.
  private(set) var openCount = 0
  /// The positions of the commands that are being carried out together, in ascending order.
  private(set) var run: [Int] = []
  /// The bytes of all commands' arguments and of the known answers.
  var bytes = 0
  /// Whether a replica that is not the leader may answer all commands.
  private(set) var mayBeStale = true
  var tail: Tail?
  /// The messages of PUBLISH commands among the others. The tail sends them together.
  private(set) var messages: [ChannelMessage] = []
  /// The database of a command on all keys.
  var database = 0
  /// The progress of a command on all keys.
  var sweep: KeyspaceSweep?
  var stage = Stage.idle
  var phase = Phase.new
  /// When its requests were read, in monotonic nanoseconds.
  var begunAt: UInt64 = 0
  /// Since when the pipeline has waited without progress, in monotonic nanoseconds.
  var waitsSince: UInt64?
  /// When it was last told to wait.
  var stalledAt: UInt64 = 0
  /// How the present command waits; `nil`: it is no blocking one, or has not tried before.
  var blocked: Wait? { didSet { if blocked != nil { hasWaited = true } } }
  /// Whether a blocking command has waited.
  private(set) var hasWaited = false
  /// Whether a blocking command was under way after the client had closed its side.
  var hasTriedAfterClose = false
  var history = RunHistory()
  /// That of the present run, until its result has arrived.
  var scope = RunPlan.Scope.oneGroup { didSet { commands.isAtomic = scope == .atomic } }

  /// Begins the next group of requests, after ``clear()``.
  mutating func begin(_ number: UInt64) {
    invariant(isIdle && isEmpty && commands.isEmpty, "pipeline \(self.number) has not ended")
    self.number = number
  }

  /// Removes everything.
  mutating func clear() {
    items.removeAll(keepingUpTo: Self.itemsKept)
    if !commands.isEmpty {
      commands.removeAll(keepingUpTo: Self.commandsKept)
      replies.removeAll(keepingUpTo: Self.commandsKept)
      run.removeAll(keepingUpTo: Self.commandsKept)
    }
    itemsWritten = 0
    repliesWritten = 0
    openCount = 0
    bytes = 0
    mayBeStale = true
    if tail != nil { (tail, messages) = (nil, []) }
    if sweep != nil { sweep = nil }
    stage = .idle
    phase = .new
    waitsSince = nil
    if blocked != nil { blocked = nil }
    (hasWaited, hasTriedAfterClose, history, scope) = (false, false, RunHistory(), .oneGroup)
  }

  /// Capacity that is kept for the next group of requests; it costs an idle client a few hundred
  /// bytes.
  private static let itemsKept = 16
  private static let commandsKept = 1_024

  // These are inlined, because a call would copy the whole pipeline.

  @inline(__always)
  var isIdle: Bool { stage == .idle }

  @inline(__always)
  var isEmpty: Bool { items.isEmpty && tail == nil }

  mutating func add(_ answer: [UInt8]) {
    if answer.isEmpty { return }
    if answer.first == UInt8(ascii: "-") { errors.append(answer) }
    bytes += answer.count
    guard case .bytes(var before)? = items.last else { return items.append(.bytes(answer)) }
    items.removeLast()
    before += answer
    items.append(.bytes(before))
  }

  mutating func add(_ command: KeyedCommand, _ style: ReplyStyle, mayBeStale: Bool) {
    if case .commands(let count, style)? = items.last {
      items[items.count - 1] = .commands(count + 1, style)
    } else {
      items.append(.commands(1, style))
    }
    add(command)
    self.mayBeStale = self.mayBeStale && mayBeStale
  }

  /// Adds a command on keys of several shards, as its parts.
  mutating func add(_ spread: SpreadCommand, _ style: ReplyStyle) {
    items.append(.joined(spread, style))
    for part in spread.parts { add(part) }
    mayBeStale = false
  }

  mutating func add(_ message: ChannelMessage, _ style: ReplyStyle) {
    if messages.isEmpty { tail = .messages(.publish(message), style) }
    items.append(.published)
    messages.append(message)
  }

  private mutating func add(_ command: KeyedCommand) {
    commands.append(command)
    replies.append(nil)
    openCount += 1
  }

  // The commands that are being carried out.

  /// Selects the first command without a reply, and those after it while `belongs` returns true.
  /// The first command for which `isLast` returns true ends the run. `nil`: no command does.
  mutating func chooseRun(
    upTo isLast: ((KeyedCommand) -> Bool)?, _ belongs: (KeyedCommand) -> Bool = { _ in true }
  ) {
    run.removeEach()
    if let longRead = history.longRead, replies[longRead] == nil { return run.append(longRead) }
    if isLast == nil, !commands.isBlocking, openCount == commands.count {
      return run.append(contentsOf: 0..<commands.count)
    }
    for place in repliesWritten..<commands.count where replies[place] == nil {
      // Nothing may be carried out before a blocking command has its elements.
      guard belongs(commands[place]), run.isEmpty || !commands[place].isBlocking else { return }
      run.append(place)
      if commands[place].isBlocking || isLast?(commands[place]) ?? false { return }
    }
  }

  /// Whether the run is a blocking command that takes what it gets.
  var takesElements: Bool {
    stage == .commands && commands.isBlocking
      && run.contains { replies[$0] == nil && commands[$0].isBlocking && commands[$0].isWrite }
  }

  /// The positions of the commands without a reply.
  var openPlaces: [Int] { replies.indices.filter { replies[$0] == nil } }

  var firstOpen: KeyedCommand? {
    replies[repliesWritten...].firstIndex { $0 == nil }.map { commands[$0] }
  }

  /// What SLOWLOG shows of the requests: the first that is on keys.
  var firstCommand: KeyedCommand? {
    if let first = commands.first { return first }
    if case .commit(let transaction)? = tail { return transaction.commands.first }
    return nil
  }

  @inline(__always)
  var runCommands: KeyedCommands {
    run.count == commands.count && scope != .firstQueue ? commands : partialRun()
  }

  private func partialRun() -> KeyedCommands {
    if scope == .firstQueue, let pop = commands[run[0]].narrowed(toKey: 0) { return [pop] }
    var part = KeyedCommands(run.map { commands[$0] })
    part.isAtomic = scope == .atomic
    return part
  }

  /// Selects all open commands that belong, in any order, as a planted bug.
  mutating func chooseAll(_ belongs: (KeyedCommand) -> Bool) {
    run = openPlaces.filter { belongs(commands[$0]) }
  }

  /// Replaces the first command of the run.
  mutating func replaceFirst(with command: KeyedCommand) {
    commands = KeyedCommands(
      commands.enumerated().map { $0.offset == run.first ? command : $0.element })
  }

  mutating func replaceEach(_ change: (KeyedCommand) -> KeyedCommand) {
    commands = KeyedCommands(commands.map(change))
  }

  mutating func setReply(_ reply: RESPReply, at place: Int) {
    if replies[place] == nil { openCount -= 1 }
    replies[place] = reply
    if blocked != nil { blocked = nil }
  }

  /// Gives the open commands an error for which this is true, except one that has begun to wait.
  /// - Returns: whether there were any.
  mutating func refuse(with error: CommandError, where isMeant: (KeyedCommand) -> Bool) -> Bool {
    let before = openCount
    for place in openPlaces where blocked == nil && isMeant(commands[place]) {
      setReply(.error(error.text), at: place)
    }
    return openCount < before
  }

  /// Returns the answers of the first stage in the order of their requests, up to the first unknown
  /// one; each only once.
  mutating func takeAnswers(_ counts: inout RedisCounters) -> [UInt8] {
    if !errors.isEmpty {
      for error in errors { counts.errors.add(answer: error) }
      errors = []
    }
    guard itemsWritten < items.count else { return [] }
    if case .commands = items[itemsWritten], replies[repliesWritten] == nil { return [] }
    var writer = ReplyWriter()
    writer.bytes.reserveCapacity((items.count - itemsWritten) * Self.usualAnswerBytes)
    while itemsWritten < items.count, write(items[itemsWritten], to: &writer, &counts) {
      itemsWritten += 1
    }
    return writer.bytes
  }

  /// Takes one answer for each of the ``messages``.
  mutating func answerMessages(_ answers: [[UInt8]]) {
    var answers = answers.makeIterator()
    for place in items.indices {
      guard case .published = items[place], let answer = answers.next() else { continue }
      if answer.first == UInt8(ascii: "-") { errors.append(answer) }
      items[place] = .bytes(answer)
    }
    messages = []
  }

  /// The style of all answers, if they can be written together: none blocks or has a reply.
  @inline(__always)
  var styleOfAll: ReplyStyle? {
    guard stage == .commands, items.count == 1,
      case .commands(commands.count, let style) = items[0],
      !style.isMuted, openCount == commands.count, run.count == commands.count,
      !commands.isBlocking
    else { return nil }
    return style
  }

  /// Notes that all answers were written elsewhere.
  mutating func noteWritten() {
    itemsWritten = items.count
    repliesWritten = commands.count
    openCount = 0
  }

  /// The version of the protocol for the next answer; `nil`: the client wants none.
  var nextVersion: RESPVersion? { nextStyle.flatMap { $0.isMuted ? nil : $0.version } }

  private var nextStyle: ReplyStyle? {
    if stage == .tail, case .keyspace(_, let style)? = tail { return style }
    guard itemsWritten < items.count, case .commands(_, let style) = items[itemsWritten] else {
      return nil
    }
    return style
  }

  /// Notes that the next answer was written elsewhere.
  mutating func noteReplyWritten() {
    guard case .commands(let count, let style) = items[itemsWritten] else { return }
    replies[repliesWritten] = .null
    repliesWritten += 1
    openCount -= 1
    if count == 1 { itemsWritten += 1 } else { items[itemsWritten] = .commands(count - 1, style) }
  }

  /// Takes the reply of a command that is written next.
  private mutating func takeReply(_ place: Int) -> RESPReply? {
    // The place does not count as open again.
    var reply: RESPReply? = .null
    if replies[place] == nil { return nil }
    swap(&reply, &replies[place])
    return reply
  }

  /// - Returns: whether all replies of the item are known.
  private mutating func write(
    _ item: Item, to writer: inout ReplyWriter, _ counts: inout RedisCounters
  ) -> Bool {
    switch item {
    case .bytes(let bytes): writer.bytes += bytes
    case .published: return false
    case .commands(let count, let style):
      writer.version = style.version
      for written in 0..<count {
        guard let reply = takeReply(repliesWritten) else {
          items[itemsWritten] = .commands(count - written, style)
          return false
        }
        repliesWritten += 1
        if case .error(let text, _) = reply {
          counts.errors.add(text)
          counts.byCommand.addFailure(of: commands.facts[repliesWritten - 1].description)
        }
        if !style.isMuted { writer.write(reply) }
      }
    case .joined(let spread, let style):
      let places = repliesWritten..<repliesWritten + spread.parts.count
      let parts = replies[places].compactMap(\.self)
      guard parts.count == places.count else { return false }
      for place in places { replies[place] = .null }
      repliesWritten = places.upperBound
      let reply = PartialFailure.reply(to: spread, parts)
      if case .error(let text, _) = reply { counts.errors.add(text) }
      if !style.isMuted {
        writer.version = style.version
        writer.write(reply)
      }
    }
    return true
  }

  private static let usualAnswerBytes = 32
}
