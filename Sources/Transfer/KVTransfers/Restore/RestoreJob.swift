import KVBackup
import KVBasics
import KVClerk
import KVKeyFiles
import KVKeyspace
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// What a restore has done with the keys of its source.
package struct RestoreResult {
  package let totals: RestoreTotals
  /// The size of these keys and values.
  package let bytes: Int
  package let milliseconds: UInt64
  /// Whether the user has stopped it before its end.
  package let isInterrupted: Bool
  /// At least so many of the stored and kept keys no longer existed at the end.
  package var gone = 0
  /// Whether all groups have the scripts.
  package var hasScripts = true
}

/// Stores the keys of a backup or an RDB file, or continues where an earlier attempt has stopped.
/// It succeeds only when each shard confirms that it has received as many keys as the source has
/// for it, and lost none of them to a flush or a recovery.
package struct RestoreJob {
  /// Bytes per second; 0: no limit.
  package var rate = 0
  /// The size of a log entry.
  package var entryBytes = RestoreQueue.entryBytes
  /// Whether the backup was made of this very cluster.
  package var isIntoSource = false
  /// New revisions continue above this one, so that old fencing tokens stay lower; `nil`: any.
  private var revisionsAbove: UInt64?
  /// They are loaded after the keys.
  package var scripts: [ScriptCommand] = []
  /// Can stop the restore before its first key, when the shards already watch for flushes.
  package var willStore: () throws(Failure) -> Void = {}

  private let client: TransferClient
  private let name: RestoreName
  private let progress: any RestoreProgress

  package init(_ client: TransferClient, _ name: RestoreName, _ progress: any RestoreProgress) {
    (self.client, self.name, self.progress) = (client, name, progress)
  }

  /// Restores a backup, with its scripts unless only a part of it is wanted.
  package func run(_ chain: BackupChain) throws(Failure) -> RestoreResult {
    var job = self
    // Raising them ends all locks and watches. The source repeats no revision anyway, unless a
    // namespace goes back to an old one.
    if !isIntoSource || name.mayIncludeNamespaces {
      job.revisionsAbove = chain.newest.highestRevision + Keyspace.lostRevisionsMax
    }
    if name.prefix == nil {
      job.scripts = SavedScripts.fitting(chain.newest.scripts).map { .load($0) }
      if case let excess = chain.newest.scripts.count - job.scripts.count, excess > 0 {
        client.host.say(
          "Leaving out \(grouped(excess)) scripts for which a group has no room. Clients send them "
            + "again after NOSCRIPT.")
      }
    }
    return try job.run(BackupKeys(chain, without: name.damagedShards))
  }

  /// Stores the keys, and then the ``scripts``.
  package func run(_ keys: any RestoreSource) throws(Failure) -> RestoreResult {
    let began = client.now
    var states = if let resumed = try resumedStates() { resumed } else { try newStates() }
    if states.contains(where: { $0.id == nil }) {
      client.host.say(
        "Warning: below feature level 7, a flush or a write to a large collection during the "
          + "restore can lose data unnoticed. 'shardkv-cli upgrade' shows the level.")
    }
    try willStore()
    try progress.save(states)
    let run = try store(keys, states)
    states = run.requests.queue.states
    var result = RestoreResult(
      totals: run.totals, bytes: run.requests.queue.doneBytes,
      milliseconds: (client.now - began) / nanosecondsPerMillisecond,
      isInterrupted: run.isInterrupted)
    if run.isInterrupted { return result }
    let audits = try audit(states.map(\.id))
    let lost = states.indices.filter { !trusts(states[$0].isConfirmed(by: audits[$0])) }
    guard lost.isEmpty else {
      // A shard that has counted repeated keys twice would otherwise pass for complete next time.
      for shard in lost where states[shard].canContinue(at: audits[shard], isReplacing: false) {
        states[shard] = ShardRestore(ticket: audits[shard].ticket, id: client.host.randomNumber())
      }
      try progress.save(states)
      throw Failure(
        .no,
        "the restore is incomplete: keys of \(named(shards: lost)) were lost meanwhile, usually by "
          + "FLUSHALL, FLUSHDB or SWAPDB. Run the same command again to store all keys of these "
          + "shards again, including those that clients have deleted.")
    }
    result.gone = zip(states, audits).reduce(0) { $0 + $1.0.goneKeys(by: $1.1) }
    return try finish(result, states, sourceKeys: run.keyCount)
  }

  private func trusts(_ isConfirmed: Bool) -> Bool {
    isConfirmed || client.bugs.contains(.restoreUnaudited)
  }

  /// The progress of an interrupted restore; `nil`: there is none, or its keys are gone.
  private func resumedStates() throws(Failure) -> [ShardRestore]? {
    guard var states = progress.load(shardCount: client.shards.count) else { return nil }
    let audits = try audit(states.map(\.id))
    let lost = states.indices.filter {
      !trusts(states[$0].canContinue(at: audits[$0], isReplacing: name.isReplacing))
    }
    // Without records, one shard that has lost keys casts doubt on all.
    guard lost.isEmpty || audits.contains(where: \.hasRecord) else {
      client.host.say(
        "The keys of an interrupted restore no longer exist: starting from the beginning.")
      try client.endRecords(states)
      return nil
    }
    try restart(lost, in: &states, audits)
    for shard in states.indices where audits[shard].tally == nil && audits[shard].ticket.keys == 0 {
      // The old session would take entries for stored that a flush has removed.
      states[shard].ticket.renew(from: audits[shard].ticket)
    }
    let count = states.reduce(0) { $0 + $1.totals.keys }
    client.host.say("Continuing an interrupted restore after \(counted(count)) (\(progress.path)).")
    return states
  }

  private func newStates() throws(Failure) -> [ShardRestore] {
    let ids = client.shards.map { _ in client.host.randomNumber() }
    var audits = try audit(ids)
    let count = audits.reduce(0) { $0 + $1.ticket.keys }
    guard name.prefix != nil || count == 0 else {
      throw Failure(
        .no,
        "the cluster already has \(counted(count)), but a full restore needs an empty cluster. "
          + "Delete its keys, or restore only keys, without functions and scripts: add "
          + "--database N to restore only that database, --prefix PREFIX for only the keys with "
          + "that prefix, or --prefix '' for all keys. Existing keys stay unless you add "
          + "--overwrite.")
    }
    if let revisionsAbove {
      try raiseRevisions(above: revisionsAbove)
      audits = try audit(ids)
    }
    let states = zip(ids, audits).map {
      ShardRestore(ticket: $1.ticket, id: $1.tally == nil ? nil : $0)
    }
    try beginOverwriting(states.records(of: states.indices))
    return states
  }

  /// Lets these shards begin again, under new ids.
  private func restart(_ shards: [Int], in states: inout [ShardRestore], _ audits: [ShardAudit])
    throws(Failure)
  {
    if case let begun = shards.filter({ states[$0].done > 0 }), !begun.isEmpty {
      client.host.say(
        "Storing the keys of \(named(shards: begun)) again, because they may have been flushed, or "
          + "replaced by another restore.")
    }
    try client.endRecords(states.records(of: shards))
    for shard in shards {
      states[shard] = ShardRestore(ticket: audits[shard].ticket, id: client.host.randomNumber())
    }
    try beginOverwriting(states.records(of: shards))
  }

  /// From now on these shards tell the writes of clients from the expiry of fields.
  private func beginOverwriting(_ records: [TransferClient.Record]) throws(Failure) {
    guard name.isReplacing else { return }
    _ = try client.add(records.map { ($0, RestoreTally.overwritingFlag) })
  }

  private func store(_ keys: any RestoreSource, _ states: [ShardRestore]) throws(Failure)
    -> RestoreRun
  {
    let layout = client.configuration.layout
    let queue = RestoreQueue(layout, states, isReplacing: name.isReplacing, entryBytes: entryBytes)
    let requests = RestoreRequests(queue, patience: client.patience, rate: rate, now: client.now)
    var run = RestoreRun(keys, requests, progress, client) { name.includes($0.key, in: layout) }
    do {
      try run.run()
    } catch {
      throw Failure(
        error.code,
        "\(error.message)\nStored so far: \(counted(run.totals.stored)). "
          + "Run the same command again to continue.")
    }
    return run
  }

  private func finish(_ result: RestoreResult, _ states: [ShardRestore], sourceKeys: Int)
    throws(Failure) -> RestoreResult
  {
    guard result.totals.keys == sourceKeys else {
      progress.remove()
      throw Failure(
        .damagedData,
        "the source has \(counted(sourceKeys)), but \(grouped(result.totals.keys)) are accounted "
          + "for. Run the command again, which starts from the beginning.")
    }
    var result = result
    result.hasScripts = try client.load(scripts)
    // Otherwise the same command can try the scripts again, although the cluster has keys now.
    if result.hasScripts || name.prefix != nil {
      progress.remove()
      // The restore is complete, even if the user interrupts this.
      try? client.endRecords(states)
    }
    return result
  }

  /// Asks all shards. If one keeps no records, or has no id, no audit has a tally.
  private func audit(_ ids: [UInt64?]) throws(Failure) -> [ShardAudit] {
    let records = Array(zip(client.shards, ids.compactMap(\.self)))
    if case let audits = try client.audit(records).compactMap(\.self), audits.count == ids.count {
      return audits
    }
    let results = try client.results(of: client.shards.map { .keyspace(.restoreTicket, of: $0) })
    return try zip(client.shards, results).map { shard, result throws(Failure) in
      switch result {
      case .success(.restore(.ticket(let ticket))): return ShardAudit(ticket, nil)
      case .success: throw .unexpectedAnswer
      case .failure(let error) where error.isOfOlderGroup:
        throw Failure(
          .no,
          "the group of shard \(shard) cannot restore backups yet: upgrade all nodes, then run "
            + "'shardkv-cli upgrade --confirm'. Nothing was stored.")
      case .failure(let error): throw Failure("cannot ask shard \(shard)", error)
      }
    }
  }

  private func raiseRevisions(above least: UInt64) throws(Failure) {
    // This compacts the history of namespaces, so the others are spared if only one is restored.
    let shards = name.only.map { [client.configuration.layout.shard(of: $0)] } ?? client.shards
    let requests = shards.map { ClerkOperation.keyspace(.raiseRevisions(above: least), of: $0) }
    // Groups with an older feature level have no revisions.
    for case .failure(let error) in try client.results(of: requests) where !error.isOfOlderGroup {
      throw Failure("nothing was stored", error)
    }
  }
}
