import KVBasics

/// The calls whose request is larger than the first window of a stream. Each gets a larger window
/// when there is memory for all of it, in the order of their arrival. Times are monotonic
/// nanoseconds.
struct Uploads: Sendable {
  /// Shorter messages arrive without a renewal of their window.
  static let bytesMin = 128 << 10
  /// After this time an upload no longer counts here, so that a slow one stops no other.
  private static let patience = 2_000 * nanosecondsPerMillisecond

  private var waiting: [(id: GRPCCallID, bytes: Int)] = []
  private var admitted: [(id: GRPCCallID, bytes: Int, until: UInt64)] = []

  var hasWaiting: Bool { !waiting.isEmpty }
  /// When ``admit(room:now:)`` may admit more without more room.
  var deadline: UInt64 { hasWaiting ? admitted.first?.until ?? .max : .max }

  mutating func add(_ id: GRPCCallID, bytes: Int) { waiting.append((id, bytes)) }

  /// The request is complete, or its call has ended.
  mutating func remove(_ id: GRPCCallID) {
    waiting.removeAll { $0.id == id }
    admitted.removeAll { $0.id == id }
  }

  /// The calls that may go on. The last one may exceed the room, which is in bytes.
  mutating func admit(room: Int, now: UInt64) -> [GRPCCallID] {
    admitted.removeAll { $0.until <= now }
    var (room, calls) = (admitted.reduce(room) { $0 - $1.bytes }, [GRPCCallID]())
    while room > 0, hasWaiting {
      let (id, bytes) = waiting.removeFirst()
      admitted.append((id, bytes, now + Self.patience))
      calls.append(id)
      room -= bytes
    }
    return calls
  }
}
