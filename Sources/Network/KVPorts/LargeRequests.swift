import KVBasics
import KVLinks

/// The memory that the large requests at one port take, from their first bytes until they are
/// answered. Clients that would use too much are not read until others are done.
///
/// The client that began first is read as long as there is memory, so some request always ends.
/// Times are monotonic nanoseconds.
package struct LargeRequests: Sendable {
  /// A request with more bytes is large.
  package static let bytesMin = (1 << 20) + (128 << 10)
  /// After this time the others no longer wait for the client of the oldest request.
  private static let slowClientTime = 1_000 * nanosecondsPerMillisecond
  /// The most bytes of all but the oldest.
  private static let sharedBytesMax = 64 << 20
  /// The oldest is always read up to this size, so that a full node can still delete many keys.
  package static let certainBytes = 4 << 20
  /// The others keep waiting as long as the oldest gains so many bytes within their timeout.
  private static let progressBytes = 256 << 10
  /// Further clients do not wait, since each has its first bytes in memory.
  private static let countMax = 256

  private struct Request: Sendable {
    let connection: ConnectionID
    var bytes: Int
    /// Whether the client is not read, and whether that has lasted too long.
    var isHeld = false
    var isRefused = false
    /// Whether it is being carried out, so that it does not need to be read any more.
    var isComplete = false

    var isWaiting: Bool { isHeld && !isComplete }
    var key: Reservation.Key {
      Reservation.Key(.largeRequest, connection.number << 8 | UInt64(connection.portKind.rawValue))
    }
  }

  /// The oldest first.
  private var requests: [Request] = []
  /// The bytes of all large requests.
  package private(set) var total = 0
  /// The memory for all and their copies, by the last measurement.
  private var capacity = Int.max
  private var copies = 1
  private var readsOldest = false
  /// Grows when a request has been read to its end, and while the oldest one arrives.
  private var progress: UInt64 = 0
  /// Since when others have waited for the client of the oldest request, and whether that is so
  /// long that they need memory of their own.
  private var delay: (since: UInt64, isLong: Bool)?

  package init() {}

  package var isEmpty: Bool { requests.isEmpty }

  /// The requests that are not read for lack of memory.
  package var reservations: [Reservation] {
    let lacking = lackingBytes
    return requests.filter(\.isWaiting).map {
      Reservation($0.key, .more(lacking), progress: progress)
    }
  }

  /// Notes which requests have waited for too long.
  package mutating func take(_ verdicts: MemoryVerdicts) {
    for place in requests.indices {
      requests[place].isRefused = verdicts[requests[place].key] == .refused
    }
  }

  /// How many more bytes of memory would let the oldest request continue for a while, or the others
  /// if its client is slow.
  var lackingBytes: Int {
    guard let oldest = requests.first else { return 0 }
    if oldest.isWaiting { return oldest.bytes }
    guard delay?.isLong == true, areOthersWaiting, total - oldest.bytes < Self.sharedBytesMax
    else { return 0 }
    return max(0, (copies + 1) * (total + 1) - capacity)
  }

  private var areOthersWaiting: Bool { requests.dropFirst().contains(where: \.isWaiting) }

  /// Takes the memory that the process can still use, in bytes.
  /// - Parameters:
  ///   - copies: how often a complete request is copied.
  ///   - readsOldest: whether the oldest request is read even without memory for it.
  package mutating func measured(spare: Int, copies: Int = 1, readsOldest: Bool = false) {
    (capacity, self.copies, self.readsOldest) = (max(0, spare + total), copies, readsOldest)
  }

  /// Whether the rest of this client's request is not read for lack of memory.
  func awaitsMemory(_ connection: ConnectionID) -> Bool {
    requests.contains { $0.connection == connection && $0.isWaiting }
  }

  /// Notes the present size of a client's request; 0 if it has none.
  /// - Parameter isComplete: whether the client waits for its answer.
  /// - Returns: whether it is large.
  @discardableResult
  package mutating func note(_ bytes: Int, of connection: ConnectionID, isComplete: Bool = false)
    -> Bool
  {
    let isLarge = bytes > Self.bytesMin
    guard let place = requests.firstIndex(where: { $0.connection == connection }) else {
      if isLarge {
        requests.append(Request(connection: connection, bytes: bytes, isComplete: isComplete))
        total += bytes
      }
      return isLarge
    }
    total += (isLarge ? bytes : 0) - requests[place].bytes
    if isLarge {
      if place == 0, bytes / Self.progressBytes > requests[0].bytes / Self.progressBytes {
        progress += 1
      }
      (requests[place].bytes, requests[place].isComplete) = (bytes, isComplete)
    } else {
      if !requests.remove(at: place).isWaiting { progress += 1 }
      if place == 0 { delay = nil }
    }
    return isLarge
  }

  private func mayRead(_ place: Int) -> Bool {
    let oldest = requests[0].bytes
    // The others are not copied before it has ended.
    if place == 0 {
      return total + copies * oldest < capacity || readsOldest || oldest <= Self.certainBytes
    }
    return place < Self.countMax && total < capacity / (copies + 1)
      && total - oldest < Self.sharedBytesMax
  }

  /// The clients that must no longer be read, or be read again.
  package mutating func takeChanges(now: UInt64) -> [(connection: ConnectionID, isHeld: Bool)] {
    var changes: [(ConnectionID, Bool)] = []
    for place in requests.indices where mayRead(place) == requests[place].isHeld {
      requests[place].isHeld.toggle()
      changes.append((requests[place].connection, requests[place].isHeld))
    }
    if requests.first?.isComplete == false, delay != nil || areOthersWaiting {
      let since: UInt64 = delay?.since ?? now
      delay = (since, now >= since + Self.slowClientTime)
    } else {
      delay = nil
    }
    return changes
  }

  /// The clients whose requests must be refused, because they cannot wait any longer.
  package var starved: [ConnectionID] {
    requests.indices.filter {
      requests[$0].isWaiting && (requests[$0].isRefused || $0 >= Self.countMax)
    }.map { requests[$0].connection }
  }
}
