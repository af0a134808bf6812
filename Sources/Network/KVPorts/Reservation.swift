/// Work that waits for memory. Its owner names it in each turn, until the node's queue has given a
/// ``MemoryVerdict``. Sizes are bytes.
package struct Reservation: Hashable, Sendable {
  /// The kinds of work, with the highest priority first.
  package enum Owner: Comparable, CaseIterable, Sendable {
    case logReads, transaction, scriptBatch, longCommand, largeScript, largeRequest
    /// A follower of this leader.
    case follower
    /// All writes that may add data.
    case writes
  }

  package enum Need: Hashable, Sendable {
    /// The work takes `peak` bytes for a moment, and keeps `lasting` bytes.
    case bytes(lasting: Int, peak: Int)
    /// The work takes memory by itself as that becomes free, and lacks so much at present.
    case more(Int)
  }

  /// Identifies a reservation for as long as it waits.
  package struct Key: Hashable, Sendable {
    package let owner: Owner
    package let number: UInt64

    package init(_ owner: Owner, _ number: UInt64 = 0) {
      (self.owner, self.number) = (owner, number)
    }
  }

  package let key: Key
  package let need: Need
  /// The timeout begins again whenever this number changes.
  package let progress: UInt64

  package init(_ key: Key, _ need: Need, progress: UInt64 = 0) {
    (self.key, self.need, self.progress) = (key, need, progress)
  }
}

/// How the wait of a ``Reservation`` ends.
package enum MemoryVerdict: Hashable, Sendable {
  case granted
  /// Its time is over, and it must begin without the memory.
  case forced
  /// Its time is over, and it must not begin.
  case refused
}

/// The reservations that wait no longer. Each call of the queue replaces them.
package typealias MemoryVerdicts = [Reservation.Key: MemoryVerdict]
