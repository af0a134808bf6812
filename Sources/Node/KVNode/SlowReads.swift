import KVBasics
import KVLinks
import KVPorts

/// Limits the reads of a turn while they are slow. In one long turn, a node would not notice that
/// their clients have given up. A node has no clock within a turn, so the limit follows from how
/// long earlier turns have taken, and from the size of the values that reads go through. Times are
/// monotonic nanoseconds.
struct SlowReads: Sendable {
  private struct Job: BacklogJob {
    let reader: Reader
    var arrivedAt: UInt64 { reader.requester.since }
  }

  private struct Key: Hashable, Sendable {
    let connection: ConnectionID
    let request: UInt64
  }

  /// How long the reads of a turn should take.
  private static let turnTime = 50 * nanosecondsPerMillisecond
  /// From this number on there is no limit.
  private static let limitMax = 4_096

  /// The bytes that the reads of a turn may go through, which takes some milliseconds.
  private static let scannedBytesMax = 256 << 10

  private var limit = Int.max
  private var scannedBytes = 0
  /// The reads of the present turn, and of the one before.
  private var served = (now: 0, before: 0)
  private var waiting = Backlog<Job>()
  /// Whether each waiting read of another node was withdrawn.
  private var withdrawn: [Key: Bool] = [:]

  @inline(__always)
  var count: Int { waiting.count }
  @inline(__always)
  var isEmpty: Bool { waiting.isEmpty }

  @inline(__always)
  mutating func beginTurn() {
    (served, scannedBytes) = ((0, served.now), 0)
    if limit < .max, served.before >= limit { limit = limit < Self.limitMax ? 2 * limit : .max }
  }

  /// The last turn has taken this long.
  mutating func wasBusy(for duration: UInt64) {
    if served.before > 0 {
      limit = max(1, Int(UInt64(served.before) * Self.turnTime / max(duration, 1)))
    }
  }

  /// Whether the reads of this turn have gone through all that they may.
  var isSpent: Bool { scannedBytes >= Self.scannedBytesMax }

  mutating func noteScan(bytes: Int) {
    scannedBytes += bytes
    if isSpent { limit = max(1, served.now) }
  }

  /// Takes back reads that ``take(now:hasLeft:)`` has returned, and that were not served.
  mutating func putBack(_ readers: ArraySlice<Reader>) {
    waiting.putBack(readers.map(Job.init))
    served.now -= readers.count
    limit = max(1, served.now)
    for reader in readers where reader.requester.origin == .native {
      withdrawn[Self.key(reader.requester)] = false
    }
  }

  /// Counts a read; `false`: it must wait.
  @inline(__always)
  mutating func admits() -> Bool {
    guard limit == .max || served.now < limit && waiting.isEmpty && !isSpent else { return false }
    served.now += 1
    return true
  }

  mutating func append(_ reader: Reader) {
    waiting.append(Job(reader: reader))
    if reader.requester.origin == .native { withdrawn[Self.key(reader.requester)] = false }
  }

  mutating func withdraw(_ request: UInt64, on connection: ConnectionID) {
    let key = Key(connection: connection, request: request)
    if withdrawn[key] != nil { withdrawn[key] = true }
  }

  /// Removes the reads for this turn, and those whose clients have left.
  mutating func take(now: UInt64, hasLeft: (Requester) -> Bool) -> (next: [Reader], left: [Reader])
  {
    var (next, left) = ([Reader](), [Reader]())
    waiting.visit(now: now) { [withdrawn, limit, served] job in
      if withdrawn[Self.key(job.reader.requester)] == true || hasLeft(job.reader.requester) {
        left.append(job.reader)
        return .abandoned
      }
      guard next.count < limit - served.now else { return .waits }
      next.append(job.reader)
      return .taken
    }
    served.now += next.count
    for reader in next + left { withdrawn[Self.key(reader.requester)] = nil }
    return (next, left)
  }

  private static func key(_ requester: Requester) -> Key {
    Key(connection: requester.connection, request: requester.request)
  }
}
