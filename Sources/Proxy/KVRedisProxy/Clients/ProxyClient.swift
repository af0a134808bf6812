import KVAccess
import KVBasics
import KVLinks
import KVRESP
import KVRedisCommands
import KVRedisSessions

/// One connection of a client. This is a class because each request changes it several times, and a
/// value would be copied.
final class ProxyClient: @unchecked Sendable {
  let connection: ConnectionID
  /// The client's `host:port`.
  let from: String
  let host: String
  /// The client's place in the table.
  let place: Int32
  /// Unique among the clients of this worker.
  let number: UInt32
  let openedAt: UInt64
  /// The state of the connection (protocol version, login, name), and the commands that are
  /// answered from it.
  @exclusivity(unchecked) var session: RedisSession
  @exclusivity(unchecked) var parser: RequestParser
  @exclusivity(unchecked) var answers = AnswerLine()
  /// Requests that were divided into parts and are not answered yet.
  @exclusivity(unchecked) var joints: [UInt32: Joint] = [:]
  /// Requests whose answers the client does not want.
  @exclusivity(unchecked) var muted: Set<UInt32> = []
  /// Requests that will be recorded once they are answered.
  @exclusivity(unchecked) var notes: [UInt32: RequestNote] = [:]
  /// The commands since MULTI; `nil`: no transaction is open.
  @exclusivity(unchecked) var transaction: OpenTransaction?
  @exclusivity(unchecked) var watch: Watch?
  @exclusivity(unchecked) var subscriptions: Subscriptions?
  /// Connections to nodes that only this client uses.
  @exclusivity(unchecked) var own: [Upstream] = []
  /// Calls that nodes refused, and that wait until earlier ones are answered.
  @exclusivity(unchecked) var refused: [HeldCalls.Held] = []
  /// The next request, if it must wait until earlier ones are answered.
  @exclusivity(unchecked) var delayed: RESPRequest?
  /// Whether new requests must wait until all active ones are answered.
  @exclusivity(unchecked) var isBarred = false
  /// The right that its active blocking command needs; `nil`: it has none. If the client leaves,
  /// the command must be cancelled, or it could pop an element that nobody receives.
  @exclusivity(unchecked) var blockingRight: Right?
  /// Whether the client may have sent requests that have not been started.
  @exclusivity(unchecked) var isStalled = false
  /// Whether the client waits because the requests of all clients together reached their limit.
  @exclusivity(unchecked) var isCrowded = false
  /// Whether the client is in the list of those that have something to send or can continue.
  @exclusivity(unchecked) var isDirty = false
  /// Whether the client does not read its answers.
  @exclusivity(unchecked) var isCongested = false
  /// Whether the proxy has stopped reading from the client.
  @exclusivity(unchecked) var isPaused = false
  /// Whether the client has ended its direction of the connection. The connection closes once
  /// everything is answered.
  @exclusivity(unchecked) var isFinished = false
  /// Whether the connection closes once everything is answered, and starts no new requests.
  @exclusivity(unchecked) var isClosing = false
  /// Whether the connection has ended.
  @exclusivity(unchecked) var isGone = false
  /// Requests before this one may be active on several connections to one node, so that a later one
  /// could overtake them; `nil`: none is.
  @exclusivity(unchecked) var spreadEnd: UInt32?
  /// The number after that of the latest request that a replica may answer.
  @exclusivity(unchecked) var replicaReadsEnd: UInt32?
  @exclusivity(unchecked) var lastRequestAt: UInt64
  /// When the client was last sent something.
  @exclusivity(unchecked) var lastAnswerAt: UInt64 = 0

  init(
    _ connection: ConnectionID, from: String, place: Int32, number: UInt32,
    _ session: RedisSession, _ limits: RequestLimits, now: UInt64
  ) {
    self.connection = connection
    self.from = from
    host = Endpoint(from)?.host ?? from
    self.place = place
    self.number = number
    self.session = session
    parser = RequestParser(limits: limits)
    openedAt = now
    lastRequestAt = now
  }

  /// Whether a command needs no more checks than the slot of its keys.
  var isPlain: Bool { transaction == nil && subscriptions == nil && session.isPlain }

  var isBlocked: Bool { blockingRight != nil }

  /// New accounts are in force. A transaction that they forbid will fail.
  /// - Returns: whether the client may stay connected, and go on with its blocking command.
  func follow(_ accounts: Accounts) -> Bool {
    guard session.follow(accounts) else { return false }
    guard let right = session.login?.right else { return true }
    if right < transaction?.right ?? .read { transaction?.isBroken = true }
    return answers.isEmpty || right >= blockingRight ?? .read
  }

  /// Whether the client will have a subscription once all its requests are carried out.
  var isSubscriber: Bool { subscriptions.map { $0.wanted.count > 0 } ?? false }

  /// Whether closing the connection would lose something.
  var isInUse: Bool {
    !answers.isEmpty || subscriptions != nil || transaction != nil || watch != nil
  }

  func requester(_ request: UInt32, part: Int = 0) -> CallOrigin {
    CallOrigin(client: place, number: number, request: request, part: UInt32(clamping: part))
  }

  /// A request of the client, or a part of it, on its way to a node.
  func call(
    _ request: UInt32, part: Int = 0, slot: UInt16, _ flags: Call.Flags, at now: Moment
  ) -> Call {
    Call(
      requester: requester(request, part: part), slot: slot, flags: flags, since: now.monotonic)
  }

  /// The client as CLIENT LIST shows it.
  func link(at now: UInt64, port: UInt16) -> ClientDescription.Link {
    var link = ClientDescription.Link(
      address: Array(from.utf8), localAddress: Array("0.0.0.0:\(port)".utf8))
    link.ageSeconds = Int64((now - min(now, openedAt)) / 1_000_000_000)
    link.idleSeconds = Int64((now - min(now, lastRequestAt)) / 1_000_000_000)
    link.inputBytes = parser.bufferedBytes
    link.outputBytes = answers.parkedBytes
    if let told = subscriptions?.told {
      link.channels = told.count(.channel)
      link.patterns = told.count(.pattern)
      link.shardChannels = told.count(.shardChannel)
    }
    return link
  }
}

/// The commands that a client has queued since MULTI.
struct OpenTransaction: Sendable {
  /// A command that the proxy itself carries out, and its place in the transaction.
  struct OwnCommand: Sendable {
    let place: Int
    let request: RESPRequest
    let command: ProxyCommand
  }

  /// The queued requests as bytes.
  var bytes: [UInt8] = []
  var count = 0
  /// The slot of all keys; `nil`: there are none so far.
  var slot: Int?
  var hasSeveralSlots = false
  /// The slot of the first channel to which the transaction publishes.
  var channelSlot: UInt16?
  var isReadOnly = true
  /// The highest right that a command needs.
  var right = Right.read
  /// The commands that are not sent to a node.
  var own: [OwnCommand] = []
  /// Whether a command was refused, so that EXEC must fail.
  var isBroken = false
}

/// Watched keys, on which EXEC depends.
struct Watch: Sendable {
  /// The slot of all these keys.
  let slot: Int
  /// The connection on which the keys are watched.
  var upstream: Upstream?
  /// Whether the connection or the slot was lost, so that the keys may have changed.
  var isLost = false
}
