import KVKeyspace
import KVShardMap

/// What reading every byte of a chain of backups has found.
package struct BackupCheck {
  /// The first fault of each damaged shard.
  package private(set) var faults: [(shard: ShardID, fault: BackupFault)] = []
  /// The keys of the namespaces in the other shards, and those of them that are unfinished.
  package private(set) var namespaces: [[UInt8]] = []
  package private(set) var unfinishedNamespaces: [[UInt8]] = []

  /// - Parameter progress: gets the number of shards that were read.
  package init(_ chain: BackupChain, progress: (Int) -> Void = { _ in }) {
    for shard in chain.newest.shards.map(\.shard) {
      var entries = chain.entries(of: shard)
      do {
        var found: [[UInt8]] = []
        while let entry = try entries.nextKey() {
          if entry.kind == .namespace { found.append(entry.key) }
        }
        namespaces += found
        unfinishedNamespaces += entries.tally.unfinishedNamespaces
      } catch {
        faults.append((shard, error))
      }
      progress(shard.index + 1)
    }
  }
}
