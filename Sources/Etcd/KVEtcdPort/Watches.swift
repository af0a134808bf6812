import KVBasics
import KVEtcdMessages

/// The watch streams of one namespace at one node.
///
/// The node follows all events of the namespace with one request at a time, the *feed*, and passes
/// them to the watchers that are current. One that begins earlier, or whose client reads too
/// slowly, reads the history until it has caught up with the feed, together with those that need
/// the same.
struct Watches: Sendable {
  /// What an operation is for.
  enum Question: Sendable {
    case feed
    /// The present revision, for so many of the oldest requests.
    case revision(requests: Int)
    case history(watchers: [UInt64])
  }

  struct Stream: Sendable {
    /// The numbers of its watchers, by their IDs.
    var watchers: [Int64: UInt64] = [:]
    var nextID: Int64 = 0
    /// How many of its requests wait for the revision.
    var unanswered: Int = 0
    var hasAllRequests: Bool = false
    var isCongested: Bool = false
    /// The watcher whose last fragment is still to come. Clients take no other response before it.
    var divided: UInt64?
    /// The responses without events that wait for that.
    var held: [[UInt8]] = []

    func takesEvents(of watcher: UInt64) -> Bool { !isCongested && divided ?? watcher == watcher }
  }

  /// An answer from the history.
  struct Page: Sendable {
    let events: [EncodedEvent]
    /// See ``Watcher/next`` and ``Watcher/skipped``.
    let next: Int64
    var skipped: Int64 = 0
  }

  enum Item: Sendable {
    case output(EtcdFront.Output)
    /// Events of the feed, which are copied only when it is their turn.
    case delivery(watcher: UInt64, [EncodedEvent])
    /// The same from the history. Its first watcher gets it even if its stream has become
    /// congested, so that no page is read in vain.
    case page(watcher: UInt64, Page, isFirst: Bool)
  }

  /// The memory for watchers and waiting requests, which is enough for about 150,000 of them.
  static let bytesMax: Int = 64 << 20
  /// How many pages of the history are read at a time.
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
  var requests: Queue<(stream: CallID, request: WatchRequest, bytes: Int, isDenied: Bool)> = Queue()
  /// The streams that have asked for progress, and the revision at that time.
  var progressRequests: [CallID: Int64] = [:]

  /// The first revision that the feed has not brought; `nil`: there are no watchers.
  var feed: Int64?
  /// Watchers that are behind, and can take events.
  var waitingReaders: Queue<UInt64> = Queue()
  var outbox: Queue<Item> = Queue()
  /// Responses that go before the outbox: fragments, and what has waited for them.
  var urgent: Queue<EtcdFront.Output> = Queue()
  /// The deliveries and pages in the outbox. Reads and reports of progress wait until there are
  /// none.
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
  var hasWork: Bool { hasNews || !outbox.isEmpty || !urgent.isEmpty }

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
    while urgent.isEmpty, let item = outbox.popFirst() {
      hasNews = true
      switch item {
      case .output(.message(let id, let response)) where streams[id]?.divided != nil:
        streams[id]?.held.append(response)
        bytes += response.count
      case .output(let output): return output
      case .delivery(let number, let events):
        deliveries -= 1
        if let output = deliver(events, to: number) { return output }
      case .page(let number, let page, let isFirst):
        deliveries -= 1
        deliver(page, to: number, isFirst: isFirst)
      }
    }
    return urgent.popFirst()
  }

  private mutating func deliver(_ events: [EncodedEvent], to number: UInt64) -> EtcdFront.Output? {
    guard let place = watchers.index(forKey: number) else { return nil }
    let output: EtcdFront.Output? = Self.deliver(
      events, deliveryHeader, to: &watchers.values[place], number, streams, bugs)
    guard case .message(let id, let response)? = output, response.count > Watcher.fragmentBytes,
      watchers.values[place].request.takesFragments
    else { return output }
    let fragments: [[UInt8]] = watchers.values[place].fragments(
      deliveryHeader, events, isContinued: false)
    urgent.append(contentsOf: fragments.map { .message(id, $0) })
    return nil
  }

  /// It takes the watcher in place, because a copy costs more than the rest.
  private static func deliver(
    _ events: [EncodedEvent], _ header: [UInt8], to watcher: inout Watcher, _ number: UInt64,
    _ streams: [CallID: Stream], _ bugs: PlantedBugs
  ) -> EtcdFront.Output? {
    guard let response = watcher.response(header, events) else { return nil }
    guard streams[watcher.stream]?.takesEvents(of: number) == true else {
      if bugs.contains(.slowWatchersSkip) { return nil }
      (watcher.next, watcher.state) = (max(watcher.next, events[0].revision), .behind)
      return nil
    }
    watcher.hadEvents = true
    return .message(watcher.stream, response)
  }

  private mutating func deliver(_ page: Page, to number: UInt64, isFirst: Bool) {
    guard var watcher = watchers[number], let stream = streams[watcher.stream], let feed else {
      return
    }
    guard stream.divided ?? number == number, isFirst || !stream.isCongested else {
      watchers[number]?.state = .behind
      return
    }
    let isContinued: Bool = page.skipped > 0
    let header: [UInt8] = headerField(revision: isContinued ? page.next : page.next &- 1)
    let whole: [UInt8]? = watcher.response(header, page.events)
    if watcher.request.takesFragments, whole != nil || stream.divided != nil && !isContinued {
      let fragments: [[UInt8]] = watcher.fragments(header, page.events, isContinued: isContinued)
      urgent.append(contentsOf: fragments.map { .message(watcher.stream, $0) })
      if isContinued {
        streams[watcher.stream]?.divided = number
      } else {
        endFragments(on: watcher.stream)
      }
    } else if let whole {
      urgent.append(.message(watcher.stream, whole))
    }
    (watcher.next, watcher.skipped) = (page.next, page.skipped)
    watcher.state = isContinued || page.next < feed ? .behind : .current
    watchers[number] = watcher
    if watcher.state == .behind { waitingReaders.append(number) }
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
      guard !watcher.hadEvents, isAtFeed(number),
        streams[watcher.stream]?.takesEvents(of: number) == true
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
    return deliveries == 0 && !waitingReaders.isEmpty ? questions + takeReaders() : questions
  }

  private mutating func takeReaders() -> [(Question, NamespaceOperation)] {
    var (wanted, readers): ([HistoryRequest], [HistoryRequest: [UInt64]]) = ([], [:])
    while asked.readers + wanted.count < Self.readersMax, let number = waitingReaders.popFirst() {
      guard let watcher = watchers[number], watcher.state == .behind,
        streams[watcher.stream]?.takesEvents(of: number) == true
      else { continue }
      let request: HistoryRequest = watcher.history
      if readers[request] == nil { wanted.append(request) }
      readers[request, default: []].append(number)
      watchers[number]?.state = .reading
    }
    asked.readers += wanted.count
    return wanted.map { (.history(watchers: readers[$0] ?? []), .changes($0)) }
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
    case .history(let numbers):
      asked.readers -= 1
      takeHistory(result, for: numbers)
    }
  }

  private static func page(_ result: NamespaceResult) throws(EtcdError) -> Page {
    func events(_ bytes: [UInt8]) throws(EtcdError) -> [EncodedEvent] {
      try WatchResponse(protobuf: bytes).events.map(EncodedEvent.init)
    }
    switch result.outcome {
    case .events(let bytes, let next): return Page(events: try events(bytes), next: next)
    case .fragment(let bytes, let next, let skipped):
      return Page(events: try events(bytes), next: next, skipped: skipped)
    case .failure(let error): throw error
    default: throw EtcdError(.internal, "shardkv: the leader has sent no events")
    }
  }

  private mutating func takeFeed(_ result: NamespaceResult) {
    if case .compacted = result.outcome { return skipFeed(to: result.revision &+ 1) }
    do {
      let page: Page = try Self.page(result)
      (feed, deliveryHeader) = (page.next, headerField(revision: page.next - 1))
      for (number, events) in index.watchers(of: page.events)
      where watchers[number]?.state == .current {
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

  private mutating func takeHistory(_ result: NamespaceResult, for numbers: [UInt64]) {
    if case .compacted(let oldest) = result.outcome {
      for number in numbers { cancel(number, revision: result.revision, compacted: oldest) }
      return
    }
    do {
      let page: Page = try Self.page(result)
      outbox.append(contentsOf: numbers.map { .page(watcher: $0, page, isFirst: $0 == numbers[0]) })
      deliveries += numbers.count
    } catch {
      for stream in numbers.compactMap({ watchers[$0]?.stream }) { end(stream, with: error) }
    }
  }
}
