import KVBasics
import KVKeyspace
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// Counts the results of a restore.
package struct RestoreTotals: Hashable {
  package var stored = 0
  /// Existing keys, and keys that clients changed meanwhile.
  package var kept = 0
  package var expired = 0

  package var keys: Int { stored + kept + expired }

  static func += (left: inout Self, right: Self) {
    left.stored += right.stored
    left.kept += right.kept
    left.expired += right.expired
  }
}

/// Distributes the keys of a backup to the shards.
///
/// Keys are grouped into numbered entries by their order alone. So an interrupted restore creates
/// the same entries again, and the shards recognize them.
package struct RestoreQueue {
  /// The size of an entry.
  package static let entryBytes = 512 << 10
  /// The limit for all incomplete entries. Above it, the largest is completed.
  static let openBytesMax = 32 << 20
  /// The limit for complete entries. Above it, no more keys are read.
  static let cutBytesMax = 16 << 20
  /// The limit for entries under way. More would only wait in the servers and time out.
  static let sentBytesMax = 8 << 20
  /// Entries of a shard that may be repeated after an interruption. The shard remembers more.
  static let numbersMax: UInt64 = 512

  package struct Entry {
    package let shard: ShardID
    let number: UInt64
    fileprivate let keys: RestoredKeys.Builder

    package var bytes: Int { keys.bytes }
  }

  private struct Lane {
    var state: ShardRestore
    var open: RestoredKeys.Builder
    /// The number of complete entries when the last key began.
    var cutAtKey: UInt64 = 0
    /// The number of complete entries.
    var cut: UInt64 = 0
    /// The entry where an interrupted restore would continue.
    var saved: UInt64
    /// Stored entries after a missing one.
    var ahead: [UInt64: RestoreTotals] = [:]
  }

  /// Whether the shards count the keys, and stage collections.
  package let isTracked: Bool
  private let layout: ShardLayout
  private let isReplacing: Bool
  private let entryBytes: Int
  private var lanes: [Lane]
  private var openBytes = 0
  private var waiting = Queue<Entry>()
  private var cutBytes = 0
  private var sentBytes = 0
  package private(set) var totals = RestoreTotals()
  /// Bytes of processed keys and values.
  package private(set) var doneBytes = 0

  /// - Parameter states: by shard.
  package init(
    _ layout: ShardLayout, _ states: [ShardRestore], isReplacing: Bool,
    entryBytes: Int = Self.entryBytes
  ) {
    self.layout = layout
    self.entryBytes = entryBytes
    self.isReplacing = isReplacing
    isTracked = states.allSatisfy { $0.id != nil }
    let empty = RestoredKeys.Builder(isTracked: isTracked)
    lanes = states.map { Lane(state: $0, open: empty, saved: $0.done) }
    for state in states { totals += state.totals }
  }

  package var wantsKeys: Bool { cutBytes < Self.cutBytesMax }
  package var isEmpty: Bool { cutBytes == 0 }
  /// The progress to save.
  package var states: [ShardRestore] { lanes.map(\.state) }
  /// The progress must be saved before more entries can be sent.
  package var mustSave: Bool { waiting.first.map { !isNumberFree($0) } ?? false }

  package mutating func saved() {
    for index in lanes.indices { lanes[index].saved = lanes[index].state.done }
  }

  package mutating func add(
    key: [UInt8], value: [UInt8], version: UInt64, deadline: UInt64, kind: ValueKind = .string,
    before: Int? = nil, isContinued: Bool = false
  ) {
    let shard = layout.shard(of: key).index
    let bytes = lanes[shard].open.bytes
    lanes[shard].open.add(
      key: key, value: value, version: version, deadline: deadline, kind: kind, before: before,
      isContinued: isContinued)
    if before == nil { lanes[shard].cutAtKey = lanes[shard].cut }
    openBytes += lanes[shard].open.bytes - bytes
    // Collections are added element by element, which is slower.
    let limit = kind == .string ? entryBytes : entryBytes / 8
    // A staged collection must not wait for the shard's next keys, which may be hours away.
    let endsStaged = isTracked && !isContinued && lanes[shard].cut > lanes[shard].cutAtKey
    if lanes[shard].open.bytes >= limit || endsStaged { cut(shard) }
    if openBytes > Self.openBytesMax {
      var longest = 0
      for index in lanes.indices where lanes[index].open.bytes > lanes[longest].open.bytes {
        longest = index
      }
      cut(longest)
    }
  }

  /// Ends the input.
  package mutating func finish() {
    for index in lanes.indices where lanes[index].open.bytes > 0 { cut(index) }
  }

  private mutating func cut(_ shard: Int) {
    let keys = lanes[shard].open
    lanes[shard].open = RestoredKeys.Builder(isTracked: isTracked)
    lanes[shard].cut += 1
    openBytes -= keys.bytes
    guard lanes[shard].cut > lanes[shard].state.done else {
      doneBytes += keys.bytes
      return
    }
    waiting.append(Entry(shard: ShardID(shard), number: lanes[shard].cut, keys: keys))
    cutBytes += keys.bytes
  }

  /// The next entry to send; `nil`: there is none, or the limit is reached.
  package mutating func next() -> Entry? {
    guard let entry = waiting.first, isNumberFree(entry), isNext(entry) || !entry.keys.hasMore,
      sentBytes == 0 || sentBytes + entry.bytes <= Self.sentBytesMax
    else { return nil }
    sentBytes += entry.bytes
    return waiting.popFirst()
  }

  /// Whether all entries before this one are stored.
  private func isNext(_ entry: Entry) -> Bool {
    entry.number == lanes[entry.shard.index].state.done + 1
  }

  private func isNumberFree(_ entry: Entry) -> Bool {
    entry.number <= lanes[entry.shard.index].saved + Self.numbersMax
  }

  /// The request for an entry, which can be repeated.
  package func request(_ entry: Entry) throws(ByteError) -> StoreRequest {
    let lane = lanes[entry.shard.index]
    let databases = entry.keys.databases | (isReplacing ? RestoreTally.overwritingFlag : 0)
    let tracking = lane.state.id.map {
      RestoredKeys.Tracking(entry.shard, id: $0, databases: databases)
    }
    return .restore(
      try RestoredKeys(
        entry: entry.keys.entry(
          lane.state.ticket, number: entry.number, first: lane.saved + 1, isReplacing: isReplacing,
          tracking: tracking)))
  }

  package mutating func done(_ entry: Entry, _ counts: RestoreCounts) {
    let shard = entry.shard.index
    let ended = RestoreTotals(
      stored: counts.stored, kept: entry.keys.count - counts.stored - counts.expired,
      expired: counts.expired)
    totals += ended
    cutBytes -= entry.bytes
    sentBytes -= entry.bytes
    doneBytes += entry.bytes
    lanes[shard].ahead[entry.number] = ended
    while let next = lanes[shard].ahead.removeValue(forKey: lanes[shard].state.done + 1) {
      lanes[shard].state.done += 1
      lanes[shard].state.totals += next
    }
  }

  /// Continues with a new session, because the shard has forgotten the old one.
  package mutating func renew(_ shard: ShardID, from ticket: RestoreTicket) {
    lanes[shard.index].state.ticket.renew(from: ticket)
  }
}
