import KVEtcdMessages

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
  /// How many changes of that revision it has passed, if that comes in fragments.
  var skipped: Int64 = 0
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

  /// A longer response is divided for a watcher that takes fragments, like one of etcd.
  static let fragmentBytes: Int = EtcdRequestLimits.standard.bytesMax

  /// The same as fragments. There is at least one, even without events.
  /// - Parameter isContinued: whether more follow the last one.
  func fragments(_ header: [UInt8], _ events: [EncodedEvent], isContinued: Bool) -> [[UInt8]] {
    var (groups, size): ([[EncodedEvent]], Int) = ([], Self.fragmentBytes)
    for event in events {
      let bytes: Int = (request.wantsPrevious ? event.withPrevious : event.alone).count
      if size + bytes > Self.fragmentBytes {
        groups.append([])
        size = 0
      }
      groups[groups.count - 1].append(event)
      size += bytes
    }
    var all: [[UInt8]] = groups.compactMap { response(header, $0) }
    if all.isEmpty { all = [header + idField] }
    var flag = WatchResponse()
    flag.isFragment = true
    for place in all.indices.dropLast(isContinued ? 0 : 1) { all[place] += flag.protobuf }
    return all
  }

  /// What it must read next while it is behind.
  var history: HistoryRequest {
    var history = HistoryRequest(request)
    (history.start, history.skipped) = (next, skipped)
    return history
  }
}

extension HistoryRequest {
  init(_ creation: WatchCreateRequest) {
    self.init()
    (key, rangeEnd, start) = (creation.key, creation.rangeEnd, creation.start)
    (wantsPrevious, mayDivide) = (creation.wantsPrevious, creation.takesFragments)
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
