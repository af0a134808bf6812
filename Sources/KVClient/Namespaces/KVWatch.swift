import KVEtcdMessages

extension KVNamespace {
  /// The keys that begin with `prefix`, and then each of their changes.
  ///
  /// - Parameter position: that of an earlier ``KVEvent/current(_:)``; then only the changes after
  ///   it follow.
  public func watch(prefix: some KVBytes, after position: KVPosition? = nil) -> KVWatch {
    KVWatch(keys: scan(prefix: prefix), position: position)
  }

  /// The same for one key.
  public func watch(_ key: some KVBytes, after position: KVPosition? = nil) -> KVWatch {
    KVWatch(keys: KVScan(namespace: self, range: (key.storedBytes, [])), position: position)
  }

  /// The events of a range after a revision, as far as one answer has them. It waits up to half a
  /// second for an event.
  /// - Returns: also the revision up to which they are complete.
  func events(of range: (key: [UInt8], rangeEnd: [UInt8]), after revision: Int64)
    async throws(KVClientError) -> (events: [WatchEvent], revision: Int64)
  {
    var request: HistoryRequest = HistoryRequest()
    (request.key, request.rangeEnd) = range
    (request.start, request.waits) = (revision &+ 1, true)
    let result: NamespaceResult = try await perform(.changes(request))
    let response: WatchResponse = try result.response()
    guard case .events(_, let next) = result.outcome else { return ([], revision) }
    // A leader that is busy answers without waiting. A cancelled task fails in its next request.
    if response.events.isEmpty, next > result.revision {
      try? await Task.sleep(for: .milliseconds(5))
    }
    return (response.events, next - 1)
  }
}

/// A moment in the history of a namespace.
public struct KVPosition: Hashable, Sendable, Codable, LosslessStringConvertible {
  /// The revision of the namespace.
  public let revision: UInt64

  public init(revision: UInt64) { self.revision = revision }

  /// Reads a ``description``.
  public init?(_ text: String) {
    guard let revision = UInt64(text) else { return nil }
    self.revision = revision
  }

  public var description: String { "\(revision)" }
}

/// What a ``KVWatch`` reports.
public enum KVEvent: Hashable, Sendable {
  /// A key exists with this value, or has got it.
  case value(KVEntry)
  case removed([UInt8])
  /// The events so far add up to the keys at this moment. It follows the first listing, and each
  /// batch of changes; the changes of a transaction are in one batch.
  case current(KVPosition)
  /// The next changes were compacted. Forget all keys: those that exist are listed again.
  case reset
}

/// Keys of a namespace and their changes: each once, in the order in which they were made. It has
/// no end.
///
/// If its first request fails, iterating throws. After that it waits for as long as the cluster is
/// unavailable, and throws only if its task is cancelled, its client is closed, or it is refused.
public struct KVWatch: AsyncSequence, Sendable {
  fileprivate let keys: KVScan
  fileprivate let position: KVPosition?

  public struct AsyncIterator: AsyncIteratorProtocol {
    fileprivate let keys: KVScan
    /// `nil`: the keys are listed, up to ``revision``.
    fileprivate var listing: KVScan.AsyncIterator?
    fileprivate var revision: Int64
    fileprivate var waiting: ArraySlice<KVEvent> = []
    fileprivate var hasContact: Bool = false

    public mutating func next() async throws(KVClientError) -> KVEvent? {
      while waiting.isEmpty {
        do {
          waiting = try await fetch()[...]
          hasContact = true
        } catch {
          if error.code == .compacted {
            (listing, waiting) = (keys.makeAsyncIterator(), [.reset])
          } else if error.code == .unavailable, hasContact {
            try? await Task.sleep(for: .milliseconds(100))
          } else {
            throw error
          }
        }
      }
      return waiting.popFirst()
    }

    private mutating func fetch() async throws(KVClientError) -> [KVEvent] {
      var found: [KVEvent] = []
      if listing != nil {
        if let entry = try await listing?.next() { return [.value(entry)] }
        revision = listing.take()?.revision ?? revision
      } else {
        let events: [WatchEvent]
        (events, revision) = try await keys.namespace.events(of: keys.range, after: revision)
        if events.isEmpty { return [] }
        found = events.compactMap { event in
          event.current.map { event.kind == .put ? .value(KVEntry($0)) : .removed($0.key) }
        }
      }
      return found + [.current(KVPosition(revision: UInt64(clamping: revision)))]
    }
  }

  public func makeAsyncIterator() -> AsyncIterator {
    AsyncIterator(
      keys: keys, listing: position == nil ? keys.makeAsyncIterator() : nil,
      revision: Swift.min(Int64(clamping: position?.revision ?? 0), .max - 1))
  }
}
