import KVBasics
import KVClerk
import KVKeyFiles
import KVKeyspace
import KVShardCommands
import KVShardMap
import KVStoreRequests

/// The records in which shards count what a restore or an import has stored.
extension TransferClient {
  typealias Record = (shard: ShardID, id: UInt64)

  /// What the shards know, in the same order; `nil` for a group below feature level 7.
  func audit(_ records: [Record]) throws(Failure) -> [ShardAudit?] {
    let found = try results(of: records.map { .keyspace(.restoreAudit($0.id), of: $0.shard) })
    return try zip(records, found).map { record, result throws(Failure) in
      switch result {
      case .success(.restore(.audit(let ticket, let tally))): return ShardAudit(ticket, tally)
      case .success: throw .unexpectedAnswer
      case .failure(let error) where error.isOfOlderGroup: return nil
      case .failure(let error): throw Failure("cannot check shard \(record.shard)", error)
      }
    }
  }

  /// Adds bits of ``RestoreTally/databases`` to records, which are created if necessary.
  /// - Returns: the shards that have done so: all but those below feature level 7.
  func add(_ changes: [(record: Record, databases: UInt64)]) throws(Failure) -> [ShardID] {
    var (open, done) = (changes, [ShardID]())
    while !open.isEmpty {
      let known = zip(open, try audit(open.map(\.record))).compactMap { one, audit in
        audit.map { (change: one, ticket: $0.ticket) }
      }
      let requests = try known.map { one throws(Failure) in
        try change(one.change.record, databases: one.change.databases, one.ticket)
      }
      open = []
      for (one, result) in zip(known.map(\.change), try results(of: requests)) {
        switch result {
        case .success(.restore(.done)): done.append(one.record.shard)
        case .success(.restore(.expired)): open.append(one)
        case .success: throw .unexpectedAnswer
        case .failure(let error): throw Failure("cannot write to shard \(one.record.shard)", error)
        }
      }
    }
    return done
  }

  /// The entry that adds databases to a record, or with 0 removes it.
  /// - Parameter ticket: one whose session is unused.
  private func change(_ record: Record, databases: UInt64, _ ticket: RestoreTicket) throws(Failure)
    -> ClerkOperation
  {
    let entry = RestoredKeys.Builder(isTracked: true).entry(
      ticket, number: 1, first: 1, isReplacing: false,
      tracking: RestoredKeys.Tracking(record.shard, id: record.id, databases: databases))
    do {
      return .store(.restore(try RestoredKeys(entry: entry)), at: record.shard)
    } catch {
      throw Failure(.internalError, "cannot encode the record of a restore: \(error)")
    }
  }

  /// Tries once to remove records. Those that stay expire by themselves.
  func endRecords(_ records: [Record]) throws(Failure) {
    let audits = try outcomes(
      of: records.map { .keyspace(.restoreAudit($0.id), of: $0.shard) }, timeout: timeout)
    var removals: [ClerkOperation] = []
    for (record, outcome) in zip(records, audits) {
      guard case .success(.restore(.audit(let ticket, let tally))) = try outcome.storeResult(),
        tally.databases != 0
      else { continue }
      removals.append(try change(record, databases: 0, ticket))
    }
    _ = try outcomes(of: removals, timeout: timeout)
  }

  /// - Parameter states: by shard.
  func endRecords(_ states: [ShardRestore]) throws(Failure) {
    try endRecords(states.records(of: states.indices))
  }
}

extension [ShardRestore] {
  /// The records of these shards, if the restore is tracked.
  func records(of shards: some Sequence<Int>) -> [TransferClient.Record] {
    shards.compactMap { shard in self[shard].id.map { (ShardID(shard), $0) } }
  }
}
