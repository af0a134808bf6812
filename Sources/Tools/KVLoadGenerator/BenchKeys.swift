import KVShardMap

/// The keys of a benchmark, by their numbers.
package struct BenchKeys: Sendable {
  /// After this many appended bytes, a new key replaces the old one. Less than the limit for a
  /// value.
  static let appendedBytesMax = 900_000

  private let prefix: String
  private let layout: ShardLayout
  package private(set) var names: [[UInt8]] = []
  private(set) var shards: [ShardID] = []
  /// The current key for each number.
  private var current: [Int]
  private var appended: [Int]

  init(count: Int, prefix: String, layout: ShardLayout) {
    self.prefix = prefix
    self.layout = layout
    current = Array(0..<count)
    appended = Array(repeating: 0, count: count)
    names.reserveCapacity(count)
    for number in 0..<count { add("\(prefix)\(number)") }
  }

  private mutating func add(_ name: String) {
    names.append(Array(name.utf8))
    shards.append(layout.shard(of: names[names.count - 1]))
  }

  func index(of number: Int) -> Int { current[number] }

  /// The same for an append of `bytes`, which may start a new key.
  mutating func indexForAppend(_ number: Int, bytes: Int) -> Int {
    appended[number] += bytes
    if appended[number] > Self.appendedBytesMax {
      appended[number] = bytes
      current[number] = names.count
      add("\(prefix)\(number):\(names.count)")
    }
    return current[number]
  }
}

/// The longest time without a completed request, in total and for each group.
package struct GapTracker: Sendable {
  package struct Gap: Sendable {
    package var operations = 0
    var last: UInt64
    /// In nanoseconds.
    package var longest: UInt64 = 0

    mutating func end(at now: UInt64) {
      if now > last { longest = max(longest, now - last) }
      last = now
    }

    mutating func complete(at now: UInt64) {
      end(at: now)
      operations += 1
    }
  }

  package private(set) var overall: Gap
  package private(set) var groups: [GroupID: Gap] = [:]
  /// By shard.
  private var owners: [GroupID] = []
  private var number: ConfigNumber?

  init(start: UInt64) { overall = Gap(last: start) }

  /// Updates the owners of the shards. Groups without shards are not measured.
  mutating func adopt(_ configuration: Configuration, at now: UInt64) {
    if let number, number >= configuration.number { return }
    number = configuration.number
    let before = Set(owners)
    owners = configuration.shards.map(\.owner)
    let owning = Set(owners)
    for group in owning where !before.contains(group) {
      groups[group, default: Gap(last: now)].last = now
    }
  }

  mutating func complete(_ shard: ShardID, at now: UInt64) {
    overall.complete(at: now)
    guard shard.index < owners.count else { return }
    groups[owners[shard.index], default: Gap(last: now)].complete(at: now)
  }

  /// Counts the time since the last completion for all groups that still own shards.
  mutating func finish(at now: UInt64) {
    overall.end(at: now)
    for group in Set(owners) { groups[group]?.end(at: now) }
  }
}
