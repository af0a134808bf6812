/// Deletions of many keys. Their history would take more memory than the keys themselves, and no
/// replica can refuse an entry. So a deletion that exceeds ``historyRoom`` is not recorded, and the
/// history is compacted instead.
extension Namespace {
  /// How many keys are copied at a time.
  private static let keysAtOnce: Int = 1_024

  /// Takes room for the history of a deletion; `false`: there is too little.
  mutating func takeHistoryRoom(_ bytes: Int) -> Bool {
    guard bytes <= historyRoom else { return false }
    historyRoom -= bytes
    return true
  }

  /// Deletes keys as changes of the next revision.
  /// - Parameters:
  ///   - number: how many changes that revision has before these; `nil`: they are not recorded.
  ///   - firstKeys: returns so many of the keys that are left, in their order.
  /// - Returns: how many there were.
  mutating func deleteKeys(number: Int?, firstKeys: (borrowing Namespace, _ max: Int) -> [[UInt8]])
    -> Int
  {
    var count: Int = 0
    while true {
      let keys: [[UInt8]] = firstKeys(self, Self.keysAtOnce)
      for key in keys {
        change(key, to: nil, number: number.map { $0 + count })
        count += 1
      }
      if keys.count < Self.keysAtOnce { return count }
    }
  }

  /// Ends an operation. If its revision is not in the history, an empty one follows, and all before
  /// that is compacted. So watchers learn that they have missed changes.
  mutating func compactUnrecorded() {
    guard lacksHistory else { return }
    lacksHistory = false
    head.revision &+= 1
    head.compacted = head.revision
  }
}
