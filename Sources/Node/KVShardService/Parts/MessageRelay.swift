import KVBasics
import KVClerk
import KVPorts
import KVRedisCommands
import KVShardMap
import KVStoreRequests
import KVWire

/// Passes clients' messages, and questions about subscriptions, to all other nodes, and collects
/// the answers. The messages of one turn go to each node together. They are sent once, so a node
/// that cannot be reached misses them, as with Redis.
struct MessageRelay: Sendable {
  /// A request to all nodes.
  private struct Round: Sendable {
    /// Without a client nobody waits. Each client gets its own count if the request consists of
    /// messages.
    var requesters: [Requester?]
    var request: MessageRequest
    /// The answers so far.
    var answer: MessageAnswer
    /// How many nodes have not answered yet.
    var awaited = 0
  }

  /// Messages for the next request, each with its publisher and the number of subscribers here.
  private struct Batch: Sendable {
    var requesters: [Requester?] = []
    var messages: [ChannelMessage] = []
    var counts: [Int] = []
    var bytes = 0
  }

  private struct Question: Sendable {
    let round: UInt64
    let address: String
    let isAwaited: Bool
    let bytes: Int
  }

  private struct Peer: Sendable {
    /// The bytes of all requests without an answer.
    var bytes = 0
    /// Whether its last answer is missing, so that nobody waits for the next one.
    var isSilent = false
  }

  /// How long a node may take to answer, in nanoseconds.
  private static let timeout = 1_000 * nanosecondsPerMillisecond
  /// The same for a list of names, which a node with many subscriptions must sort.
  private static let namesTimeout = 5_000 * nanosecondsPerMillisecond
  /// The most bytes of messages in one request, unless a single one has more.
  private static let requestBytesMax = 1 << 20
  /// The most bytes of requests without an answer. A node that is that far behind misses messages.
  private static let peerBytesMax = 64 << 20

  /// The time between two probes, and for how long they go on after a client's request.
  private static let probePause = 2_000 * nanosecondsPerMillisecond
  private static let probeTime = 3_600_000 * nanosecondsPerMillisecond

  private let owner: OperationOwner
  private var batch = Batch()
  private var waiting: [Round] = []
  private var rounds: [UInt64: Round] = [:]
  private var nextRound: UInt64 = 1
  /// The rounds with messages of scripts or transactions, from the oldest that is not complete.
  private var unawaited = Queue<UInt64>()
  private var lastUnawaited: UInt64 = 0
  private var questions: [OperationID: Question] = [:]
  private var peers: [String: Peer] = [:]
  /// What the operator must know.
  private var warnings: [String] = []
  private var slowNodes = RareLine()
  /// When the links are probed next, in monotonic nanoseconds; `UInt64.max`: they are not in use.
  private(set) var nextProbe = UInt64.max
  private var probesUntil: UInt64 = 0

  init(for owner: OperationOwner) { self.owner = owner }

  /// Whether there is something to send.
  var isWaiting: Bool { !waiting.isEmpty || !batch.messages.isEmpty }

  /// Whether that includes messages of scripts or transactions.
  private(set) var hasUnsentOfScripts = false

  /// The first and the last round with messages of scripts or transactions that are on their way.
  var unconfirmed: ClosedRange<UInt64>? {
    unawaited.first.map { $0...lastUnawaited }
  }

  /// Adds a request, with this node's own answer.
  mutating func add(_ request: MessageRequest, _ own: MessageAnswer, for requester: Requester?) {
    guard case .publish(let messages) = request, case .counts(let counts) = own else {
      return waiting.append(Round(requesters: [requester], request: request, answer: own))
    }
    let bytes = messages.reduce(0) { $0 + $1.channel.name.count + $1.text.count }
    if batch.bytes + bytes > Self.requestBytesMax { closeBatch() }
    batch.requesters += messages.map { _ in requester }
    batch.messages += messages
    batch.counts += counts
    batch.bytes += bytes
    if requester == nil, !messages.isEmpty { hasUnsentOfScripts = true }
  }

  /// A client here publishes or subscribes, so the links to all nodes matter from now on.
  mutating func noteUse(now: UInt64) {
    (nextProbe, probesUntil) = (min(nextProbe, now + Self.probePause), now + Self.probeTime)
  }

  /// Adds a request without messages. A link that is cut while nothing is sent would otherwise be
  /// noticed only by the messages that it loses.
  mutating func probe(now: UInt64) {
    nextProbe = now < probesUntil ? now + Self.probePause : .max
    waiting.append(Round(requesters: [], request: .publish([]), answer: .counts([])))
  }

  private mutating func closeBatch() {
    guard !batch.messages.isEmpty else { return }
    waiting.append(
      Round(
        requesters: batch.requesters, request: .publish(batch.messages),
        answer: .counts(batch.counts)))
    batch = Batch()
  }

  /// Sends what was added to the nodes at these addresses.
  /// - Parameter siblings: the addresses for requests to siblings.
  /// - Returns: the answers that are complete without them.
  mutating func send(
    to addresses: [String], siblings: [String] = [], _ clerk: inout Clerk, _ now: Moment
  )
    -> [(Requester, MessageAnswer)]
  {
    closeBatch()
    var finished: [(Requester, MessageAnswer)] = []
    for var round in waiting {
      let work = round.request.encoded()
      let number = nextRound
      nextRound += 1
      let isForSiblings = if case .sibling = round.request { true } else { false }
      let timeout = if case .names = round.request { Self.namesTimeout } else { Self.timeout }
      for address in isForSiblings ? siblings : addresses {
        let peer = peers[address] ?? Peer()
        guard peer.bytes + work.count <= Self.peerBytesMax else {
          if let omitted = slowNodes.admit(at: now.monotonic) {
            warnings.append("\(address) is too slow, so its clients miss messages\(omitted)")
          }
          continue
        }
        let question = clerk.submit(
          .redisAt(address: address, ShardID(0), work: work), for: owner,
          deadline: now.monotonic + timeout, now: now)
        questions[question] = Question(
          round: number, address: address, isAwaited: !peer.isSilent, bytes: work.count)
        peers[address] = Peer(bytes: peer.bytes + work.count, isSilent: peer.isSilent)
        if !peer.isSilent { round.awaited += 1 }
      }
      if round.awaited == 0 { finished += Self.answers(of: round) } else { rounds[number] = round }
      if round.awaited > 0, round.requesters.contains(nil) {
        unawaited.append(number)
        lastUnawaited = number
      }
    }
    (waiting, hasUnsentOfScripts) = ([], false)
    return finished
  }

  /// Takes the result of a request to another node.
  /// - Returns: the answers that are now complete.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome, bytesMax: Int)
    -> [(Requester, MessageAnswer)]
  {
    guard let question = questions.removeValue(forKey: operation) else { return [] }
    let isSilent = if case .failed = outcome { true } else { false }
    let peer = peers[question.address] ?? Peer()
    if isSilent, !peer.isSilent {
      warnings.append("\(question.address) does not answer, so its clients may miss messages")
    }
    let left = peer.bytes - question.bytes
    // Addresses that are no longer in use are forgotten.
    peers[question.address] = left > 0 || isSilent ? Peer(bytes: left, isSilent: isSilent) : nil
    guard question.isAwaited, var round = rounds.removeValue(forKey: question.round) else {
      return []
    }
    // A node of the previous version refuses the request, and has no subscribers.
    if case .reply(.redis(let bytes)) = outcome, let answer = try? MessageAnswer(encoded: bytes) {
      round.answer.add(answer, bytesMax: bytesMax)
    }
    round.awaited -= 1
    guard round.awaited == 0 else {
      rounds[question.round] = round
      return []
    }
    while let first = unawaited.first, rounds[first] == nil { _ = unawaited.popFirst() }
    return Self.answers(of: round)
  }

  /// Returns the new warnings for the log.
  mutating func takeWarnings() -> [String] {
    if warnings.isEmpty { return [] }
    defer { warnings = [] }
    return warnings
  }

  private static func answers(of round: Round) -> [(Requester, MessageAnswer)] {
    guard case .publish = round.request, case .counts(let counts) = round.answer else {
      return round.requesters.compactMap { requester in requester.map { ($0, round.answer) } }
    }
    var answers: [(client: Requester, counts: [Int])] = []
    for case (let client?, let count) in zip(round.requesters, counts) {
      if answers.last?.client != client { answers.append((client, [])) }
      answers[answers.count - 1].counts.append(count)
    }
    return answers.map { ($0.client, .counts($0.counts)) }
  }
}
