import KVBasics
import KVEtcdMessages
import KVNamespaces
import KVPorts

/// The reads that a leader holds until their range of a namespace has an event. Changes of other
/// keys do not end them: each handover of a lock would wake all clients that wait for it. Times are
/// monotonic nanoseconds.
package struct HeldReads: Sendable {
  package struct Read: Sendable {
    package let requester: Requester
    fileprivate let name: NamespaceName
    /// Its start moves past the revisions without an event in its range.
    fileprivate var history: HistoryRequest
    /// `nil`: it has all keys.
    fileprivate let span: KeySpan?

    package var request: NamespaceRequest { NamespaceRequest(name, [.changes(history)]) }

    /// Skips the revisions up to the present one, unless one of their `keys` is in its range.
    fileprivate mutating func skip(_ keys: [[UInt8]], of namespace: Namespace) {
      guard let span, name == namespace.name, !keys.contains(where: { span.contains($0) }) else {
        return
      }
      history.start = max(history.start, namespace.revision &+ 1)
    }
  }

  /// After more changes at once, reads are answered without comparing each with each.
  private static let changesMax: Int = 256

  private var reads = HeldRequests<Read>()

  var count: Int { reads.count }
  var deadline: UInt64 { reads.deadline }

  /// - Returns: `false` if the request must be answered now.
  mutating func hold(
    _ request: NamespaceRequest, of requester: Requester, _ namespace: Namespace, now: UInt64
  ) -> Bool {
    guard request.operations.count == 1, case .changes(let history) = request.operations[0],
      history.waits
    else { return false }
    var requester: Requester = requester
    // Its time says nothing about the speed of the node, so it has no place in the metrics.
    requester.operation = -1
    let hasAll: Bool = history.key == [0] && history.rangeEnd == [0]
    var read: Read = Read(
      requester: requester, name: request.name, history: history,
      span: hasAll ? nil : KeySpan(history.key, history.rangeEnd))
    if !hasAll, let keys = namespace.changedKeys(from: history.start, max: Self.changesMax) {
      read.skip(keys, of: namespace)
    }
    guard read.history.start == namespace.revision &+ 1 else { return false }
    reads.add(read, now: now)
    return true
  }

  /// The reads that may have events, after an entry for this namespace.
  mutating func takeChanged(in namespace: Namespace) -> [Read] {
    func isBehind(_ read: Read) -> Bool {
      read.history.start <= namespace.revision && read.name == namespace.name
    }
    let oldest: Int64? = reads.lazy.filter { $0.span != nil && isBehind($0) }.map(\.history.start)
      .min()
    if let oldest, let keys = namespace.changedKeys(from: oldest, max: Self.changesMax) {
      for place in reads.indices { reads[place].skip(keys, of: namespace) }
    }
    return reads.take(orReady: isBehind)
  }

  /// The reads whose time is over by then.
  mutating func takeDue(at time: UInt64) -> [Read] { reads.take(dueAt: time) }
}
