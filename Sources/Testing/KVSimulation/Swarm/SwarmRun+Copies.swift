import KVBasics
import KVClerk
import KVEtcdMessages
import KVShardMap

/// Restores so many folders of a group from copies, in a healthy cluster, that writes may be lost.
/// The cluster must report every loss, and the group must continue.
extension SwarmRun {
  private struct Written {
    var key: [UInt8]
    var value: [UInt8]
  }

  func putBackCopies() {
    var generator = SeededGenerator(seed: options.seed ^ 0xC0_71E5)
    let position = 1 + generator.next(in: 0..<(cluster.plan.groups.count - 1))
    let group = cluster.plan.groups[position].id
    let replicas = cluster.intactMembers(of: position)
    let shards = cluster.leader(of: group)?.node?.shardReports().filter(\.isOwned).map(\.shard)
    let keys = (0..<200).map { Array("copied\($0)".utf8) }.filter { [self] in
      shards?.contains(cluster.plan.layout.shard(of: $0)) ?? false
    }
    guard replicas.count == cluster.plan.groups[position].members.count, !keys.isEmpty else {
      return
    }
    write("before", to: keys.prefix(3))
    let copies = replicas.map { $0.host.disk.afterLosingEverythingUnsynced() }
    // The terms may have increased since the copies were made.
    if generator.chance(0.3), let leader = cluster.leader(of: group) { restart([leader]) }
    var written = write("after", to: keys.prefix(generator.next(in: 1...6)))
    let tokens: [(NamespaceName, Int64)] = (shards ?? []).prefix(2).compactMap(spareNamespace).map {
      ($0, takeToken(in: $0))
    }
    if generator.chance(0.5) { written += moveShards(of: group, &generator) }
    simulator.run(until: simulator.now + 500_000_000)

    // If all replicas were restored without a trace, none of them could know it.
    let isNoticed = generator.chance(0.5)
    let count = generator.next(in: 1...(isNoticed ? replicas.count : max(1, replicas.count - 1)))
    var chosen = Array(replicas.indices)
    while chosen.count > count { chosen.remove(at: generator.next(in: 0..<chosen.count)) }
    if !isNoticed, 2 * count < replicas.count, replicas.count > 1 {
      // The leader is not restored, so that it can contradict the others.
      let leader = cluster.leader(of: group)?.host.index
      chosen.removeAll { replicas[$0].host.index == leader }
    }
    if !isNoticed, chosen.isEmpty || !knowsEverything(replicas, except: chosen) { return }
    let names = chosen.map { replicas[$0].host.name }
    simulator.trace("\(names) are restored from copies\(isNoticed ? "" : ", and cannot tell")")
    counters[.groupsPutBack] += 1
    cluster.stopWatching(position)
    let told = cluster.toldOfCopies
    for place in chosen {
      let host = replicas[place].host
      simulator.crash(host, losesUnsynced: false, silently: generator.chance(0.5))
      simulator.putBack(copies[place], on: host, isNoticed: isNoticed)
    }
    if !isNoticed { for replica in replicas { replica.host.mayBeContradicted = true } }
    if isNoticed, generator.chance(0.5) { restart(replicas.filter(\.host.isUp)) }
    simulator.run(until: simulator.now + UInt64(generator.next(in: 0...1_500)) * 1_000_000)
    for place in chosen { simulator.start(replicas[place].host) }

    writeAgain(to: keys[keys.count - 1])
    check(written, of: group, toldBefore: told)
    // A majority that cannot tell serves clients before it hears of the loss.
    for (name, token) in tokens where isNoticed || 2 * chosen.count < replicas.count {
      takeToken(in: name, above: token, after: "a recovery")
    }
    wait("rest after copies were restored", nil, patience: 2 * Self.recoveryTime) { [self] in
      cluster.disagreement(among: cluster.plan.groups.dropFirst().map(\.id)) == nil
    }
  }

  /// Whether one of the replicas that keep their disks knows the newest committed entry, so that it
  /// can contradict the others.
  private func knowsEverything(
    _ replicas: [SimulatedCluster.Replica], except restored: [Int]
  ) -> Bool {
    let commits = replicas.map { $0.node?.observation.commitIndex ?? .zero }
    let kept = commits.indices.filter { !restored.contains($0) }.map { commits[$0] }
    return kept.max() == commits.max()
  }

  /// Moves one shard to the group and one away from it, which the copies do not know.
  /// - Returns: a write to the first shard, which the group alone has afterwards.
  private func moveShards(of group: GroupID, _ generator: inout SeededGenerator) -> [Written] {
    let held = heldShards()
    guard let own = held.first(where: { $0.group == group })?.shards, let gone = own.last,
      let other = held.first(where: { $0.group != group && !$0.shards.isEmpty })
    else { return [] }
    let arriving = other.shards[0]
    let key = (0..<10_000).lazy.map { Array("moved\($0)".utf8) }.first { [self] in
      cluster.plan.layout.shard(of: $0) == arriving
    }
    let written = write("moved", to: [key].compactMap(\.self))
    var haveMoved = false
    administrator.insist(on: [.move(arriving, to: group), .move(gone, to: other.group)]) {
      haveMoved = true
    }
    wait("two moves before copies are restored", nil) { haveMoved }
    simulator.run(until: simulator.now + UInt64(generator.next(in: 0...3_000)) * 1_000_000)
    return written
  }

  private func restart(_ replicas: [SimulatedCluster.Replica]) {
    for replica in replicas {
      simulator.crash(replica.host, losesUnsynced: true, silently: false)
      simulator.start(replica.host)
    }
  }

  /// Writes to keys with a new client, which has no session yet.
  @discardableResult
  private func write(_ word: String, to keys: some Sequence<[UInt8]>) -> [Written] {
    let client = cluster.addClient()
    return keys.map { key in
      let value = Array("\(word) \(simulator.now)".utf8)
      run(.write(key: key, .put(value: value)), by: client, "a write \(word) copies were restored")
      return Written(key: key, value: value)
    }
  }

  /// The first write after the restore. The leader of the lost history may still issue its session,
  /// which the group's older clock refuses as one from the future. The outcome is then unknown, and
  /// the next write must succeed.
  private func writeAgain(to key: [UInt8]) {
    guard simulator.failure == nil else { return }
    let client = cluster.addClient()
    let what = "a write after copies were restored"
    let write = ClerkOperation.write(key: key, .put(value: Array("again \(simulator.now)".utf8)))
    var found: ClerkOutcome?
    cluster.submit(write, by: client, timeout: Self.recoveryTime) { found = $0 }
    wait(what, nil, patience: 2 * Self.recoveryTime) { found != nil }
    if case .failed(let error)? = found, error.message.hasPrefix("its session expired") {
      run(write, by: client, what)
    } else if let found {
      require(found, what, "a group with copies")
    }
  }

  @discardableResult
  private func run(
    _ operation: ClerkOperation, by client: SimulatedCluster.Client, _ what: String
  ) -> ClerkOutcome? {
    var found: ClerkOutcome?
    guard simulator.failure == nil else { return nil }
    cluster.submit(operation, by: client, timeout: Self.recoveryTime) { [unowned self] outcome in
      require(outcome, what, "a group with copies")
      found = outcome
    }
    wait(what, nil, patience: 2 * Self.recoveryTime) { found != nil }
    return found
  }

  private func check(_ written: [Written], of group: GroupID, toldBefore: Int) {
    let client = cluster.addClient()
    let missing = written.filter { write in
      guard let outcome = run(.get(key: write.key), by: client, "a read") else { return false }
      guard case .happened(.value(let value, _)) = Observed(outcome) else { return true }
      return value != write.value
    }
    guard simulator.failure == nil else { return }
    guard let first = missing.first else { return }
    counters[.writesLostToCopies] += missing.count
    let key = RegisterOperation.text(first.key)
    // The group may report it a moment after clients have noticed the loss.
    let news = "a report that group \(group) lost a write of key \(key) because of restored copies"
    wait(news, nil) { [self] in cluster.toldOfCopies > toldBefore }
    // After some time, the status of a replica must report it, too.
    wait("a status that reports that a group continued from copies", nil) { [self] in
      cluster.replicas(of: group).contains { replica in
        guard let status = replica.node?.status() else { return false }
        return status.copied != nil
          || status.counters.contains {
            ["contradictions", "statesDiffered"].contains($0.name) && $0.value > 0
          }
      }
    }
  }
}
