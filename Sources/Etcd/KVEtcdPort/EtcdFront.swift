import KVAccess
import KVBasics
import KVClerk
import KVEtcdMessages

/// A call of one client, from its beginning to its end.
package struct CallID: Hashable, Comparable, Sendable {
  fileprivate let number: UInt64
  fileprivate static let firstInternal: UInt64 = 1 << 63
  /// Whether it is a watch stream of the node itself.
  var isInternal: Bool { number >= Self.firstInternal }
  package static func < (left: Self, right: Self) -> Bool { left.number < right.number }
}

/// Serves etcd's API at one node, for all namespaces of the cluster. It knows messages of Protocol
/// Buffers, but not how they travel.
///
/// 1. ``begin(_:in:by:from:)``, ``receive(_:for:)`` and ``endRequests(of:)`` take a call.
/// 2. ``advance(_:now:)`` sends what calls need through the clerk, and ``answered(_:_:)`` takes the
///    results.
/// 3. ``next()`` returns the responses, as fast as the caller asks for them.
package struct EtcdFront: Sendable {
  package struct Settings: Sendable {
    /// The tag of its operations at the clerk.
    package let tag: UInt8
    /// For the headers of responses.
    package var cluster: UInt64 = 1
    package var member: UInt64 = 1
    /// How long it looks for a leader and waits for its answer, in nanoseconds.
    package var timeout: UInt64 = 5_000 * nanosecondsPerMillisecond
    package var limits: EtcdRequestLimits = .standard
    package var bugs: PlantedBugs = []

    package init(tag: UInt8) { self.tag = tag }
  }

  package enum Output: Sendable {
    case message(CallID, [UInt8])
    /// The next fields of a long message. The first ones come with the length of all.
    case part(CallID, [UInt8], length: Int?)
    /// The last output of a call that was not canceled; `nil`: it has succeeded.
    case end(CallID, EtcdError?)

    var call: CallID {
      switch self {
      case .message(let id, _), .part(let id, _, _), .end(let id, _): id
      }
    }
  }

  /// The first version whose reports of progress Kubernetes trusts.
  package static let version: String = "3.5.13"
  package static let clusterVersion: String = "3.5.0"
  /// Above so many operations in progress, or so many bytes of them, requests are refused.
  package static let operationsMax: Int = 16_384
  package static let heldBytesMax: Int = 256 << 20

  struct Call: Sendable {
    let method: EtcdMethod
    let name: NamespaceName
    var login: Login
    /// The address of the client.
    let from: String
    var unanswered: Int = 0
    var hasAllRequests: Bool = false
    var isLongRange = false
  }

  enum Purpose: Sendable {
    case call(CallID)
    case watch(Watches.Question)
    case recipe(CallID)
    case withdrawal(attempt: Int)
  }

  private let settings: Settings
  private var random: SeededGenerator
  private(set) var calls: [CallID: Call] = [:]
  private var batches: OperationBatches<Purpose> = OperationBatches()
  var ranges = LongRanges()
  var recipes = Recipes()
  private var lastInternal: UInt64 = CallID.firstInternal
  /// For the answer to AuthStatus.
  var hasLogins = false
  /// Refused requests and their clients' addresses, until the node takes them for its logs.
  var denials: [(Denial, from: String)] = []
  var outputs: Queue<Output> = Queue()
  /// Those of each namespace that has had watchers here.
  var watches: [Watches] = []
  /// While it is set, ``next()`` returns nothing for watchers.
  var holdsEvents = false
  /// Above so many bytes of operations in progress, requests are refused.
  var operationBytesMax = EtcdFront.heldBytesMax
  /// Which of these comes next; 0 stands for ``outputs``.
  private var turn: Int = 0
  package private(set) var callCount: UInt64 = 0

  package init(_ settings: Settings, seed: UInt64) {
    (self.settings, random) = (settings, SeededGenerator(seed: seed))
  }

  var limits: EtcdRequestLimits { settings.limits }
  /// The size of the operations in progress.
  var operationBytes: Int { batches.bytes }
  package var watcherCount: Int { watches.reduce(0) { $0 + $1.watcherCount } }
  /// About how many bytes of memory it holds for clients.
  package var heldBytes: Int {
    watches.reduce(batches.bytes + ranges.bytes + recipes.bytes) { $0 + $1.bytes }
  }
  /// Whether ``advance(_:now:)`` or ``next()`` has something to do.
  package var hasWork: Bool {
    batches.hasUnsent || !outputs.isEmpty || ranges.hasWork
      || watches.contains { holdsEvents ? $0.hasNews : $0.hasWork }
  }

  /// The term is a constant: that of the group can fall when the namespace moves, and Patroni would
  /// then take all nodes for stale.
  package func header(revision: Int64) -> ResponseHeader {
    var header: ResponseHeader = ResponseHeader()
    (header.cluster, header.member) = (settings.cluster, settings.member)
    (header.revision, header.term) = (revision, 1)
    return header
  }

  /// The first field of a response.
  func headerField(revision: Int64) -> [UInt8] {
    var head = HeaderResponse()
    head.header = header(revision: revision)
    return head.protobuf
  }

  // Calls.

  package mutating func begin(
    _ method: EtcdMethod, in name: NamespaceName, by login: Login = .everybody, from: String = ""
  ) -> CallID {
    callCount += 1
    let id: CallID = CallID(number: callCount)
    calls[id] = Call(method: method, name: name, login: login, from: from)
    if method == .watch { watches[place(of: name)].open(id) }
    return id
  }

  /// As in etcd, the members are no secret: `etcdctl --cluster` asks for them without its login.
  /// Such calls leave room for those of users.
  mutating func beginPublicMemberList() throws(EtcdError) -> CallID {
    guard batches.count < Self.operationsMax / 2 else { throw .tooManyRequests }
    return begin(.memberList, in: .standard)
  }

  mutating func makeInternalID() -> CallID {
    lastInternal += 1
    return CallID(number: lastInternal)
  }

  mutating func place(of name: NamespaceName) -> Int {
    if let place = watches.firstIndex(where: { $0.name == name }) { return place }
    watches.append(Watches(name, header: header(revision: 0), bugs: settings.bugs))
    return watches.count - 1
  }

  package mutating func receive(_ message: [UInt8], for id: CallID) {
    guard let call = calls[id] else { return }
    do throws(EtcdError) {
      guard message.count <= limits.bytesMax else { throw .requestTooLarge }
      guard batches.count < Self.operationsMax, batches.bytes < operationBytesMax
      else { throw .tooManyRequests }
      if call.method == .watch {
        let request: WatchRequest = try WatchRequest(protobuf: message)
        return try watch(request, bytes: message.count, on: id, for: call)
      }
      func newLease() -> Int64 { Int64(random.next() >> 1 | 1) }
      calls[id]?.unanswered += 1
      if let recipe = try call.method.recipe(for: message, newLease: newLease) {
        return try start(recipe, requestBytes: message.count, in: call.name, for: id)
      }
      let operation: NamespaceOperation = try call.method.operation(
        for: message, limits, newLease: newLease)
      let allowed = try authorize(operation, of: call)
      if try queueIfLong(allowed, in: call.name, for: id) { return }
      ask(allowed, in: call.name, bytes: message.count, for: .call(id))
    } catch {
      end(id, with: error)
    }
  }

  mutating func watch(_ request: WatchRequest, bytes: Int, on stream: CallID, for call: Call)
    throws(EtcdError)
  {
    // As in etcd, the other watchers of the stream go on.
    let isDenied: Bool =
      request.create.map { (try? authorize(.changes(HistoryRequest($0)), of: call)) == nil }
      ?? false
    try watches[place(of: call.name)].take(request, bytes: bytes, isDenied: isDenied, of: stream)
  }

  /// The user of a call has got another right or other rules.
  mutating func renew(_ id: CallID, as login: Login) {
    calls[id]?.login = login
    if let call = calls[id] { endForbiddenWork(of: call, id) }
  }

  /// The client sends no more requests. The call ends when they are answered, and its watchers are
  /// gone.
  package mutating func endRequests(of id: CallID) {
    guard let call = calls[id] else { return }
    if call.method == .watch { return watches[place(of: call.name)].endRequests(of: id) }
    calls[id]?.hasAllRequests = true
    if call.unanswered == 0 { end(id, with: nil) }
  }

  /// Whether the client of a call reads too slowly. It gets no events or pages meanwhile.
  package mutating func setCongested(_ id: CallID, _ isCongested: Bool) {
    guard let call = calls[id] else { return }
    if call.isLongRange { ranges.setCongested(id, isCongested) }
    recipes.running[id]?.isCongested = isCongested
    guard let stream = call.method == .watch ? id : recipes.running[id]?.stream else { return }
    watches[place(of: call.name)].setCongested(stream, isCongested)
  }

  /// Ends a call with this result.
  package mutating func end(_ id: CallID, with error: EtcdError?) {
    if cancel(id) { outputs.append(.end(id, error)) }
  }

  /// Forgets a call whose client has left. Its write may still be applied.
  /// - Returns: whether it was in progress.
  @discardableResult
  package mutating func cancel(_ id: CallID) -> Bool {
    guard let call = calls.removeValue(forKey: id) else { return false }
    if call.isLongRange { ranges.remove(id) }
    if !recipes.running.isEmpty { endRecipe(of: id, withdraws: true) }
    if call.method == .watch { watches[place(of: call.name)].close(id) }
    return true
  }

  /// The next response or end of a call. Watchers and other calls take turns.
  package mutating func next() -> Output? {
    var turnsLeft: Int = watches.count + 1
    while turnsLeft > 0 {
      (turn, turnsLeft) = ((turn + 1) % (watches.count + 1), turnsLeft - 1)
      if turn > 0, holdsEvents { continue }
      guard let output = turn == 0 ? outputs.popFirst() : watches[turn - 1].next() else { continue }
      if takeForRecipe(output) {
        turnsLeft = watches.count + 1
        continue
      }
      if case .part(let id, _, _) = output { ranges.proceed(id) }
      if turn > 0, case .end(let id, _) = output { calls[id] = nil }
      return output
    }
    return nil
  }

  // The leaders.

  mutating func ask(
    _ operation: NamespaceOperation, in name: NamespaceName, bytes: Int, for purpose: Purpose
  ) {
    var mayBeUnknown: Bool = operation.needsLargeNamespaces
    // A shorter request cannot exceed a standard limit.
    if limits != .standard, bytes > EtcdRequestLimits.standard.operationsMax,
      case .keys(let keys) = operation
    {
      mayBeUnknown = (try? RequestOp(validating: keys.protobuf)) == nil
    }
    batches.add(
      .init(
        name: name, operation: operation, bytes: bytes + 256, purpose: purpose,
        mayBeUnknown: mayBeUnknown))
  }

  package mutating func advance(_ clerk: inout Clerk, now: Moment) {
    for place in watches.indices {
      for (question, operation) in watches[place].advance(now: now.monotonic) {
        ask(operation, in: watches[place].name, bytes: 0, for: .watch(question))
      }
    }
    let (pages, stalled) = ranges.advance(now: now.monotonic)
    for id in stalled { end(id, with: .readsTooSlowly) }
    for (id, operation) in pages {
      if let name = calls[id]?.name { ask(operation, in: name, bytes: 0, for: .call(id)) }
    }
    batches.send(settings, &clerk, now: now)
  }

  /// Takes the outcome of an operation of the clerk.
  package mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    for (item, result) in batches.answered(operation, outcome) {
      if result.outcome == .later {
        askAgain(item)
        continue
      }
      if result.outcome == .failure(.permissionDenied) { noteForeignLease(for: item.purpose) }
      switch item.purpose {
      case .watch(let question): watches[place(of: item.name)].take(result, for: question)
      case .recipe(let id): take(result, forRecipe: id)
      case .withdrawal(let attempt):
        guard case .failure(let error) = result.outcome, error.code == .unavailable,
          attempt < Recipes.withdrawalsMax
        else { continue }
        ask(
          item.operation, in: item.name, bytes: item.bytes, for: .withdrawal(attempt: attempt + 1))
      case .call(let id):
        do {
          try take(result, of: item.operation, for: id)
        } catch {
          end(id, with: error)
        }
      }
    }
  }

  /// Repeats an operation that was not carried out, unless its client has left.
  private mutating func askAgain(_ item: OperationBatches<Purpose>.Item) {
    if case .call(let id) = item.purpose {
      guard let call = calls[id] else { return }
      do {
        if !call.isLongRange, try queueIfLong(item.operation, in: item.name, for: id) { return }
      } catch {
        return end(id, with: error)
      }
    }
    batches.add(item)
  }

  /// - Returns: whether the operation is a range that now waits among the long ones.
  private mutating func queueIfLong(
    _ operation: NamespaceOperation, in name: NamespaceName, for id: CallID
  ) throws(EtcdError) -> Bool {
    guard case .keys(let keys) = operation, let request = keys.range,
      ranges.wouldWait(request, in: name)
    else { return false }
    calls[id]?.isLongRange = true
    try ranges.add(request, in: name, from: calls[id]?.from ?? "", as: id)
    return true
  }

  private mutating func take(
    _ result: NamespaceResult, of operation: NamespaceOperation, for id: CallID
  ) throws(EtcdError) {
    guard let call = calls[id] else { return }
    if call.isLongRange { return try take(page: result, for: id) }
    switch (result.outcome, operation) {
    case (.page, .keys(let keys)):
      guard let request = keys.range else { throw .unexpectedAnswer }
      calls[id]?.isLongRange = true
      try ranges.add(request, in: call.name, from: call.from, as: id)
      try take(page: result, for: id)
    // As in etcd, this answer has no revision.
    case (.response(let body), .members): respond(body, revision: 0, to: id)
    case (.response, .revision) where call.method == .authStatus:
      var status = AuthStatusResponse()
      (status.isEnabled, status.revision) = (hasLogins, 1)
      respond(status.protobuf, revision: result.revision, to: id)
    case (.response(let body), .status):
      var status: StatusResponse = try StatusResponse(protobuf: body)
      (status.version, status.term) = (Array(Self.version.utf8), header(revision: 0).term)
      respond(status.protobuf, revision: result.revision, to: id)
    case (.response(let body), _): respond(body, revision: result.revision, to: id)
    case (.failure(let error), _): throw error
    default: throw .unexpectedAnswer
    }
  }

  private mutating func take(page: NamespaceResult, for id: CallID) throws(EtcdError) {
    guard case .send(let fields, let first, let isLast)? = try ranges.take(page, for: id) else {
      return
    }
    if let (revision, length) = first {
      let head: [UInt8] = headerField(revision: revision)
      outputs.append(.part(id, head + fields, length: head.count + length))
    } else {
      outputs.append(.part(id, fields, length: nil))
    }
    if isLast { end(id, with: nil) }
  }

  mutating func respond(_ body: [UInt8], revision: Int64, to id: CallID) {
    guard let call = calls[id] else { return }
    outputs.append(.message(id, headerField(revision: revision) + body))
    calls[id]?.unanswered -= 1
    if call.unanswered == 1, call.hasAllRequests { end(id, with: nil) }
  }
}
