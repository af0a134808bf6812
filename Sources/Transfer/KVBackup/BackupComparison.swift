import KVBasics
import KVRedisCommands
import KVSavedShards
import KVShardCommands
import KVShardMap

/// Compares the keys of a backup with those of a new backup of the cluster into which it was
/// restored, whatever their numbers of shards. Memory has one key at a time, and sums of hashes for
/// buckets of keys; a second pass names the keys in buckets that differ.
package struct BackupComparison {
  package enum Difference: String {
    case missing = "only the backup has it"
    case extra = "only the cluster has it"
    case value = "its value differs"
    case deadline = "its deadline differs"
  }

  private typealias Summary = (content: UInt64, deadline: UInt64)

  private static let bucketCount: UInt64 = 1 << 18
  /// The most buckets that the second pass looks at.
  private static let namedBucketsMax = 1_000

  /// The keys of the backup that had not expired when the cluster was read.
  package private(set) var keys = 0
  /// Sorted by key.
  package private(set) var differences: [(key: [UInt8], kind: Difference)] = []
  /// Whether more keys differ than those.
  package private(set) var hasMore = false
  /// The scripts and libraries of the backup that the cluster lacks.
  package let missingScripts: Int

  package init(_ backup: BackupChain, cluster: BackupChain) throws(BackupFault) {
    missingScripts =
      Set(SavedScripts.fitting(backup.newest.scripts)).subtracting(cluster.newest.scripts).count
    var sums = [UInt64](repeating: 0, count: Int(Self.bucketCount))
    try Self.read(backup, at: cluster.newest) { key, summary in
      sums[Self.bucket(key)] &+= Self.hash(key, summary)
      keys += 1
    }
    try Self.read(cluster, at: cluster.newest) { sums[Self.bucket($0)] &-= Self.hash($0, $1) }
    let differing = sums.indices.filter { sums[$0] != 0 }
    if differing.isEmpty { return }
    hasMore = differing.count > Self.namedBucketsMax
    let buckets = Set(differing.prefix(Self.namedBucketsMax))
    var saved: [[UInt8]: Summary] = [:]
    try Self.read(backup, at: cluster.newest, only: buckets) { saved[$0] = $1 }
    try Self.read(cluster, at: cluster.newest, only: buckets) { key, found in
      guard let old = saved.removeValue(forKey: key) else {
        return differences.append((key, .extra))
      }
      if old != found {
        differences.append((key, old.content == found.content ? .deadline : .value))
      }
    }
    differences += saved.keys.map { ($0, .missing) }
    differences.sort { $0.key.lexicographicallyPrecedes($1.key) }
  }

  package var isEqual: Bool { differences.isEmpty && missingScripts == 0 }

  /// Visits the keys that exist by the clocks of the cluster's shards.
  private static func read(
    _ chain: BackupChain, at cluster: BackupManifest, only buckets: Set<Int>? = nil,
    _ body: ([UInt8], Summary) -> Void
  ) throws(BackupFault) {
    for shard in chain.newest.shards {
      var entries = chain.entries(of: shard.shard)
      while let entry = try entries.next() {
        let time = cluster.shards[cluster.layout.shard(of: entry.key).index].clock
        guard buckets?.contains(bucket(entry.key)) ?? true, entry.key != DatabaseNames.liveCopy,
          entry.deadline == 0 || entry.deadline >= time,
          let content = SavedValue.hash(of: [entry.value] + entry.more, entry.kind, at: time)
        else { continue }
        body(entry.key, (content &+ UInt64(entry.kind.rawValue), entry.deadline))
      }
    }
  }

  private static func bucket(_ key: [UInt8]) -> Int { Int(SavedValue.hash(key) % bucketCount) }

  private static func hash(_ key: [UInt8], _ summary: Summary) -> UInt64 {
    var hash = StableHash(continuing: SavedValue.hash(key))
    hash.add(summary.content)
    hash.add(summary.deadline)
    return hash.value
  }
}
