import KVAccess
import KVBasics
import KVRESP
import KVRedisCommands
import KVShardMap

/// The state of one client's connection, such as its protocol version and an open transaction. It
/// answers requests about the connection and the server, and says for all others what must be
/// carried out.
///
/// Requests are passed in the order in which they arrived. Several commands may be active at a
/// time; their answers are sent in the order of the requests, each in the style that its step
/// specifies.
package struct RedisSession: Sendable {
  /// Unique among all connections of this server, also former ones.
  package let id: Int64
  package internal(set) var version = RESPVersion.two
  /// The client's login; `nil`: the client can only log in.
  package internal(set) var login: Login? { didSet { plainRight = login?.plainRight } }
  /// Stored, because each request asks, and would copy the login.
  private var plainRight: Right?
  /// Whether clients had to log in when this one connected.
  let isLoginRequired: Bool
  /// Whether the client is on the server's own machine.
  let isLocal: Bool
  /// Whether the client has proved no password.
  var isAnonymous = true
  /// The latest denials, until the server takes them for its logs.
  package var denials: [Denial] = []
  /// The number of failed logins.
  package internal(set) var wrongPasswords = 0
  /// Whether replicas may answer (READONLY).
  package internal(set) var isReadOnly = false
  /// The setting of CLIENT NO-EVICT.
  package internal(set) var isEvictable = true
  var name: [UInt8] = []
  var libraryName: [UInt8] = []
  var libraryVersion: [UInt8] = []
  package internal(set) var isTouching = true
  /// The database of the client's keys.
  package internal(set) var database = 0
  /// How the client hears of changed keys; `nil`: it does not.
  package var tracking: TrackingOptions? { didSet { isTracking = tracking != nil } }
  /// Stored, because each request asks, and the comparison would copy the options.
  package private(set) var isTracking = false
  /// Whether CLIENT CACHING applies to the next command, or to the open transaction.
  var marksNext = false
  /// Whether the client may cache what the latest command has read.
  package private(set) var isTracked = false
  /// Whether the client has a subscription.
  package var isSubscribed = false
  /// Whether the client has sent MONITOR.
  package internal(set) var isMonitor: Bool = false
  var transferOptions: TransferOptions = TransferOptions()
  /// Whether ASKING applies to the next request.
  var isAsking = false
  var replies = Replies.on {
    didSet { if replies != .on { hasMuted = true } }
  }
  /// Whether it has ever turned replies off.
  package private(set) var hasMuted = false
  /// Whether the present request is CLIENT REPLY SKIP.
  var skipsNext = false
  var open: OpenTransaction?
  var watched = WatchedKeys()
  var pending = Pending.nothing
  /// The name of the latest command; `NULL`, as in Redis, if it is unknown.
  var command = "NULL"
  /// Whether the latest command was allowed and changes or manages the server.
  private var isAdministration = false
  /// Whether the latest request of ``receive(_:_:)`` has passed the checks before a command runs.
  package private(set) var wasAdmitted: Bool = true

  enum Replies: Sendable { case on, off, skipped }

  /// The commands since MULTI.
  struct OpenTransaction: Sendable {
    var queue: [Queued] = []
    var bytes = 0
    /// The database that is selected when the next command is carried out.
    var database: Int
    /// Whether a request was refused, so that EXEC must fail.
    var isBroken = false
    /// Whether the server had no memory for more commands, and has dropped those that it had.
    var isAbandoned = false
  }

  /// A command whose arguments are only checked at EXEC, as in Redis.
  struct Queued: Sendable {
    let description: CommandDescription
    let arguments: RESPRequest
    /// The database that is selected at its turn.
    let database: Int
  }

  enum Pending: Sendable {
    case nothing
    case watch([[UInt8]])
    case transaction([Item])
  }

  /// A command of a transaction that is being carried out.
  enum Item: Sendable {
    /// The next command that the store carries out.
    case stored
    /// The same for a script, which is followed by ``ReturnedMessages/request``.
    case scriptWithMessages
    case local(RedisRequest)
    /// INFO, whose counts of keys are the next reply of the store.
    case information(RedisRequest)
    case refused(CommandError)
  }

  package init(id: Int64, settings: RedisServerSettings, isLocal: Bool = false) {
    (self.id, self.isLocal) = (id, isLocal)
    isLoginRequired = settings.accounts.asksForLogin
    login = settings.accounts.anonymousLogin(isLocal: isLocal)
    plainRight = login?.plainRight
  }

  /// The name that the client has given; empty: none.
  package var clientName: [UInt8] { name }
  package var isAuthenticated: Bool { if case .some = login { true } else { false } }
  package var mayWrite: Bool { login.map { $0.right >= .write } ?? false }

  /// The name of the latest command if it changes or manages the server, for the audit log.
  package var administration: String? { isAdministration ? command : nil }

  /// The style of the next answer.
  @inline(__always)
  package var style: ReplyStyle { ReplyStyle(version: version, isMuted: replies != .on) }

  /// Whether the open transaction would publish a message.
  package var hasQueuedMessages: Bool {
    open?.queue.contains { $0.description.name.hasSuffix("publish") } ?? false
  }

  /// Whether the session waits for a result, so that no request may be passed to it.
  package var isWaiting: Bool { if case .nothing = pending { false } else { true } }

  /// Whether the client's next request is answered like that of any other client that is logged in.
  @inline(__always)
  package var isPlain: Bool {
    isAuthenticated && open == nil && replies == .on && !skipsNext && !isAsking && !isWaiting
      && !isSubscribed && database == 0 && !isTracking
  }

  /// The right with which the client can use ``KeyedCommand/init(_:right:)`` instead of
  /// ``receive(_:_:)`` for its next requests; `nil`: it cannot.
  @inline(__always)
  package var directRight: Right? { isPlain ? plainRight : nil }

  /// Notes the last of the commands that were taken with ``directRight``.
  package mutating func note(_ command: CommandFacts) {
    self.command = command.description.name
    isAdministration = false
    isTracked = false
  }

  /// Whether the session may get a command that is not on keys before the earlier commands are
  /// carried out: it is only queued, has a constant answer, or concerns only later requests.
  package func takesEarly(_ command: CommandDescription) -> Bool {
    switch command.name {
    case "asking", "client|caching", "client|reply", "discard", "echo", "multi", "ping", "select",
      "unwatch":
      true
    default: isQueued(command)
    }
  }

  /// Takes a request: its arguments, beginning with the command's name.
  package mutating func receive(_ arguments: RESPRequest, _ facts: some ServerFacts) -> Step {
    invariant(!isWaiting, "connection \(id) got a request while it waits for a result")
    isTracked = tracking.map { $0.isOptIn ? marksNext : !($0.isOptOut && marksNext) } ?? false
    let step = decide(arguments, facts)
    if case .describe = step.decision { return Step(action: .describe) }
    let action: Step.Action =
      switch step.decision {
      case .answer(let reply): .answer(reply.map(style.bytes) ?? [])
      case .written(let bytes): .answer(bytes)
      case .run(let command, let mayBeStale):
        .run(command, style: style, mayBeStale: mayBeStale)
      case .runOnAll(let command): .runOnAll(command, style: style)
      case .waitForReplicas(let wait): .waitForReplicas(wait, style: style)
      case .messages(let command): .messages(command, style: style)
      case .transfer: .transfer(transferOptions)
      case .watch(let keys): .watch(keys)
      case .commit(let transaction): .commit(transaction)
      case .describe: .describe
      }
    if !isWaiting { endRequest() }
    var result = Step(action: action, effects: step.effects, closes: step.closes)
    if case .answer(.error(_, .redirection)?) = step.decision { result.isRedirection = true }
    return result
  }

  /// Refuses a request that was too long to be read, and returns the answer.
  package mutating func refuse(_ request: RESPRequest, _ excess: RequestExcess) -> [UInt8] {
    command = CommandTable.standard.lookUp(request)?.name ?? "NULL"
    isAdministration = false
    open?.isBroken = true
    defer { endRequest() }
    return style.bytes(.error(excess.reply))
  }

  /// Notes that the client's next request is carried out elsewhere.
  package mutating func passOver() {
    command = "NULL"
    endRequest()
  }

  /// Resets what applies only to one request.
  mutating func endRequest() {
    if replies == .skipped { replies = .on }
    if skipsNext {
      replies = .skipped
      skipsNext = false
    }
    if open == nil, command != "asking" { isAsking = false }
    if open == nil, command != "client|caching" { marksNext = false }
  }

  /// A step whose answer is not written yet.
  struct Decided {
    enum Decision {
      /// `nil`: no answer at all.
      case answer(RESPReply?)
      /// An answer whose parts have different styles.
      case written([UInt8])
      case run(KeyedCommand, mayBeStale: Bool)
      case runOnAll(KeyspaceCommand)
      case waitForReplicas(ReplicaWait)
      case messages(MessageCommand)
      case transfer
      case watch([[UInt8]])
      case commit(Transaction)
      /// See ``Step/Action/describe``.
      case describe
    }

    var decision: Decision
    var effects: [SessionEffect] = []
    var closes = false

    init(_ decision: Decision) { self.decision = decision }
    static func answer(_ reply: RESPReply?) -> Decided { Decided(.answer(reply)) }
    static func error(_ error: CommandError) -> Decided {
      Decided(.answer(.error(error.text, error.cause)))
    }
  }

  private mutating func decide(_ arguments: RESPRequest, _ facts: some ServerFacts) -> Decided {
    command = "NULL"
    (isAdministration, wasAdmitted) = (false, true)
    // Redis checks this before anything else.
    if arguments.isWord("QUIT", at: 0) {
      command = "quit"
      var decided = Decided.answer(.ok)
      decided.closes = true
      return decided
    }
    let description: CommandDescription
    let keys: CommandKeys
    do throws(CommandError) {
      (description, keys) = try admit(arguments, facts)
    } catch {
      wasAdmitted = false
      return reject(error, arguments)
    }
    if isSubscribed, version == .two,
      let refusal = CommandError.refusalForSubscriber(description.name)
    {
      return .error(refusal)
    }
    if open != nil, !Self.isNeverQueued(description) {
      do throws(CommandError) {
        try enqueue(description, keys.arguments, facts)
        return .answer(.simple("QUEUED"))
      } catch {
        open?.isBroken = true
        return .error(error)
      }
    }
    do throws(CommandError) {
      try Self.checkCluster(description, keys.arguments, facts.settings)
      return try execute(RedisRequest(description, keys), description, facts)
    } catch {
      return .error(error)
    }
  }

  /// The command with its keys, if it is allowed at the moment. Redis' order of checks
  /// (processCommand in server.c): known command, number of arguments, login, right, slots of the
  /// keys.
  private mutating func admit(_ arguments: RESPRequest, _ facts: some ServerFacts)
    throws(CommandError) -> (CommandDescription, CommandKeys)
  {
    let description = try CommandTable.standard.command(for: arguments)
    command = description.name
    if !description.flags.contains(.noAuth) { try authorize(description, arguments) }
    if description.name == "debug", !facts.settings.allowsDebug {
      throw CommandError("ERR DEBUG command not allowed: this server was started without it")
    }
    isAdministration = description.isAdministration
    var stored = (command: description, arguments: arguments)
    if !Self.needsDatabases(description, facts.settings) {
      stored = try description.stored(arguments, in: open?.database ?? database)
    }
    let keys = stored.command.keys(in: stored.arguments)
    guard !keys.isEmpty else { return (description, keys) }
    if description.flags.contains(.write), keys.hasCopyRecord { throw .reservedKey }
    let refusal = facts.refusal(
      of: keys.slots, mayBeStale: isReadOnly && description.mayBeStale,
      isAsking: isAsking)
    if let refusal { throw refusal }
    return (stored.command, keys)
  }

  /// A refusal before the command was read makes an open transaction fail, and a refusal of EXEC
  /// ends it.
  private mutating func reject(_ error: CommandError, _ arguments: RESPRequest) -> Decided {
    let name = CommandTable.standard.lookUp(arguments)?.name
    guard name == "exec" else {
      open?.isBroken = true
      return .error(error)
    }
    discard()
    return .error(error.discardingTransaction)
  }

  /// Whether the command concerns several databases, of which a cluster has only one.
  private static func needsDatabases(
    _ description: CommandDescription, _ settings: RedisServerSettings
  ) -> Bool {
    settings.isCluster && (description.name == "move" || description.name == "swapdb")
  }

  /// Refuses what only exists with a cluster, or only without one. This comes before the arguments
  /// are read; only COPY looks at its options first.
  static func checkCluster(
    _ description: CommandDescription, _ arguments: RESPRequest, _ settings: RedisServerSettings
  ) throws(CommandError) {
    if !settings.isCluster, description.group == .cluster {
      throw CommandError("ERR This instance has cluster support disabled")
    }
    if needsDatabases(description, settings) {
      throw CommandError("ERR \(description.name.uppercased()) is not allowed in cluster mode")
    }
    if settings.isCluster, description.name == "copy",
      DatabaseNames.split(arguments[2]).database != 0,
      arguments.dropFirst(3).allSatisfy({ option($0) == "replace" })
    {
      throw CommandError("ERR Copying to another database is not allowed in cluster mode")
    }
  }

  private mutating func execute(
    _ request: RedisRequest, _ description: CommandDescription, _ facts: some ServerFacts
  ) throws(CommandError) -> Decided {
    if facts.details == nil, request.tellsDetails(inTransaction: false) {
      return Decided(.describe)
    }
    switch request {
    case .keyed(let command):
      let mayBeStale = isReadOnly && description.mayBeStale
      return Decided(.run(withRules(command), mayBeStale: mayBeStale))
    case .keyspace(let command): return Decided(.runOnAll(command))
    case .transaction(let command): return try execute(command, facts)
    case .connection(let command): return try execute(command, facts)
    case .messages(let command): return Decided(.messages(command))
    case .server(let command): return answer(command, facts)
    }
  }

  /// The connection as CLIENT LIST shows it.
  package func description(_ link: ClientDescription.Link) -> ClientDescription {
    var flags = ""
    if isMonitor { flags += "O" }
    if link.isSubscriber { flags += "P" }
    if open != nil { flags += "x" }
    if isReadOnly { flags += "r" }
    if !isEvictable { flags += "e" }
    if !isTouching { flags += "T" }
    if link.isBlocked { flags += "b" }
    if let tracking { flags += tracking.isBroadcast ? "tB" : "t" }
    return ClientDescription(
      id: id, link: link, user: login?.name, name: name, libraryName: libraryName,
      libraryVersion: libraryVersion, database: database,
      redirection: tracking?.redirection ?? -1, flags: flags.isEmpty ? "N" : flags,
      queued: open?.queue.count, queuedBytes: open?.bytes ?? 0,
      watchedKeys: watched.conditions.count,
      command: command,
      version: version.rawValue)
  }
}
