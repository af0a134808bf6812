import KVBackup
import KVBasics
import KVKeyFiles
import KVRDB

/// Writes all keys of a cluster to a file. Throws if the file would lack keys that the shards have.
package struct ExportJob {
  /// The number of keys that were written.
  package private(set) var keys = 0
  /// Collections that are too large for the format, and libraries that it cannot have.
  package private(set) var leftOut = (keys: 0, libraries: 0)
  /// The highest database that a file of commands selects.
  package private(set) var lastDatabase = 0

  private let client: TransferClient
  private let write: ([UInt8]) throws(Failure) -> Void

  package init(_ client: TransferClient, write: @escaping ([UInt8]) throws(Failure) -> Void) {
    (self.client, self.write) = (client, write)
  }

  /// Writes lines or commands, with each key as it is when its turn comes.
  package mutating func run(_ format: DumpFormat) throws(Failure) {
    let client = client
    var walk = ClusterWalk(shardCount: client.shards.count, detail: .lifetimes, isAudited: true)
    try walk.run(client) { found, share throws(Failure) in
      let whole = found.filter { !$0.isTooLarge }
      keys += whole.count
      leftOut.keys += found.count - whole.count
      if format == .resp { lastDatabase = whole.reduce(lastDatabase) { max($0, $1.database) } }
      try write(format.bytes(whole))
      show(share)
      try client.checkInterruption()
      return true
    }
    let libraries = try client.libraries()
    if let bytes = format.bytes(libraries: libraries) {
      try write(bytes)
    } else {
      leftOut.libraries = libraries.count
    }
    warn(ofUnchecked: walk.unchecked)
  }

  /// Writes an RDB file of one moment.
  package mutating func run(_ dialect: RDBDialect) throws(Failure) {
    var transfer = RDBTransfer(
      dialect, patience: client.patience, seed: client.host.randomNumber(), now: client.now)
    defer { try? client.release(transfer.takeReleases(isOver: true)) }
    while !transfer.isDone {
      if client.now < transfer.notBefore {
        try client.release(transfer.takeReleases(isOver: false))
        try client.refreshConfiguration()
        try client.pause(until: transfer.notBefore)
      }
      let round = transfer.nextRound(client.configuration, now: client.now)
      let outcomes = try client.outcomes(of: round, timeout: RDBTransfer.timeout)
      try write(transfer.take(outcomes, now: client.now))
      keys = transfer.keys
      show(transfer.share)
    }
    warn(ofUnchecked: transfer.unchecked)
  }

  private func show(_ share: Double) {
    client.host.show { "\(counted(keys)), \(fixed(share * 100, 0)) % of the shards" }
  }

  private func warn(ofUnchecked shards: [Int]) {
    if shards.isEmpty { return }
    client.host.say(
      "Warning: \(named(shards: shards)) could not be compared with the source, which needs "
        + "version 0.4.0 on the nodes.")
  }
}
