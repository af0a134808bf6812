import KVBasics
import KVSessions
import KVShardMap

/// An array whose places are reused and that generates its own keys. Elements are changed in place,
/// whereas a dictionary would move them out and in again.
struct Slab<Element> {
  private static var slotBits: UInt64 { 24 }

  /// By their ``slot(of:)``. A field that is read here is all that is copied, whereas the subscript
  /// copies the whole element.
  var items: [Element] = []
  /// The current or last key of each place: its index, and above that the number of uses.
  private var keys: [UInt64] = []
  private var isUsed: [Bool] = []
  private var free: [Int] = []
  /// What a place without an element contains.
  private let vacant: Element

  init(vacant: Element) { self.vacant = vacant }

  var count: Int { items.count - free.count }

  /// Returns a key that no element had before.
  mutating func insert(_ element: consuming Element) -> UInt64 {
    if let slot = free.popLast() {
      keys[slot] += 1 << Self.slotBits
      isUsed[slot] = true
      items[slot] = element
      return keys[slot]
    }
    let slot = UInt64(items.count)
    invariant(slot < 1 << Self.slotBits, "more than \(slot) elements in a slab")
    items.append(element)
    isUsed.append(true)
    keys.append(1 << Self.slotBits | slot)
    return keys[keys.count - 1]
  }

  /// Setting `nil` removes the element; other values cannot add one.
  subscript(key: UInt64) -> Element? {
    get { slot(of: key).map { items[$0] } }
    set {
      guard let slot = slot(of: key) else { return }
      if let newValue { items[slot] = newValue } else { vacate(slot) }
    }
  }

  mutating func remove(_ key: UInt64) -> Element? {
    guard let slot = slot(of: key) else { return nil }
    defer { vacate(slot) }
    return items[slot]
  }

  /// Removes the element in this place.
  mutating func vacate(_ slot: Int) {
    (items[slot], isUsed[slot]) = (vacant, false)
    free.append(slot)
  }

  /// The matching keys in a fixed order. Checks all elements.
  func keys(where matches: (Element) -> Bool) -> [UInt64] {
    items.indices.compactMap { isUsed[$0] && matches(items[$0]) ? keys[$0] : nil }
  }

  /// The place of an element in ``items`` until it is removed; `nil`: there is none.
  @inline(__always)
  func slot(of key: UInt64) -> Int? {
    let slot = Int(key & (1 << Self.slotBits - 1))
    return slot < keys.count && keys[slot] == key && isUsed[slot] ? slot : nil
  }
}

extension Slab: Sendable where Element: Sendable {}

extension Slab where Element == Pending {
  subscript(id: OperationID) -> Pending? {
    get { self[id.rawValue] }
    set { self[id.rawValue] = newValue }
  }

  @inline(__always)
  func slot(of id: OperationID) -> Int? { slot(of: id.rawValue) }
}

/// The sessions of all shards and of the controllers (`nil`).
struct ClerkSessions: Sendable {
  private var sessions = [ClerkSession()]
  /// Sessions with room for waiting operations.
  var freed: [ShardID?] = []
  /// The latest session that each group has issued, and when it arrived, in monotonic nanoseconds.
  var latest: [GroupID: (session: SessionID, at: UInt64)] = [:]

  /// The id and the lowest unanswered number of a session, without copying the rest.
  func progress(of key: ShardID?) -> (id: SessionID?, first: UInt64) {
    let index = key.map { $0.index + 1 } ?? 0
    return index < sessions.count ? (sessions[index].id, sessions[index].first) : (nil, 1)
  }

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
