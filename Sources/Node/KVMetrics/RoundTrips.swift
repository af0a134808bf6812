import KVAdmin
import KVBasics
import KVRaftMessages

/// How long each follower takes to receive and sync what a leader sends. Followers are found by a
/// linear search, because groups are small.
package struct RoundTrips: Sendable {
  /// A message without an answer for so many nanoseconds counts as lost.
  private static let timeout = LatencyHistogram.bound(LatencyHistogram.boundCount - 1)

  private struct Follower: Sendable {
    let replica: ReplicaID
    /// The message that is being measured: its last entry, and when it was sent, in monotonic
    /// nanoseconds. Messages that are sent in the meantime are not measured.
    var message: (last: LogIndex, sentAt: UInt64)?
    var latencies = LatencyHistogram()
  }

  private var followers: [Follower] = []

  package init() {}

  /// AppendEntries is sent, with or without entries.
  /// - Parameters:
  ///   - last: the last entry that the follower will have after the message.
  ///   - now: monotonic nanoseconds.
  package mutating func sent(upTo last: LogIndex, to replica: ReplicaID, now: UInt64) {
    let place = place(of: replica)
    if let message = followers[place].message, now < message.sentAt + Self.timeout { return }
    followers[place].message = (last, now)
  }

  /// A follower has confirmed everything up to `index`.
  package mutating func matched(_ index: LogIndex, by replica: ReplicaID, now: UInt64) {
    let place = place(of: replica)
    guard let message = followers[place].message, message.last <= index else { return }
    followers[place].latencies.record(nanoseconds: now - min(now, message.sentAt))
    followers[place].message = nil
  }

  package func latencies(of replica: ReplicaID) -> LatencyHistogram? {
    followers.first { $0.replica == replica }?.latencies
  }

  private mutating func place(of replica: ReplicaID) -> Int {
    if let place = followers.firstIndex(where: { $0.replica == replica }) { return place }
    followers.append(Follower(replica: replica))
    return followers.count - 1
  }
}
