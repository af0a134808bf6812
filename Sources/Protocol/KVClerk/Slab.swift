import KVBasics
import KVSessions
import KVShardMap

/// An array whose places are reused and that generates its own keys. Elements are changed in place,
/// whereas a dictionary would move them out and in again.
struct Slab<Element> {
  private static var slotBits: UInt64 { 24 }

  private var slots: [Element?] = []
  /// The current or last key of each place: its index, and above that the number of uses.
  private var keys: [UInt64] = []
  private var free: [Int] = []

  var count: Int { slots.count - free.count }

  /// Returns a key that no element had before.
  mutating func insert(_ element: Element) -> UInt64 {
    if let slot = free.popLast() {
      keys[slot] += 1 << Self.slotBits
      slots[slot] = element
      return keys[slot]
    }
    let slot = UInt64(slots.count)
    invariant(slot < 1 << Self.slotBits, "more than \(slot) elements in a slab")
    slots.append(element)
    keys.append(1 << Self.slotBits | slot)
    return keys[keys.count - 1]
  }

  subscript(key: UInt64) -> Element? {
    _read {
      if let slot = slot(of: key) { yield slots[slot] } else { yield nil }
    }
    _modify {
      if let slot = slot(of: key) {
        yield &slots[slot]
        if case .none = slots[slot] { free.append(slot) }
      } else {
        var none: Element?
        yield &none
      }
    }
  }

  mutating func remove(_ key: UInt64) -> Element? {
    guard let slot = slot(of: key) else { return nil }
    free.append(slot)
    return slots[slot].take()
  }

  /// The matching keys in a fixed order. Checks all elements.
  func keys(where matches: (Element) -> Bool) -> [UInt64] {
    slots.indices.compactMap { slot in
      slots[slot].flatMap { matches($0) ? keys[slot] : nil }
    }
  }

  private func slot(of key: UInt64) -> Int? {
    let slot = Int(key & (1 << Self.slotBits - 1))
    guard slot < slots.count, keys[slot] == key, case .some = slots[slot] else { return nil }
    return slot
  }
}

extension Slab: Sendable where Element: Sendable {}

extension Slab where Element == Pending {
  subscript(id: OperationID) -> Pending? {
    _read { yield self[id.rawValue] }
    _modify { yield &self[id.rawValue] }
  }
}

/// The sessions of all shards and of the controllers (`nil`).
struct ClerkSessions: Sendable {
  private var sessions = [ClerkSession()]
  /// Sessions with room for waiting operations.
  var freed: [ShardID?] = []
  /// The latest session that each group has issued, and when it arrived, in monotonic nanoseconds.
  var latest: [GroupID: (session: SessionID, at: UInt64)] = [:]

  subscript(key: ShardID?) -> ClerkSession {
    _read {
      let index = key.map { $0.index + 1 } ?? 0
      if index < sessions.count { yield sessions[index] } else { yield ClerkSession() }
    }
    _modify {
      let index = key.map { $0.index + 1 } ?? 0
      while index >= sessions.count { sessions.append(ClerkSession()) }
      yield &sessions[index]
    }
  }
}
