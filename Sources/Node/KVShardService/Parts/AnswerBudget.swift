import KVBasics

/// How long the next answer to a Redis client may be, so that all answers that wait to be sent fit
/// into memory. Longer ones are written in parts, or wait until clients have read theirs.
struct AnswerBudget: Sendable {
  /// Such an answer never waits.
  private static let shortBytes = 64 << 10
  /// While less is waiting, any answer is made: waiting would free nothing.
  private static let littleBytes = 1 << 20
  /// An answer exists as a result and as bytes, each in an array that has grown, and in the queue
  /// of its connection.
  private static let copies = 5
  /// Clients that do not read must not keep others from their answers until they are disconnected.
  private static let timeout = 10_000 * nanosecondsPerMillisecond

  private var room = Int.max / 2
  private var waiting = 0
  /// Since when long answers have waited while none was made, in monotonic nanoseconds.
  private var starvedSince: UInt64?

  /// Takes the bytes that answers can still use, and those that wait to be sent.
  mutating func measured(room: Int, waiting: Int) { (self.room, self.waiting) = (room, waiting) }

  /// The size of the longest answer that can be made now, in bytes.
  var bytesMax: Int {
    waiting < Self.littleBytes ? .max : max(Self.shortBytes, room / Self.copies)
  }

  /// The size of a part of a long answer, of which there may be dozens at a time.
  var partBytesMax: Int { max(Self.shortBytes, room / 128) }

  /// An answer of this size was made.
  mutating func spend(_ bytes: Int) {
    room -= bytes
    waiting += bytes
    if bytes > Self.shortBytes { starvedSince = nil }
  }

  /// Whether an answer above ``bytesMax`` must still wait.
  mutating func delays(now: UInt64) -> Bool {
    let since = starvedSince ?? now
    starvedSince = now < since + Self.timeout ? since : nil
    return starvedSince != nil
  }
}
