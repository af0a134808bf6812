import Basics
import Clerk
import KeyFiles
import ShardKV
import ShardMap
import StoreRequests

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

  /// The entry that adds databases to a record, or with 0 removes it.
  /// - Parameter ticket: one whose session is unused.
  func change(_ record: Record, databases: UInt64, _ ticket: RestoreTicket) throws(Failure)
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
    try endRecords(zip(shards, states).compactMap { shard, state in state.id.map { (shard, $0) } })
  }
}
