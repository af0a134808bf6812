import KVPorts
import KVRaftMessages
import KVServices

/// A client that waits for a read.
struct Reader: Sendable {
  var requester: Requester
  /// `nil`: a client of the service, which keeps its own request.
  var request: ServiceRequest?
  /// Whether the leader is asked instead if this follower cannot answer at once.
  var mayDecline = false
  /// The group's clock when the leader confirmed a follower's read, in milliseconds since 1970; 0:
  /// unknown.
  var leaderTime: UInt64 = 0
}

/// Clients that wait for linearizable reads. All reads of one turn share one index, from a round of
/// messages or from the leader, and are answered once that is applied.
///
/// An index belongs only to the reads that waited when it was requested. Each context is used once,
/// and a confirmation that arrives in one turn was requested in an earlier one. So after a change
/// of leaders, or a pause of the process, a waiting confirmation never applies to reads that arrive
/// together with it.
struct ReadQueue: Sendable {
  private struct Round: Sendable {
    var context: UInt64
    var readers: [Reader]
    /// When the round began, in monotonic nanoseconds.
    var since: UInt64
    /// The index at which the reads are linearizable, once it is known: everything up to it must be
    /// applied first.
    var index: LogIndex?

    func isServable(at applied: LogIndex) -> Bool { index.map { $0 <= applied } ?? false }
  }

  /// Reads since the last round began.
  private var new: [Reader] = []
  private var rounds: [Round] = []
  /// Empty, with the memory of served rounds.
  private var spares: [[Reader]] = []
  private var nextContext: UInt64 = 1
  /// The latest index that a follower could not apply at once. It lags until it has.
  private(set) var missedIndex = LogIndex.zero

  /// The number of all waiting reads.
  @inline(__always)
  var count: Int { rounds.isEmpty ? new.count : new.count + askedCount }
  private var askedCount: Int { rounds.reduce(0) { $0 + $1.readers.count } }
  var hasNew: Bool { !new.isEmpty }
  var hasRounds: Bool { !rounds.isEmpty }

  mutating func add(_ reader: Reader) { new.append(reader) }

  /// Begins one round for all new reads; `nil` if there are none.
  mutating func beginRound(now: UInt64) -> (context: UInt64, readers: Int)? {
    guard hasNew else { return nil }
    defer { nextContext += 1 }
    rounds.append(Round(context: nextContext, readers: new, since: now, index: nil))
    let count = new.count
    new = spares.popLast() ?? []
    return (nextContext, count)
  }

  /// - Returns: the number of reads that this concerns; `nil` if none waits for it any more.
  mutating func confirm(_ context: UInt64, at index: LogIndex, leaderTime: UInt64) -> (
    readers: Int, since: UInt64
  )? {
    guard let place = rounds.firstIndex(where: { $0.context == context }) else { return nil }
    rounds[place].index = index
    if leaderTime > 0 {
      for reader in rounds[place].readers.indices {
        rounds[place].readers[reader].leaderTime = leaderTime
      }
    }
    return (rounds[place].readers.count, rounds[place].since)
  }

  /// Returns the reads of a round that gets no index.
  mutating func drop(_ context: UInt64) -> [Reader]? {
    rounds.firstIndex { $0.context == context }.map { rounds.remove(at: $0).readers }
  }

  /// Removes and returns the readers of the first round whose index is applied; `nil`: there is
  /// none.
  mutating func takeServable(at applied: LogIndex) -> [Reader]? {
    for place in rounds.indices where rounds[place].isServable(at: applied) {
      return rounds.remove(at: place).readers
    }
    return nil
  }

  /// Removes and returns the confirmed readers that would rather ask the leader than wait until
  /// their index is applied.
  mutating func takeImpatient() -> [Reader] {
    var taken: [Reader] = []
    for place in rounds.indices {
      guard let index = rounds[place].index else { continue }
      missedIndex = max(missedIndex, index)
      taken += rounds[place].readers.filter(\.mayDecline)
      rounds[place].readers.removeAll(where: \.mayDecline)
    }
    if !taken.isEmpty { rounds.removeAll { $0.readers.isEmpty } }
    return taken
  }

  /// Keeps the memory of served readers for the next ones.
  mutating func reuse(_ served: consuming [Reader]) {
    guard spares.count < Self.sparesMax, served.count <= Self.keptMax else { return }
    served.removeEach()
    spares.append(served)
  }

  private static let sparesMax = 16
  private static let keptMax = 256

  /// Removes and returns the reads without an index, first those for which one was requested.
  /// Confirmed reads stay valid, whichever replica leads.
  mutating func takeUnconfirmed() -> (asked: [Reader], new: [Reader]) {
    let asked = rounds.filter { $0.index == nil }.flatMap(\.readers)
    rounds.removeAll { $0.index == nil }
    defer { new = [] }
    return (asked, new)
  }
}
