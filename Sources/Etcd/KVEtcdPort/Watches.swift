import KVBasics
import KVEtcdMessages

/// The watch streams of one namespace at one node.
///
/// The node follows all events of the namespace with one request at a time, the *feed*, and passes
/// them to the watchers that are current. One that begins earlier, or whose client reads too
/// slowly, reads the history for itself until it has caught up with the feed.
struct Watches: Sendable {
  /// What an operation is for.
  enum Question: Sendable {
    case feed
    /// The present revision, for so many of the oldest requests.
    case revision(requests: Int)
    case history(watcher: UInt64)
  }

  struct Stream: Sendable {
    /// The numbers of its watchers, by their IDs.
    var watchers: [Int64: UInt64] = [:]
    var nextID: Int64 = 0
    /// How many of its requests wait for the revision.
    var unanswered: Int = 0
    var hasAllRequests: Bool = false
    var isCongested: Bool = false
  }

  enum Item: Sendable {
    case output(EtcdFront.Output)
    /// Events of the feed, which are copied only when it is their turn.
    case delivery(watcher: UInt64, [EncodedEvent])
  }

  /// The memory for watchers and waiting requests, which is enough for about 150,000 of them.
  static let bytesMax: Int = 64 << 20
  /// How many watchers read the history at a time.
  private static let readersMax: Int = 64
  /// How often a watcher without events hears of progress, if it has asked for that.
  private static let progressInterval: UInt64 = 5_000 * nanosecondsPerMillisecond

  let name: NamespaceName
  private let header: ResponseHeader
  let bugs: PlantedBugs

  var streams: [CallID: Stream] = [:]
  var watchers: [UInt64: Watcher] = [:]
  var index: WatcherIndex = WatcherIndex()
  var lastNumber: UInt64 = 0
  /// About the memory that watchers and ``requests`` take.
  var bytes: Int = 0
  /// Requests that need the present revision, in the order of their arrival.
  var requests: Queue<(stream: CallID, request: WatchRequest, bytes: Int)> = Queue()
  /// The streams that have asked for progress, and the revision at that time.
  var progressRequests: [CallID: Int64] = [:]

  /// The first revision that the feed has not brought; `nil`: there are no watchers.
  var feed: Int64?
  /// Watchers that are behind, and can take events.
  var waitingReaders: Queue<UInt64> = Queue()
  var outbox: Queue<Item> = Queue()
  /// The deliveries in the outbox. The feed and reports of progress wait until there are none.
  var deliveries: Int = 0
  /// The header of their responses.
  private var deliveryHeader: [UInt8] = []

  private var asked: (feed: Bool, revision: Bool, readers: Int) = (false, false, 0)
  private var progressAt: UInt64 = 0
  /// Whether ``advance(now:)`` may have something to do.
  var hasNews: Bool = false

  /// - Parameter header: for responses, without a revision.
  init(_ name: NamespaceName, header: ResponseHeader, bugs: PlantedBugs) {
    (self.name, self.header, self.bugs) = (name, header, bugs)
  }

  var watcherCount: Int { watchers.count }
  var hasWork: Bool { hasNews || !outbox.isEmpty }

  func output(
    to stream: CallID, id: Int64, revision: Int64,
    _ fill: (inout WatchResponse) -> Void = { _ in }
  ) -> EtcdFront.Output {
    var response: WatchResponse = WatchResponse()
    (response.header, response.id) = (header, id)
    response.header?.revision = revision
    fill(&response)
    return .message(stream, response.protobuf)
  }

  /// The first field of a response.
  private func headerField(revision: Int64) -> [UInt8] {
    var response: HeaderResponse = HeaderResponse()
    response.header = header
    response.header?.revision = revision
    return response.protobuf
  }

  // What goes to clients.

  mutating func next() -> EtcdFront.Output? {
    while let item = outbox.popFirst() {
      hasNews = true
      switch item {
      case .output(let output): return output
      case .delivery(let number, let events):
        deliveries -= 1
        if let output = deliver(events, to: number) { return output }
      }
    }
    return nil
  }

  private mutating func deliver(_ events: [EncodedEvent], to number: UInt64) -> EtcdFront.Output? {
    guard let place = watchers.index(forKey: number) else { return nil }
    return Self.deliver(events, deliveryHeader, to: &watchers.values[place], streams, bugs)
  }

  /// It takes the watcher in place, because a copy costs more than the rest.
  private static func deliver(
    _ events: [EncodedEvent], _ header: [UInt8], to watcher: inout Watcher,
    _ streams: [CallID: Stream], _ bugs: PlantedBugs
  ) -> EtcdFront.Output? {
    guard let response = watcher.response(header, events) else { return nil }
    guard streams[watcher.stream]?.isCongested == false else {
      if bugs.contains(.slowWatchersSkip) { return nil }
      (watcher.next, watcher.state) = (max(watcher.next, events[0].revision), .behind)
      return nil
    }
    watcher.hadEvents = true
    return .message(watcher.stream, response)
  }

  /// Whether a watcher has all events before the feed's position, and no later ones.
  private func isAtFeed(_ number: UInt64) -> Bool {
    guard let watcher = watchers[number], let feed else { return false }
    return watcher.state == .current && watcher.next <= feed || bugs.contains(.progressOvertakes)
  }

  private mutating func reportProgress(at revision: Int64, now: UInt64) {
    for (id, wanted) in progressRequests.sorted(by: { $0.key < $1.key }) where wanted <= revision {
      guard let stream = streams[id], !stream.isCongested,
        stream.watchers.values.allSatisfy(isAtFeed)
      else { continue }
      outbox.append(.output(output(to: id, id: -1, revision: revision)))
      progressRequests[id] = nil
    }
    guard now >= progressAt else { return }
    progressAt = now + Self.progressInterval
    let asking: [UInt64: Watcher] = watchers.filter(\.value.request.wantsProgress)
    for (number, watcher) in asking.sorted(by: { $0.key < $1.key }) {
      watchers[number]?.hadEvents = false
      guard !watcher.hadEvents, isAtFeed(number), streams[watcher.stream]?.isCongested == false
      else { continue }
      outbox.append(.output(output(to: watcher.stream, id: watcher.id, revision: revision)))
    }
  }

  // What the leader is asked.

  /// The operations that are needed now. `now` is in monotonic nanoseconds.
  mutating func advance(now: UInt64) -> [(Question, NamespaceOperation)] {
    guard hasNews else { return [] }
    hasNews = false
    var questions: [(Question, NamespaceOperation)] = []
    if !asked.revision, !requests.isEmpty {
      asked.revision = true
      questions.append((.revision(requests: requests.count), .revision))
    }
    if watchers.isEmpty, !asked.feed { feed = nil }
    if let feed, deliveries == 0 {
      reportProgress(at: feed - 1, now: now)
      if !asked.feed {
        var request: HistoryRequest = HistoryRequest()
        (request.key, request.rangeEnd, request.start) = ([0], [0], feed)
        (request.wantsPrevious, request.waits, asked.feed) = (true, true, true)
        questions.append((.feed, .changes(request)))
      }
    }
    // Their answers would pile up while the port does not take them.
    while asked.readers + outbox.count - deliveries < Self.readersMax,
      let number = waitingReaders.popFirst()
    {
      guard let watcher = watchers[number], watcher.state == .behind,
        streams[watcher.stream]?.isCongested == false
      else { continue }
      var request: HistoryRequest = HistoryRequest()
      (request.key, request.rangeEnd) = (watcher.request.key, watcher.request.rangeEnd)
      (request.start, request.wantsPrevious) = (watcher.next, watcher.request.wantsPrevious)
      watchers[number]?.state = .reading
      asked.readers += 1
      questions.append((.history(watcher: number), .changes(request)))
    }
    return questions
  }

  mutating func take(_ result: NamespaceResult, for question: Question) {
    hasNews = true
    switch question {
    case .revision(let count):
      asked.revision = false
      answerRequests(count, result)
    case .feed:
      asked.feed = false
      takeFeed(result)
    case .history(let number):
      asked.readers -= 1
      takeHistory(result, for: number)
    }
  }

  private static func events(_ result: NamespaceResult) throws(EtcdError)
    -> (events: [EncodedEvent], next: Int64)
  {
    switch result.outcome {
    case .events(let bytes, let next):
      return (try WatchResponse(protobuf: bytes).events.map(EncodedEvent.init), next)
    case .failure(let error): throw error
    default: throw EtcdError(.internal, "shardkv: the leader has sent no events")
    }
  }

  private mutating func takeFeed(_ result: NamespaceResult) {
    if case .compacted = result.outcome { return skipFeed(to: result.revision &+ 1) }
    do {
      let (events, next): ([EncodedEvent], Int64) = try Self.events(result)
      (feed, deliveryHeader) = (next, headerField(revision: next - 1))
      for (number, events) in index.watchers(of: events) where watchers[number]?.state == .current {
        outbox.append(.delivery(watcher: number, events))
        deliveries += 1
      }
    } catch {
      // Their clients try another node.
      for stream in streams.keys.sorted() { end(stream, with: error) }
    }
  }

  /// The feed cannot have its next events. Each watcher finds out whether it can have its own.
  private mutating func skipFeed(to next: Int64) {
    guard let old = feed else { return }
    feed = next
    for (number, watcher) in watchers.sorted(by: { $0.key < $1.key }) {
      if next < old {
        cancel(number, revision: next - 1, compacted: next - 1)
      } else if watcher.state == .current, watcher.next < next {
        watchers[number]?.next = max(watcher.next, old)
        watchers[number]?.state = .behind
        waitingReaders.append(number)
      }
    }
  }

  private mutating func takeHistory(_ result: NamespaceResult, for number: UInt64) {
    guard let watcher = watchers[number], let feed else { return }
    if case .compacted(let oldest) = result.outcome {
      return cancel(number, revision: result.revision, compacted: oldest)
    }
    do {
      let (events, next): ([EncodedEvent], Int64) = try Self.events(result)
      if let response = watcher.response(headerField(revision: next - 1), events) {
        outbox.append(.output(.message(watcher.stream, response)))
      }
      watchers[number]?.next = next
      watchers[number]?.state = next < feed ? .behind : .current
      if next < feed { waitingReaders.append(number) }
    } catch {
      end(watcher.stream, with: error)
    }
  }
}
