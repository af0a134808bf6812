import KVKeyspace
import KVSavedShards
import KVShardMap

/// A backup with its files.
package struct BackupVolume {
  package let manifest: BackupManifest
  package let files: any BackupFiles

  package init(_ manifest: BackupManifest, _ files: any BackupFiles) {
    self.manifest = manifest
    self.files = files
  }

  /// Reads the manifest, which has at most `manifestBytesMax` bytes.
  package init(_ files: any BackupFiles) throws(BackupFault) {
    let name = BackupManifest.name
    let bytes = try files.read(name, at: 0, count: Self.manifestBytesMax + 1)
    guard bytes.count <= Self.manifestBytesMax else {
      throw BackupFault(
        files.place + name, at: Self.manifestBytesMax, "the file is too long for a manifest")
    }
    self.init(try BackupManifest(encoded: bytes, file: files.place + name), files)
  }

  fileprivate func fault(_ problem: String) -> BackupFault {
    BackupFault(files.place + BackupManifest.name, problem)
  }

  /// Enough for the parts of 16 TiB.
  package static let manifestBytesMax = 128 << 20
}

/// A full backup with its incremental ones, which together contain the newest state.
package struct BackupChain {
  /// Oldest first.
  package let volumes: [BackupVolume]

  /// Throws unless the first is a full backup and each other one continues the previous one.
  package init(_ volumes: [BackupVolume]) throws(BackupFault) {
    guard let first = volumes.first else {
      throw BackupFault(BackupManifest.name, "there is no backup")
    }
    if let base = first.manifest.base {
      throw first.fault(
        "this backup is incremental, but backup \(base), on which it builds, is missing")
    }
    for (before, next) in zip(volumes, volumes.dropFirst()) {
      let (old, new) = (before.manifest, next.manifest)
      guard new.base == old.backup else {
        throw next.fault(
          "backup \(new.backup) builds on \(new.base.map { "\($0)" } ?? "none"), not on the "
            + "one before it, \(old.backup): a backup of the chain is missing")
      }
      guard new.cluster == old.cluster, new.layout == old.layout else {
        throw next.fault("backup \(new.backup) is of another cluster")
      }
    }
    self.volumes = volumes
  }

  package var newest: BackupManifest { volumes[volumes.count - 1].manifest }

  /// The latest backup that has more than twice the keys of the newest one; `nil`: none has.
  package var lastBeforeLoss: BackupManifest? {
    volumes.last { newest.hasLostMostKeys(of: $0.manifest) }?.manifest
  }

  /// The keys of a shard at the time of the newest backup.
  package func entries(of shard: ShardID) -> ShardEntries { ShardEntries(volumes, shard) }
}

/// Merges the keys of one shard from a chain of backups, in the order of their bytes.
package struct ShardEntries {
  private var sources: [RecordSource]
  /// The source of the last key, while it may have more elements of it.
  private var open: (source: Int, key: [UInt8])?
  private let newest: BackupVolume
  private let expected: ShardBackup
  private(set) var tally = RecordTally()
  private var bytes = 0

  fileprivate init(_ volumes: [BackupVolume], _ shard: ShardID) {
    sources = volumes.map { RecordSource($0, shard) }
    newest = volumes[volumes.count - 1]
    expected = newest.manifest.shards[shard.index]
  }

  /// The next key with all its elements; `nil` at the end, as for ``nextKey()``.
  package mutating func next() throws(BackupFault) -> BackupEntry? {
    guard var entry = try nextKey() else { return nil }
    while let part = try nextPart() { entry.more.append(part) }
    return entry
  }

  /// The next key without the further parts of a large collection; `nil` at the end, after the
  /// checksums and the number of keys were verified.
  package mutating func nextKey() throws(BackupFault) -> BackupEntry? {
    while try nextPart() != nil {}
    while let (newest, key) = try least() {
      for older in 0..<newest {
        while try sources[older].peek()?.key == key { sources[older].skip() }
      }
      guard case .entry(let entry)? = try sources[newest].take() else { continue }
      try checkShard(of: key)
      tally.add(entry)
      bytes += entry.bytes
      if entry.kind != .string { open = (newest, key) }
      return entry
    }
    let keys = tally.digest.keys
    guard keys == expected.keys, bytes == expected.bytes else {
      throw newest.fault(
        "shard \(expected.shard) has \(keys) keys of \(bytes) bytes, and should have "
          + "\(expected.keys) of \(expected.bytes)")
    }
    if let difference = expected.digest?.difference(to: tally.digest) {
      throw newest.fault("shard \(expected.shard) differs from its source: \(difference)")
    }
    return nil
  }

  /// Version 0.3.0 can save one shard in the place of another. A digest rules that out.
  private func checkShard(of key: [UInt8]) throws(BackupFault) {
    guard expected.digest == nil, case let shard = newest.manifest.layout.shard(of: key),
      shard != expected.shard
    else { return }
    throw newest.fault(
      "shard \(expected.shard) has the keys of shard \(shard) instead of its own, which can happen "
        + "when a backup of version 0.3.0 starts again: make a new full backup")
  }

  /// More elements of the last key; `nil`: it has no more.
  package mutating func nextPart() throws(BackupFault) -> [UInt8]? {
    guard let (source, key) = open, let head = try sources[source].peek(), head.isPart,
      head.key == key, case .more(_, let part)? = try sources[source].take()
    else {
      open = nil
      return nil
    }
    bytes += part.count
    tally.add(part: part, of: key)
    return part
  }

  /// The newest backup that has the lowest next key.
  private mutating func least() throws(BackupFault) -> (source: Int, key: [UInt8])? {
    var found: (source: Int, key: [UInt8])?
    for source in sources.indices.reversed() {
      guard let key = try sources[source].peek()?.key else { continue }
      if let least = found?.key, !key.lexicographicallyPrecedes(least) { continue }
      found = (source, key)
    }
    return found
  }
}
