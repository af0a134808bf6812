import KVBasics
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardMap
import KVStoreRequests

/// One connection of a Redis client.
final class RedisClient: PortClient, @unchecked Sendable {
  @exclusivity(unchecked) var state: ClientState
  private let link: ClientDescription.Link
  @exclusivity(unchecked) var session: RedisSession
  @exclusivity(unchecked) var parser: RequestParser
  /// The requests without an answer. Nothing more is read until this is idle.
  @exclusivity(unchecked) var pipeline = Pipeline()
  /// `nil`: the client has no subscription.
  @exclusivity(unchecked) var subscriptions: ClientSubscriptions?
  @exclusivity(unchecked) var invalidations = Invalidations()
  /// Since when all its commands on keys were redirected, in monotonic nanoseconds; 0: the last one
  /// was not.
  @exclusivity(unchecked) var redirectedSince: UInt64 = 0
  /// How many failed logins have been logged.
  @exclusivity(unchecked) var wrongPasswords = 0
  /// Messages that must follow the long answer that is being sent; `nil`: there is no such answer.
  @exclusivity(unchecked) var delayed: [UInt8]?
  /// The bytes of the messages that it has got since it stopped reading.
  @exclusivity(unchecked) var unreadMessageBytes = 0
  /// Whether a node below feature level 6 has refused a request with CLIENT NO-TOUCH.
  @exclusivity(unchecked) var mustTouch = false

  @exclusivity(unchecked) var scriptReads = ScriptReads()
  /// The commands of its transaction, which monitors see when it is carried out.
  @exclusivity(unchecked) var unshown: [MonitoredCommand] = []
  @exclusivity(unchecked) var interruptions: Interruptions = []
  /// The request of a ``Pipeline/Tail`` that is neither on keys nor held, for a new login to check.
  @exclusivity(unchecked) var tailRequest: RESPRequest?
  /// How many changes of its requests are not in force yet: at the other replicas of the machine,
  /// or here, while ``Pausing`` waits for earlier commands.
  @exclusivity(unchecked) var awaitedConfirmations = 0
  /// The answer to a request with details, until they have.
  @exclusivity(unchecked) var heldAnswer: [UInt8]?
  /// Its CLIENT UNBLOCK commands that are not decided yet. A transaction can have several.
  @exclusivity(unchecked) var unblocks: [PendingUnblock] = []
  @exclusivity(unchecked) var siblingDetails: SiblingDetails?
  @exclusivity(unchecked) var setbacks = Setbacks()
  @exclusivity(unchecked) var pops = PopShortcut()
  /// Set while it tries again for keys of other groups, so that other waiting clients leave it an
  /// element.
  @exclusivity(unchecked) var foreignAttempt: (order: UInt64, subject: ForeignWait.Subject)?
  /// The number of its wait, while leaders keep a place for it.
  @exclusivity(unchecked) var reportedWait: UInt64?
  @exclusivity(unchecked) var coordinator = CoordinatorChoice()
  /// The transactions that are carried out together with that of the pipeline.
  @exclusivity(unchecked) var merged: MergedTransactions?

  /// What has happened since its requests were read, and may keep them from being submitted.
  struct Interruptions: OptionSet {
    let rawValue: UInt8

    /// It has closed the connection after waiting in vain for an answer.
    static let gaveUp = Interruptions(rawValue: 1)
    /// Its user has got another right or other rules.
    static let newLogin = Interruptions(rawValue: 2)
  }

  /// What has gone wrong since the client last had all its answers.
  struct Setbacks {
    /// A group has not answered.
    var hasTimedOut = false
    /// Transactions have failed together.
    var hasFailedMerge = false

    /// A coordinator may have waited for the client.
    mutating func note(error: [UInt8]) {
      if error.starts(with: "TRYAGAIN".utf8) { hasTimedOut = true }
    }
  }

  init(_ state: ClientState, to: String, session: RedisSession, _ limits: RequestLimits) {
    self.state = state
    link = ClientDescription.Link(address: Array(state.from.utf8), localAddress: Array(to.utf8))
    self.session = session
    parser = RequestParser(limits: limits, skipsExcess: true)
  }

  /// Identifies the actions for its present pipeline.
  @inline(__always)
  var requester: Requester { requester(pipeline.number) }

  @inline(__always)
  func requester(_ request: UInt64) -> Requester { Requester(.redis, connection, request: request) }

  /// The next request of the pipeline.
  @inline(__always)
  var request: StoreRequest? {
    let request = scriptReads.isAsking ? pipeline.request?.askingForKeys : pipeline.request
    return session.isTouching || mustTouch ? request : request?.untouched
  }

  /// Whether a command that is not on keys must wait until the requests before it are done.
  @inline(__always)
  func mustHold(_ command: CommandDescription) -> Bool {
    (!pipeline.commands.isEmpty || awaitedConfirmations > 0) && !session.takesEarly(command)
  }

  /// Clients of Redis Sentinel do not follow redirections, and would ask a former leader forever. A
  /// closed connection makes them look for the new one.
  func noteRedirection(in map: ClusterMap, now: UInt64) {
    if redirectedSince == 0 {
      redirectedSince = now
    } else if now >= redirectedSince + Self.redirectionNanoseconds, map.groups.count == 1 {
      state.isClosing = true
    }
  }

  private static let redirectionNanoseconds = 1_000 * nanosecondsPerMillisecond

  var heldBytes: Int { parser.bufferedBytes }
  var requestBytes: Int { parser.argumentBytes + session.queuedBytes + pipeline.bytes }
  var memoryBytes: Int { parser.bufferedBytes + session.queuedBytes + pipeline.bytes }
  var hasGivenUp: Bool { interruptions.contains(.gaveUp) }
  var isIdle: Bool { pipeline.isIdle }
  var isBlocked: Bool { pipeline.blocked != nil }
  var isLoggedIn: Bool { session.isAuthenticated }
  var isListening: Bool { subscriptions != nil || session.isMonitor }

  /// The IDs of the other clients that its request needs among the details; `nil`: all.
  var describedIDs: [Int64]? {
    let request: RESPRequest? =
      if case .describe(.request(let request))? = pipeline.tail { request } else { nil }
    return DescribedClients(for: request, of: session).ids
  }

  /// The connection as CLIENT LIST shows it.
  func link(at now: UInt64) -> ClientDescription.Link {
    var link = link
    link.ageSeconds = Int64((now - state.openedAt) / 1_000_000_000)
    link.idleSeconds = Int64((now - state.lastRequestAt) / 1_000_000_000)
    link.inputBytes = parser.bufferedBytes
    link.isBlocked = isBlocked
    if let names = subscriptions?.names {
      link.channels = names.count(.channel)
      link.patterns = names.count(.pattern)
      link.shardChannels = names.count(.shardChannel)
    }
    return link
  }
}
