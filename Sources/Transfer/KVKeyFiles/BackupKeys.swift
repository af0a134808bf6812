import KVBackup
import KVRedisCommands
import KVShardMap

/// A source of keys. The order is always the same, so that an interrupted restore can continue.
package protocol RestoreSource {
  var isAtEnd: Bool { get }
  /// The completed share, from 0 to 1.
  var share: Double { get }
  /// The next key; `nil` at the end.
  mutating func next() throws(BackupFault) -> BackupEntry?
  /// More elements of that key, so that no collection must fit into memory; `nil`: it has no more.
  mutating func nextPart() throws(BackupFault) -> [UInt8]?
}

/// Neighbouring shards often belong to the same group. So several distant ones are read in turn, to
/// keep all groups busy.
package struct BackupKeys: RestoreSource {
  private struct Lane {
    /// Shards that were not started yet.
    var shards: Range<Int>
    var entries: ShardEntries?
  }

  private static let lanesMax = 8
  /// Keys from one shard before the next one's turn.
  private static let keysPerTurn = 64

  private let chain: BackupChain
  private let skipped: Set<ShardID>
  private let bytes: Int
  private var lanes: [Lane]
  private var turn = 0
  private var keysLeft = Self.keysPerTurn
  private var bytesRead = 0

  /// - Parameter skipped: shards of the backup that are left out.
  package init(_ chain: BackupChain, without skipped: [ShardID] = []) {
    (self.chain, self.skipped) = (chain, Set(skipped))
    bytes = chain.newest.bytes
    let shards = chain.newest.layout.shardCount
    let count = min(Self.lanesMax, shards)
    lanes = (0..<count).map { Lane(shards: shards * $0 / count..<shards * ($0 + 1) / count) }
  }

  package var isAtEnd: Bool { lanes.isEmpty }

  package var share: Double { isAtEnd ? 1 : min(1, Double(bytesRead) / Double(max(1, bytes))) }

  /// The next key; `nil` at the end, when all checksums are verified.
  package mutating func next() throws(BackupFault) -> BackupEntry? {
    while try nextPart() != nil {}
    while !lanes.isEmpty {
      if keysLeft == 0 {
        turn = (turn + 1) % lanes.count
        keysLeft = Self.keysPerTurn
      }
      if let entry = try lanes[turn].entries?.nextKey() {
        keysLeft -= 1
        bytesRead += entry.bytes
        return entry
      }
      if let shard = lanes[turn].shards.popFirst().map({ ShardID($0) }) {
        lanes[turn].entries = skipped.contains(shard) ? nil : chain.entries(of: shard)
      } else {
        lanes.remove(at: turn)
        (turn, keysLeft) = (0, Self.keysPerTurn)
      }
    }
    return nil
  }

  package mutating func nextPart() throws(BackupFault) -> [UInt8]? {
    guard !lanes.isEmpty, let part = try lanes[turn].entries?.nextPart() else { return nil }
    bytesRead += part.count
    return part
  }

  /// Reads all remaining keys, and returns how many bytes of memory the wanted ones need at least,
  /// by the number of their database.
  /// - Parameter time: in milliseconds since 1970; keys that have expired by then need none.
  package mutating func memoryBytes(at time: UInt64, ofKeys isWanted: ([UInt8]) -> Bool)
    throws(BackupFault) -> [Int]
  {
    var bytes = Array(repeating: 0, count: DatabasePrefix.count)
    while let entry = try next() {
      guard isWanted(entry.key), entry.deadline == 0 || entry.deadline >= time else { continue }
      let database = entry.key.withUnsafeBytes(DatabasePrefix.database(amongOthers:)) ?? 0
      bytes[database] += entry.key.count + entry.value.count + Self.keyOverheadMin
      while let part = try nextPart() { bytes[database] += part.count }
    }
    return bytes
  }

  /// What the store needs for each key besides its name and value, in bytes.
  private static let keyOverheadMin = 40

  /// Reads all remaining keys, and returns the sorted numbers of the databases in which a name has
  /// this prefix.
  package mutating func databases(withPrefix prefix: [UInt8]) throws(BackupFault) -> [Int] {
    var found: Set<Int> = []
    while let key = try next()?.key {
      let (database, name) = DatabaseNames.split(key)
      if name.starts(with: prefix), !DatabaseNames.isReserved(name) { found.insert(database) }
    }
    return found.sorted()
  }
}
