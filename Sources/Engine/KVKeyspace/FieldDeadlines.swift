import KVBasics

/// An index of the hashes of a shard by the earliest deadline of their fields, in milliseconds
/// since 1970. `UInt64.max` stands for none.
package struct FieldDeadlines: Sendable {
  /// Two entries for each hash: one in the order of the deadlines, and one to find it by its key.
  private(set) var map: ByteMap = ByteMap()
  /// The earliest deadline of all.
  package private(set) var first: UInt64 = .max

  private static let (byTime, byKey): (UInt8, UInt8) = (0, 1)

  private static func place(_ key: [UInt8], _ deadline: UInt64) -> [UInt8] {
    [byTime] + withUnsafeBytes(of: deadline.bigEndian) { Array($0) } + key
  }

  package func deadline(of key: [UInt8]) -> UInt64 {
    if map.isEmpty { return .max }
    return map.withElement(of: [Self.byKey] + key) { $0.value.loadUnaligned(as: UInt64.self) }
      ?? .max
  }

  mutating func makeTemporary() { map.isTemporary = true }

  mutating func compact(at key: inout [UInt8]) -> CompactionCursor.Step { map.compact(at: &key) }

  mutating func set(_ key: [UInt8], to deadline: UInt64) {
    let old: UInt64 = self.deadline(of: key)
    guard old != deadline else { return }
    if old != .max { _ = map.remove(Self.place(key, old)) }
    if deadline == .max {
      _ = map.remove([Self.byKey] + key)
    } else {
      map.put(Self.place(key, deadline), [])
      map.put([Self.byKey] + key, withUnsafeBytes(of: deadline) { Array($0) })
    }
    first = old == first ? first(now: 0) { _ in false } : min(first, deadline)
  }

  /// The earliest deadline, without those before `now` whose keys are kept.
  package func first(now: UInt64, except isKept: ([UInt8]) -> Bool) -> UInt64 {
    var least: UInt64 = .max
    forEach { deadline, key in
      if deadline < now, isKept(key) { return true }
      least = deadline
      return false
    }
    return least
  }

  /// The number of hashes.
  package var count: Int { map.count / 2 }

  /// Visits the hashes in the order of their deadlines until `body` returns `false`.
  package func forEach(_ body: (_ deadline: UInt64, _ key: [UInt8]) -> Bool) {
    map.forEach { element in
      guard element.key.first == Self.byTime else { return false }
      let time: UInt64 = element.key.loadUnaligned(fromByteOffset: 1, as: UInt64.self)
      return body(UInt64(bigEndian: time), Array(element.key.dropFirst(9)))
    }
  }
}

extension Keyspace {
  /// Removes up to `max` fields of a hash that have expired, and the key with its last field. The
  /// key keeps its version, by which a restore that is still adding deadlines recognizes it.
  /// - Returns: how much work that was, in fields and at least 1, and how many fields are gone.
  package mutating func removeExpiredFields(of key: [UInt8], now: UInt64, max: Int) -> (
    work: Int, fields: Int
  ) {
    key.withUnsafeBytes { name in
      guard let old = read(name, now: 0, { $0.marks }) else { return (1, 0) }
      var whole: Int?
      let version = old.version
      defer {
        if hasRestores { noteExpiry(from: old.modified, to: marks(of: key, now: 0)?.modified) }
      }
      let removed: (result: Int, exists: Bool)? = try? change(
        name, .hash, now: 0, version: version, rules: .newerRedis
      ) { hash in
        hash.now = now
        // Then the key goes at once, and its runs step by step.
        if hash.expiredCount == hash.count { whole = hash.count }
        return hash.removeExpired(max: whole == nil ? max : 1)
      }
      return (Swift.max(1, removed?.result ?? 1), whole ?? removed?.result ?? 0)
    }
  }
}
