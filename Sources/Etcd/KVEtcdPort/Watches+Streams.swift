import KVBasics
import KVEtcdMessages

/// The streams of clients, and their requests.
extension Watches {
  mutating func open(_ id: CallID) { streams[id] = Stream() }

  /// - Parameters:
  ///   - size: that of the request, in bytes.
  ///   - isDenied: whether it would create a watcher that its user may not have.
  mutating func take(_ request: WatchRequest, bytes size: Int, isDenied: Bool, of id: CallID)
    throws(EtcdError)
  {
    guard bytes + size < Self.bytesMax else { throw .tooManyRequests }
    requests.append((id, request, size + 128, isDenied))
    (bytes, hasNews) = (bytes + size + 128, true)
    streams[id]?.unanswered += 1
  }

  /// What the watchers of a stream follow, including those that are not created yet.
  func ranges(of id: CallID) -> [HistoryRequest] {
    var creations = streams[id]?.watchers.values.sorted().compactMap { watchers[$0]?.request } ?? []
    var rest = streams[id]?.unanswered == 0 ? Queue() : requests
    while let next = rest.popFirst() {
      if next.stream == id, !next.isDenied, let new = next.request.create { creations.append(new) }
    }
    return creations.map { HistoryRequest($0) }
  }

  /// Cancels or refuses the watchers of a stream that have these ``ranges(of:)``.
  mutating func deny(_ ranges: Set<HistoryRequest>, on id: CallID) {
    guard !ranges.isEmpty, let stream = streams[id] else { return }
    for var next in stream.unanswered == 0 ? [] : requests.removeAll() {
      if next.stream == id, let new = next.request.create, ranges.contains(HistoryRequest(new)) {
        next.isDenied = true
      }
      requests.append(next)
    }
    for number in stream.watchers.values.sorted() {
      guard let watcher = watchers[number], ranges.contains(HistoryRequest(watcher.request)) else {
        continue
      }
      cancel(number, revision: (feed ?? 1) - 1, because: Self.denial)
    }
  }

  /// The reason that etcd gives for a forbidden watcher.
  private static var denial: String {
    "rpc error: code = PermissionDenied desc = \(EtcdError.permissionDenied.message)"
  }

  mutating func endRequests(of id: CallID) {
    streams[id]?.hasAllRequests = true
    endIfDone(id)
  }

  mutating func setCongested(_ id: CallID, _ isCongested: Bool) {
    streams[id]?.isCongested = isCongested
    if !isCongested { wakeReaders(of: id) }
  }

  /// Lets the other responses of a stream go on after the last fragment of one.
  mutating func endFragments(on id: CallID) {
    guard streams[id]?.divided.take() != nil else { return }
    for response in streams[id]?.held ?? [] {
      urgent.append(.message(id, response))
      bytes -= response.count
    }
    streams[id]?.held = []
    wakeReaders(of: id)
  }

  private mutating func wakeReaders(of id: CallID) {
    guard let stream = streams[id] else { return }
    waitingReaders.append(
      contentsOf: stream.watchers.values.filter { watchers[$0]?.state == .behind }.sorted())
    hasNews = true
  }

  mutating func close(_ id: CallID) {
    for response in streams[id]?.held ?? [] { bytes -= response.count }
    for number in streams.removeValue(forKey: id)?.watchers.values.sorted() ?? [] { remove(number) }
    progressRequests[id] = nil
  }

  mutating func end(_ id: CallID, with error: EtcdError?) {
    guard streams[id] != nil else { return }
    close(id)
    outbox.append(.output(.end(id, error)))
  }

  private mutating func endIfDone(_ id: CallID) {
    guard let stream = streams[id], stream.hasAllRequests, stream.unanswered == 0,
      stream.watchers.isEmpty
    else { return }
    end(id, with: nil)
  }

  /// Carries out the oldest requests, which arrived before the revision of this result was read.
  mutating func answerRequests(_ count: Int, _ result: NamespaceResult) {
    for _ in 0..<count {
      guard let (id, request, size, isDenied) = requests.popFirst() else { return }
      bytes -= size
      if case .failure(let error) = result.outcome { end(id, with: error) }
      guard streams[id] != nil else { continue }
      if isDenied {
        refuseWatcher(in: id, revision: result.revision, because: Self.denial)
      } else if let creation = request.create {
        create(creation, in: id, revision: result.revision)
      } else if let number = request.cancel.flatMap({ streams[id]?.watchers[$0.id] }) {
        cancel(number, revision: result.revision)
      } else if request.progress != nil, streams[id]?.watchers.isEmpty == false {
        progressRequests[id] = result.revision
      }
      streams[id]?.unanswered -= 1
      endIfDone(id)
    }
  }

  private mutating func create(_ request: WatchCreateRequest, in id: CallID, revision: Int64) {
    var request: WatchCreateRequest = request
    if request.key.isEmpty { request.key = [0] }
    request.filters = [.noPut, .noDelete].filter(request.filters.contains)
    let span: KeySpan = KeySpan(request.key, request.rangeEnd)
    let refusal: String? =
      span.isEmpty
      ? "mvcc: watcher range is empty"
      : request.id != 0 && streams[id]?.watchers[request.id] != nil
        ? "mvcc: duplicate watch ID provided on the WatchStream"
        : bytes >= Self.bytesMax ? EtcdError.tooManyRequests.message : nil
    if let refusal { return refuseWatcher(in: id, revision: revision, because: refusal) }
    var watcher: Watcher = Watcher(
      stream: id, id: request.id != 0 ? request.id : takeFreeID(of: id), request: request,
      span: span, next: request.start != 0 ? request.start : revision &+ 1)
    lastNumber += 1
    let position: Int64 = feed ?? revision &+ 1
    if watcher.next < position {
      watcher.state = .behind
      waitingReaders.append(lastNumber)
    }
    (feed, watchers[lastNumber], bytes) = (position, watcher, bytes + watcher.bytes)
    streams[id]?.watchers[watcher.id] = lastNumber
    index.insert(lastNumber, span)
    outbox.append(
      .output(output(to: id, id: watcher.id, revision: revision) { $0.isCreated = true }))
  }

  private mutating func refuseWatcher(in id: CallID, revision: Int64, because reason: String) {
    let response: EtcdFront.Output = output(to: id, id: -1, revision: revision) {
      ($0.isCreated, $0.isCanceled, $0.reason) = (true, true, Array(reason.utf8))
    }
    outbox.append(.output(response))
  }

  private mutating func takeFreeID(of id: CallID) -> Int64 {
    var free: Int64 = streams[id]?.nextID ?? 0
    while streams[id]?.watchers[free] != nil { free += 1 }
    streams[id]?.nextID = free + 1
    return free
  }

  /// - Parameter compacted: the oldest revision that can be watched, if that is the reason.
  mutating func cancel(
    _ number: UInt64, revision: Int64, compacted: Int64 = 0, because reason: String = ""
  ) {
    guard let watcher = remove(number) else { return }
    let response: EtcdFront.Output = output(to: watcher.stream, id: watcher.id, revision: revision)
    {
      ($0.isCanceled, $0.compacted, $0.reason) = (true, compacted, Array(reason.utf8))
    }
    if streams[watcher.stream]?.divided == number {
      urgent.append(response)
      endFragments(on: watcher.stream)
    } else {
      outbox.append(.output(response))
    }
    endIfDone(watcher.stream)
  }

  @discardableResult
  private mutating func remove(_ number: UInt64) -> Watcher? {
    guard let watcher = watchers.removeValue(forKey: number) else { return nil }
    index.remove(number, watcher.span)
    streams[watcher.stream]?.watchers[watcher.id] = nil
    bytes -= watcher.bytes
    return watcher
  }
}
