import KVEtcdMessages
import KVEtcdPort

/// A client with one watcher. It reads slowly at times, asks for progress, and begins again
/// elsewhere or earlier. Each response must have exactly the events up to its revision.
final class SwarmWatcher {
  private unowned let run: SwarmNamespace
  private let front: EtcdProcess
  private let range: (key: [UInt8], end: [UInt8])
  private let wantsPrevious: Bool
  private var call: CallID?
  private var isEnded: Bool = false
  /// It has all events before this revision; 0: it begins at the present.
  private(set) var position: Int64 = 0

  init(_ run: SwarmNamespace, at front: EtcdProcess) {
    (self.run, self.front, range) = (run, front, run.someRange())
    wantsPrevious = run.generator.chance(0.5)
    act()
  }

  func connect() {
    if isEnded { return }
    var creation: WatchCreateRequest = WatchCreateRequest()
    (creation.key, creation.rangeEnd) = range
    (creation.start, creation.wantsPrevious, creation.wantsProgress) = (
      position, wantsPrevious, true
    )
    creation.takesFragments = position % 2 == 1
    var request: WatchRequest = WatchRequest()
    request.create = creation
    let committed: Int64 = run.model.revision
    let id: CallID = front.begin(.watch, in: run.name) { [unowned self] output in
      switch output {
      case .message(let id, let bytes):
        if id == call, let response = try? WatchResponse(protobuf: bytes) {
          take(response, after: committed)
        }
      case .part: run.fail("a watcher got a part of a range")
      case .end(let id, _):
        guard id == call else { return }
        call = nil
        run.after(0...200) { [unowned self] in connect() }
      }
    }
    call = id
    front.use { $0.receive(request.protobuf, for: id) }
  }

  private func disconnect() {
    if let id = call.take() { front.use { $0.cancel(id) } }
  }

  func end() {
    isEnded = true
    disconnect()
  }

  /// - Parameter committed: the revision before the watcher was created.
  private func take(_ response: WatchResponse, after committed: Int64) {
    let revision: Int64 = response.header?.revision ?? 0
    if response.isCanceled {
      guard response.compacted > position else { return run.fail("at \(position): \(response)") }
      run.counters[.compactedWatchers] += 1
      disconnect()
      return listAgain()
    }
    if response.isCreated {
      if revision < committed { run.fail("a watcher began at \(revision), after \(committed)") }
      if position == 0 { position = revision + 1 }
      return
    }
    let span: KeySpan = KeySpan(range.key, range.end)
    var expected: WatchResponse = response
    expected.events = run.model.events.filter { event in
      event.current.map {
        position <= $0.modified && $0.modified <= revision && span.contains($0.key)
      } ?? false
    }
    for (place, event) in zip(expected.events.indices, response.events) {
      // The events of the oldest revision that is left have nothing before them.
      let mayBeOldest: Bool = event.current?.modified == response.events[0].current?.modified
      if !wantsPrevious || mayBeOldest && event.previous == nil {
        expected.events[place].previous = nil
      }
    }
    guard expected.protobuf == response.protobuf, revision >= position - 1,
      revision <= run.model.revision || run.model.isSkip(to: revision)
    else {
      return run.fail(
        "a watcher of \(range) at \(position) got \(response), not \(expected.events)")
    }
    run.counters[.watchedEvents] += response.events.count
    position = revision + 1
  }

  private func listAgain() {
    if isEnded { return }
    run.list(range) { [unowned self] revision in
      guard let revision else { return run.after(0...200) { [unowned self] in listAgain() } }
      position = revision + 1
      connect()
    }
  }

  private func act() {
    if isEnded { return }
    run.after(0...600) { [unowned self] in act() }
    guard let id = call else { return }
    let choice: Int = run.isStopping ? 0 : run.generator.next(in: 0..<10)
    if choice == 9 {
      disconnect()
      position = max(0, position - Int64(run.generator.next(in: 0...5)))
      return connect()
    }
    var request: WatchRequest = WatchRequest()
    request.progress = EmptyMessage()
    front.use { front in
      front.setCongested(id, choice >= 7)
      if choice < 4 { front.receive(request.protobuf, for: id) }
    }
  }
}
