import KVBackup
import KVBasics
import KVClerk
import KVShardMap
import KVWire

/// Makes one backup: at one moment if it can, and from the beginning again if that moment is lost.
package struct BackupJob {
  package enum Consistency { case oneMoment, oneMomentIfPossible, shardByShard }

  /// Stores a file of the backup, in the place of an earlier one with the same name. It may
  /// run in another thread.
  package typealias Writer = (_ name: String, _ bytes: [UInt8]) throws(Failure) -> Void

  package var consistency = Consistency.oneMomentIfPossible
  /// The backups that this one continues; `nil`: it is a full one.
  package var before: BackupChain?
  /// Bytes per second; 0: slow down only while clients write.
  package var rate: UInt64 = 0
  /// Whether to leave out unavailable shards instead of failing.
  package var isPartial = false
  /// What the replicas have just reported, to choose among them.
  package var replicas: [(address: String, status: NodeStatus)] = []

  private let client: TransferClient
  private let cluster: ClusterID
  private let id: BackupID
  private let write: Writer

  package init(_ client: TransferClient, of cluster: ClusterID, write: @escaping Writer) {
    (self.client, self.cluster, self.write) = (client, cluster, write)
    id = BackupID(rawValue: max(1, client.host.randomNumber()))
  }

  /// Writes the parts, and returns the manifest. Throws if a shard cannot be read, or if its copy
  /// differs from what its source has counted.
  package func run() throws(Failure) -> BackupManifest {
    let (first, began) = (client.configuration, client.host.now.wall)
    let run = try readShards()
    var manifest = BackupManifest(
      backup: id, base: before?.newest.backup, cluster: cluster, layout: first.layout,
      configuration: first.number, configurationMadeAt: first.madeAt, began: began,
      ended: client.host.now.wall, program: programVersion,
      shards: run.done.sorted { $0.shard < $1.shard }.map { shard in
        if shard.isMissing { return shard }
        var shard = shard
        shard.recoveries = first.record(of: shard.group)?.recoveries ?? 0
        return shard
      })
    manifest.isOfOneMoment = run.cut != nil
    let unavailable = Set(manifest.shards.filter { $0.isMissing || $0.isOlder }.map(\.shard))
    manifest.scripts = try client.scripts(without: unavailable)
    if unavailable.isSuperset(of: client.configuration.shardOfEachGroup) {
      manifest.scripts = before?.newest.scripts ?? []
      client.host.say("Warning: the scripts and functions were not read: no group has a leader.")
    }
    return manifest
  }

  private func readShards() throws(Failure) -> BackupRun {
    if consistency == .shardByShard { return try read(nil) }
    var policy = CutPolicy(patience: client.patience, isPartial: isPartial, now: client.now)
    while true {
      let decision: CutPolicy.Decision
      switch try makeCut(pauseMilliseconds: policy.pauseMilliseconds) {
      case .failure(.refused(let reason)) where reason.code?.isDenial == true:
        throw Failure(.usage, "\(reason)")
      case .failure(let failure): decision = policy.decide(after: failure, now: client.now)
      case .success(let cut):
        let result = Result { () throws(Failure) in try read(cut) }
        try client.release(cut.operations(.release))
        let run = try result.get()
        guard let loss = run.lossOfCut else { return run }
        client.host.say("Starting again, because a part of the backup's moment is lost: \(loss)")
        decision = policy.decide(afterLoss: loss, now: client.now)
      }
      switch decision {
      case .giveUp(let reason) where consistency == .oneMoment:
        throw Failure(.unavailable, "cannot save all shards at one moment: \(reason)")
      case .giveUp(let reason):
        client.host.say(
          "Warning: \(reason). So the shards are saved at different moments, and the backup can "
            + "contain a part of a transaction.")
        return try read(nil)
      case .fail(let shard, let problem):
        throw Failure(.unavailable, BackupRun.unreadable(shard, problem))
      case .retry(let time): try client.pause(until: time)
      }
      try client.refreshConfiguration()
    }
  }

  private func makeCut(pauseMilliseconds: Int) throws(Failure) -> Result<ConsistentCut, CutFailure>
  {
    var attempt = CutAttempt(
      ticket: client.host.randomNumber(), client.configuration, pauseMilliseconds: pauseMilliseconds
    )
    while true {
      let answers = try client.outcomes(
        of: attempt.operations, timeout: TransferClient.roundTimeout)
      do {
        if let cut = try attempt.take(answers) { return .success(cut) }
      } catch {
        try client.release(attempt.releases)
        return .failure(error)
      }
    }
  }

  /// Reads until all shards are done, or the cut is lost.
  private func read(_ cut: ConsistentCut?) throws(Failure) -> BackupRun {
    let host = client.host
    // Nodes may still hold shards under the tickets of an earlier run.
    let seed = client.bugs.contains(.backupTicketsRepeat) ? id.rawValue : host.randomNumber()
    var run = BackupRun(
      id, client.configuration, before: before, rate: rate, patience: client.patience,
      isPartial: isPartial, seed: seed)
    run.cut = cut
    for (address, status) in replicas {
      run.note(address, leads: status.role == .leader, applied: status.appliedIndex.rawValue)
    }
    var waiting: [OperationID: ShardID] = [:]
    var refresh: OperationID?
    while !run.isDone, run.lossOfCut == nil {
      let keepAt = client.keep { run.keeps }
      for question in try run.takeQuestions(now: client.now) {
        let operation = ClerkOperation.redisAt(
          address: question.address, question.shard, work: question.request.encoded())
        waiting[host.submit(operation, timeout: BackupRun.questionNanoseconds)] = question.shard
      }
      // The last shards may just have been left out, and then no outcome would end the wait.
      if run.isDone { break }
      if run.wantsConfiguration, refresh == nil {
        refresh = host.submit(.query(nil), timeout: client.timeout)
      }
      for end in try client.turn(until: min(run.deadline, keepAt)) {
        if end.operation == refresh {
          refresh = nil
          client.learn(end.outcome)
          run.learn(client.configuration)
        } else if let shard = waiting.removeValue(forKey: end.operation) {
          let parts = try run.take(end.outcome, of: shard, now: client.now)
          for (name, bytes) in parts { try store(name, bytes, of: &run) }
        }
      }
      try client.checkInterruption()
      host.show { "\(sized(run.bytes)) read, \(fixed(run.share * 100, 0)) % of the shards" }
    }
    return run
  }

  private func store(_ name: String, _ bytes: [UInt8], of run: inout BackupRun) throws(Failure) {
    let began = client.now
    try client.write(keeping: { run.keeps }, { () throws(Failure) in try write(name, bytes) })
    run.excuse(nanoseconds: client.now - began)
  }
}
