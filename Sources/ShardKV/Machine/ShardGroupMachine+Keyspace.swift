import KVBasics
import KVDataCommands
import KVKeyspace
import KVRDB
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// Commands on all keys of the shards that this group serves, or of those whose numbers are in a
/// range. They read the applied state, and do not list keys that have expired at `now`.
extension ShardGroupMachine {
  /// DBSIZE, which as in Redis includes expired keys that were not removed yet.
  package func keyCount(in range: Range<Int>? = nil) -> Int {
    served(in: range).reduce(0) { $0 + shards[$1].keys.map.count }
  }

  /// Whether clients may run the script with this SHA-1, in hexadecimal digits.
  package func knowsScript(_ digits: [UInt8]) -> Bool {
    SHA1(digits: digits).map { scripts.contains($0) } ?? false
  }

  /// Whether clients may call the function with this name.
  package func knowsFunction(_ name: [UInt8]) -> Bool { scripts.function(name) != nil }

  /// All libraries of functions in the form of Redis' files.
  package var libraryPayload: [UInt8] { RDBPayload.bytes(libraries: scripts.libraries.map(\.code)) }

  /// The answer to FUNCTION LIST.
  package func libraries(matching pattern: GlobPattern?, withCode: Bool) -> RESPReply {
    .array(
      scripts.libraries.filter { pattern?.matches($0.name) ?? true }
        .map { $0.reply(withCode: withCode) })
  }

  /// The script with this SHA-1, in hexadecimal digits, or the library with a function of this
  /// name.
  package func script(_ digits: [UInt8]) -> [UInt8]? {
    if let (library, _) = scripts.function(digits) { return library.stored }
    return SHA1(digits: digits).flatMap { scripts.text(of: $0) }
  }

  /// The texts of all scripts, the oldest first.
  package var allScripts: [[UInt8]] { scripts.texts }

  /// Whether this group serves all shards with these numbers.
  package func areServed(_ range: Range<Int>) -> Bool {
    range.upperBound <= shards.count && range.allSatisfy(isServed)
  }

  /// The databases that have keys in the shards which this group serves.
  /// - Parameter withFields: whether to count the hashes with deadlines of fields.
  package func census(withFields: Bool) -> [InfoFacts.Database] {
    let lives = meanLives()
    return (0..<DatabaseNames.count).compactMap { number in
      let counts = counts(of: number)
      guard counts.keys > 0 else { return nil }
      return .init(
        number: number, keys: counts.keys, withDeadline: counts.withDeadline,
        meanLifeMilliseconds: lives[number] ?? 0,
        withFieldDeadlines: withFields ? counts.withFieldDeadlines : 0)
    }
  }

  /// The number of keys in one slot.
  package func keyCount(slot: Int) -> Int {
    holders(of: slot).reduce(0) { $0 + shards[$1].keys.counters.count(inSlot: slot) }
  }

  /// At most `max` keys of a slot.
  package func keys(slot: Int, max: Int, now: UInt64) -> [[UInt8]] {
    var keys: [[UInt8]] = []
    guard max > 0 else { return keys }
    visit(slot: slot) { element in
      if element.marks.isAlive(at: now) { keys.append(Array(element.key)) }
      return keys.count < max
    }
    return keys
  }

  /// KEYS; with database `nil` the stored names of all keys. `nil`: the keys would exceed the given
  /// number of bytes, where each counts ``MachineLimits/replyUpkeepBytes`` more.
  package func keys(
    matching pattern: GlobPattern, in range: Range<Int>? = nil, database: Int? = nil, now: UInt64,
    bytesMax: Int
  ) -> [[UInt8]]? {
    var keys: [[UInt8]] = []
    var bytes = 0
    for shard in served(in: range) {
      _ = visit(shard, database: database) { element in
        guard element.marks.isAlive(at: now) else { return true }
        let key = Self.name(element, database)
        guard pattern.matches(key) else { return true }
        keys.append(key)
        bytes += key.count + MachineLimits.replyUpkeepBytes
        return bytes <= bytesMax
      }
      guard bytes <= bytesMax else { return nil }
    }
    return keys
  }

  /// The name of a key for clients of a database; with `nil` the stored one.
  private static func name(_ element: ByteMap.Element, _ database: Int?) -> [UInt8] {
    database == nil ? Array(element.key) : DatabaseNames.split(Array(element.key)).name
  }

  /// SCAN: looks at `looks` keys, at least one, beginning at `place`; at fewer if the results reach
  /// ``MachineLimits/sharedReplyBytesMax``. `next` is `nil` at the end, which is before shard
  /// number `end`.
  ///
  /// Shards are read in the order of their numbers, and keys in the order of their bytes. So a
  /// complete scan returns each key exactly once that existed here all the time, whatever else has
  /// changed.
  /// - Parameters:
  ///   - database: `nil`: the stored names of all keys are returned.
  ///   - kind: the name of the only kind of values whose keys are returned.
  package func scan(
    from place: ScanPlace, before end: Int = .max, looks: Int, pattern: GlobPattern?,
    database: Int? = nil, kind: String? = nil, now: UInt64
  ) -> (keys: [[UInt8]], next: ScanPlace?) {
    var keys: [[UInt8]] = []
    var room = limits.replyBytesMax(at: .smallValues)
    var looksLeft = max(1, looks)
    for shard in shards.indices where shard >= place.shard && shard < end {
      guard isServed(shard) else { continue }
      var last: [UInt8]?
      func look(_ element: ByteMap.Element) -> Bool {
        last = Array(element.key)
        looksLeft -= 1
        let key = Self.name(element, database)
        if element.marks.isAlive(at: now), pattern?.matches(key) ?? true,
          kind == nil || kind == element.marks.kind.name
        {
          keys.append(key)
          room -= key.count + MachineLimits.replyUpkeepBytes
        }
        return looksLeft > 0 && room > 0
      }
      let after = shard == place.shard ? place.after : nil
      var goesOn = true
      if let after, place.isIncluded {
        goesOn = shards[shard].keys.map.withElement(of: after, look) ?? true
      }
      if goesOn { _ = visit(shard, database: database, after: after, look) }
      if looksLeft <= 0 || room <= 0 { return (keys, ScanPlace(shard: shard, after: last)) }
    }
    return (keys, nil)
  }

  /// The first of the next `looks` keys after `place` in its shard for which `isWanted` is true;
  /// `nil`: there is none, or this group does not serve the shard.
  package func key(
    behind place: ScanPlace, looks: Int = 1, where isWanted: ([UInt8]) -> Bool = { _ in true }
  ) -> [UInt8]? {
    guard shards.indices.contains(place.shard), isServed(place.shard) else { return nil }
    var found: [UInt8]?
    var looksLeft = looks
    shards[place.shard].keys.map.forEach(after: place.after) { element in
      let key = Array(element.key)
      if isWanted(key) { found = key }
      looksLeft -= 1
      return found == nil && looksLeft > 0
    }
    return found
  }

  /// RANDOMKEY: a random key, each with about the same probability. `nil` if there are no keys, or
  /// after ``randomTriesMax`` expired ones.
  package func randomKey(
    in range: Range<Int>? = nil, database: Int, now: UInt64, random: inout SeededGenerator
  ) -> [UInt8]? {
    guard keyCount(database: database, in: range) > 0 else { return nil }
    for _ in 0..<Self.randomTriesMax {
      let key = randomKey(in: range, now: now, random: &random)
      if let key, case let (found, name) = DatabaseNames.split(key), found == database {
        return name
      }
    }
    // There are few among those of other databases.
    var found: [[UInt8]] = []
    for shard in served(in: range) {
      _ = visit(shard, database: database) { element in
        if element.marks.isAlive(at: now) { found.append(Self.name(element, database)) }
        return found.count < Self.randomTriesMax
      }
    }
    return found.isEmpty ? nil : found[random.next(in: 0..<found.count)]
  }

  /// A random key of all databases, by its stored name.
  package func randomKey(
    in range: Range<Int>? = nil, now: UInt64, random: inout SeededGenerator
  ) -> [UInt8]? {
    let count = keyCount(in: range)
    guard count > 0 else { return nil }
    for _ in 0..<Self.randomTriesMax {
      var place = random.next(in: 0..<count)
      guard
        let shard = served(in: range).first(where: { shard in
          place -= shards[shard].keys.map.count
          return place < 0
        })
      else { return nil }
      let key = shards[shard].keys.map.withAnyElement(&random) { element in
        element.marks.isAlive(at: now) ? Array(element.key) : nil
      }
      if case .some(.some(let key)) = key { return key }
    }
    return nil
  }

  private static var randomTriesMax: Int { 100 }

  /// The number of keys in each slot of the shards that this group serves, in ascending order.
  package func slotFigures() -> [SlotFigures] {
    served.flatMap { layout.slots(of: ShardID($0)) }.map { slot in
      SlotFigures(slot: slot, keys: Int64(keyCount(slot: slot)))
    }
  }

  /// For INFO: the mean remaining time to live at ``clock`` of each database's keys with a
  /// deadline, in milliseconds. It is estimated from a few thousand keys of all databases, so one
  /// that has hardly any of them may be missing.
  package func meanLives() -> [Int: UInt64] {
    let withDeadlines = served.filter { shards[$0].keys.deadlineCount > 0 }
    let keys = withDeadlines.reduce(0) { $0 + shards[$1].keys.deadlineCount }
    var random = SeededGenerator(seed: clock)
    var sums: [Int: (life: Double, keys: Double)] = [:]
    for shard in withDeadlines {
      var lives: [(database: Int, life: UInt64)] = []
      let count = shards[shard].keys.deadlineCount
      // A proportional part of the sample, and at least one leaf.
      for _ in 0..<max(1, Self.sampledLeaves * count / keys) {
        shards[shard].keys.map.visitAnyDeadlines(&random) { entry in
          let deadline = entry.marks.deadline
          let database = DatabasePrefix.database(amongOthers: entry.key)
          lives.append((database ?? 0, deadline - min(clock, deadline)))
        }
      }
      let weight = Double(count) / Double(max(1, lives.count))
      for (database, life) in lives {
        sums[database, default: (0, 0)].life += weight * Double(life)
        sums[database]?.keys += weight
      }
    }
    return sums.mapValues { UInt64(min(($0.life / $0.keys).rounded(), 0x1p62)) }
  }

  private static var sampledLeaves: Int { 64 }

  /// The shards that this group serves, in ascending order.
  private var served: [Int] { shards.indices.filter(isServed) }

  func served(in range: Range<Int>?) -> [Int] {
    guard let range else { return served }
    return range.clamped(to: shards.indices).filter(isServed)
  }

  /// The served shards that can have keys of a slot.
  private func holders(of slot: Int) -> [Int] {
    guard 0..<ShardLayout.slotCount ~= slot else { return [] }
    // Otherwise the keys of a slot are in all shards.
    return layout.mapping.followsSlots
      ? [layout.shard(ofSlot: slot).index].filter(isServed) : served
  }

  /// Visits the keys of a slot in order until `body` returns `false`. It passes those of the
  /// shard's other slots that lie between them. Hash tags can put any number of keys into one slot,
  /// so it skips the rest of a long run with the same tag.
  private func visit(slot: Int, _ body: (ByteMap.Element) -> Bool) {
    var goesOn = true
    for shard in holders(of: slot) where goesOn {
      var left = shards[shard].keys.counters.count(inSlot: slot)
      var next: [UInt8]? = []
      while left > 0, let start = next.take() {
        var run = (slot: slot, count: 0)
        _ = shards[shard].keys.map.forEach(from: start, to: nil, after: nil) { element in
          let found = ShardLayout.slot(of: element.key)
          run = (found, found == run.slot ? run.count + 1 : 1)
          if found == slot {
            goesOn = body(element)
            left -= 1
          } else if run.count >= 16 {
            next = ShardLayout.name(behindTagOf: element.key)
          }
          return goesOn && left > 0 && next == nil
        }
      }
    }
  }
}
