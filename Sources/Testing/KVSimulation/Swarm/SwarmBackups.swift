import KVBackup
import KVBasics
import KVClerk
import KVShardMap
import KVStoreRequests

/// Takes backups of one moment. Each must fit into the history of the transactors like a
/// transaction that reads all their keys.
final class SwarmBackups: SwarmUser {
  private let notes: SwarmTransactor.Notes
  /// Another check of the strings of each backup.
  var check: ([[UInt8]: [UInt8]]) -> Void = { _ in }
  private var began: UInt64 = 0
  private var found: [[UInt8]: [UInt8]] = [:]

  init(
    _ cluster: SimulatedCluster, _ options: SwarmOptions, notes: SwarmTransactor.Notes,
    generator: SeededGenerator
  ) {
    self.notes = notes
    super.init(cluster, options, generator: generator)
  }

  func begin() {
    pause(options.onlyPipelines ? 30 : 600) { [unowned self] in
      ask(.query(nil)) { [unowned self] outcome in
        guard case .reply(.configuration(let configuration, _, _)) = outcome, !isStopping else {
          return begin()
        }
        (began, found) = (cluster.simulator.now, [:])
        // The shorter pauses often end too early.
        let pause = generator.next(in: 5...CutRequest.pauseMillisecondsMax)
        proceed(CutAttempt(ticket: generator.next(), configuration, pauseMilliseconds: pause))
      }
    }
  }

  private func proceed(_ attempt: CutAttempt) {
    askAll(attempt.operations) { [unowned self] outcomes in
      var attempt = attempt
      do {
        guard let cut = try attempt.take(outcomes) else { return proceed(attempt) }
        read(0, of: cut, BackupQuestion(ticket: generator.next(), cut: cut.ticket))
      } catch {
        askAll(attempt.releases) { [unowned self] _ in begin() }
      }
    }
  }

  /// The requests leave at slightly different times, as from a busy machine.
  private func askAll(_ operations: [ClerkOperation], then: @escaping ([ClerkOutcome]) -> Void) {
    guard !operations.isEmpty else { return then([]) }
    var outcomes = [ClerkOutcome?](repeating: nil, count: operations.count)
    isBusy = true
    for (place, operation) in operations.enumerated() {
      after(milliseconds: generator.chance(0.3) ? generator.next(in: 0...60) : 0) {
        [unowned self] in
        cluster.submit(operation, by: client, timeout: Self.patience / 5) { [unowned self] in
          outcomes[place] = $0
          guard !outcomes.contains(nil) else { return }
          isBusy = false
          then(outcomes.compactMap(\.self))
        }
      }
    }
  }

  private func read(_ shard: Int, of cut: ConsistentCut, _ question: BackupQuestion) {
    guard shard < cut.holders.count else { return finish() }
    let work = StoreRequest.backup(question).encoded()
    ask(.redisAt(address: cut.holders[shard], ShardID(shard), work: work)) { [unowned self] in
      guard case .reply(.redis(let bytes)) = $0,
        case .backup(.piece(let piece))? = try? StoreResult(encoded: bytes)
      else { return askAll(cut.operations(.release)) { [unowned self] _ in begin() } }
      var reader = ByteReader(piece.records)
      while let record = try? BackupRecord(from: &reader) {
        if case .entry(let entry) = record { found[entry.key] = entry.value }
      }
      let ticket = piece.next == nil ? generator.next() : question.ticket
      read(
        piece.next == nil ? shard + 1 : shard, of: cut,
        BackupQuestion(ticket: ticket, after: piece.next, cut: cut.ticket))
    }
  }

  private func finish() {
    var record = AppendHistory.Transaction(token: "backup\(began) ", call: began)
    (record.fate, record.end) = (.committed, cluster.simulator.now)
    record.reads = (0..<options.transactionKeys).map(SwarmTransactor.key).map {
      ($0, String(decoding: found[Array($0.utf8)] ?? [], as: UTF8.self))
    }
    cluster.simulator.trace("\(record)")
    notes.history.transactions.append(record)
    if case let values = SwarmTransactor.linkedKeys.map({ found[$0] }), Set(values).count > 1 {
      cluster.simulator.fail(.wrongResult, "a backup has \(values) for keys that are always equal")
    }
    check(found)
    counters[.checkedBackups] += 1
    begin()
  }
}
