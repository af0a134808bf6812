import EtcdMessages

/// A range and a revision. It has no queue: what it cannot take now, it reads from the history
/// later.
struct Watcher: Sendable {
  enum State: Sendable {
    /// It gets the events that the node follows.
    case current
    /// It must read the history from ``Watcher/next`` on, or is doing so.
    case behind, reading
  }

  let stream: CallID
  let id: Int64
  let request: WatchCreateRequest
  let span: KeySpan
  /// It has all events before this revision. While it is current, it may have more.
  var next: Int64
  var state: State = .current
  /// Whether it was created, or has had events, since progress was last due.
  var hadEvents: Bool = true
  private let idField: [UInt8]

  init(stream: CallID, id: Int64, request: WatchCreateRequest, span: KeySpan, next: Int64) {
    (self.stream, self.id, self.request, self.span, self.next) = (stream, id, request, span, next)
    var response: WatchResponse = WatchResponse()
    response.id = id
    idField = response.protobuf
  }

  /// About the memory that it takes.
  var bytes: Int { 384 + 2 * (request.key.count + request.rangeEnd.count) }

  /// A ``WatchResponse`` with those of the events that it wants; `nil`: there are none.
  /// - Parameter header: the first field, which many watchers share.
  func response(_ header: [UInt8], _ events: [EncodedEvent]) -> [UInt8]? {
    var bytes: [UInt8] = []
    for event in events where event.revision >= next {
      if request.filters.contains(event.isDeletion ? .noDelete : .noPut) { continue }
      let field: [UInt8] = request.wantsPrevious ? event.withPrevious : event.alone
      if bytes.isEmpty {
        bytes.reserveCapacity(header.count + idField.count + field.count)
        bytes += header
        bytes += idField
      }
      bytes += field
    }
    return bytes.isEmpty ? nil : bytes
  }
}

/// An event as a field of a ``WatchResponse``, which all its watchers share.
struct EncodedEvent: Sendable {
  let key: [UInt8]
  let revision: Int64
  let isDeletion: Bool
  let withPrevious: [UInt8]
  let alone: [UInt8]

  init(_ event: WatchEvent) {
    (key, revision) = (event.current?.key ?? [], event.current?.modified ?? 0)
    isDeletion = event.kind == .delete
    var response: WatchResponse = WatchResponse()
    response.events = [event]
    withPrevious = response.protobuf
    response.events[0].previous = nil
    alone = event.previous == nil ? withPrevious : response.protobuf
  }
}

/// Finds the watchers of events by their numbers. Those of single keys cost other keys nothing.
struct WatcherIndex: Sendable {
  private var byKey: [[UInt8]: Set<UInt64>] = [:]
  private var byRange: [KeySpan: Set<UInt64>] = [:]

  mutating func insert(_ number: UInt64, _ span: KeySpan) {
    if span.isSingle {
      byKey[span.start, default: []].insert(number)
    } else {
      byRange[span, default: []].insert(number)
    }
  }

  mutating func remove(_ number: UInt64, _ span: KeySpan) {
    if span.isSingle {
      byKey[span.start]?.remove(number)
      if byKey[span.start]?.isEmpty == true { byKey[span.start] = nil }
    } else {
      byRange[span]?.remove(number)
      if byRange[span]?.isEmpty == true { byRange[span] = nil }
    }
  }

  /// Each watcher with some of the events in its range, and those events; the oldest watcher first.
  func watchers(of events: [EncodedEvent]) -> [(number: UInt64, events: [EncodedEvent])] {
    func shares(_ numbers: Set<UInt64>?, _ events: [EncodedEvent]) -> [(UInt64, [EncodedEvent])] {
      events.isEmpty ? [] : (numbers ?? []).map { ($0, events) }
    }
    let ofKeys: [(UInt64, [EncodedEvent])] =
      byKey.isEmpty ? [] : Dictionary(grouping: events, by: \.key).flatMap { shares(byKey[$0], $1) }
    let ofRanges: [(UInt64, [EncodedEvent])] = byRange.flatMap { span, numbers in
      shares(numbers, events.filter { span.contains($0.key) })
    }
    return (ofKeys + ofRanges).sorted { $0.0 < $1.0 }
  }
}
