import KVBasics
import KVRESP

/// Commands of Redis clients that share requests and locks.
extension SwarmRun {
  /// A pipeline counts keys up in their order, and others read them backwards or back them up,
  /// while a shard moves away and back. With the order `all`, nobody may see a later write without
  /// the earlier ones.
  func sendPipelines(_ holders: [Holder], _ generator: inout SeededGenerator) {
    let keys = (0..<6).map { key("order\($0)", of: holders[$0 % holders.count]) }
    let clients = (0..<3).map { _ in
      client(of: holders[generator.next(in: holders.indices)].group, &generator)
    }
    var (count, hasFailed) = (0, false)
    clients[0].repeat(
      {
        count += 1
        return keys.map { "SET \($0) \(count)" }
      }, all: { if $0.contains(where: \.isError) { hasFailed = true } })
    var wrong: [Int]?
    func check(_ values: [[UInt8]?]) {
      let numbers = values.map { Int(String(decoding: $0 ?? [], as: UTF8.self)) ?? 0 }
      if numbers != numbers.sorted() { wrong = numbers }
    }
    for reader in clients.dropFirst() {
      reader.repeat(
        { keys.reversed().map { "GET \($0)" } },
        all: { check($0.filter { !$0.isError }.map(\.bulkBytes)) })
    }
    let backups = SwarmBackups(cluster, options, notes: .init(), generator: generator.fork())
    backups.check = { found in check(keys.reversed().map { found[Array($0.utf8)] }) }
    if options.onlyPipelines, generator.chance(0.5) { backups.begin() }
    pipelineBackups = backups
    defer { backups.isStopping = true }
    let counters = (0..<3).map { countOwnKeys("own\($0)", holders, &generator) }
    pass(milliseconds: generator.next(in: 50...200))
    for group in generator.chance(0.5) ? [holders[1].group, holders[0].group] : [] {
      administrator.insist(on: [.move(holders[0].shards[0], to: group)]) {}
      wait("the move to group \(group)", nil) { [self] in
        !administrator.isBusy
          && heldShards().filter { $0.shards.contains(holders[0].shards[0]) }.map(\.group) == [
            group
          ]
      }
    }
    for client in clients + counters { client.leave() }
    // A write that has failed leaves its key behind the others.
    if let wrong, !hasFailed, options.pipelineOrder == .all, simulator.failure == nil {
      simulator.fail(.wrongResult, "a pipeline's keys were \(wrong), from the last to the first")
    }
  }

  /// A group, or only its leader, crashes or freezes in the middle of pipelines, and comes back.
  func interruptPipelines(_ holders: [Holder], _ generator: inout SeededGenerator) {
    guard simulator.failure == nil else { return }
    let clients = (0..<3).map { countOwnKeys("hit\($0)", holders, &generator) }
    pass(milliseconds: generator.next(in: 10...60))
    let group = holders[generator.next(in: holders.indices)].group
    let (hitsAll, freezes) = (generator.chance(0.6), generator.chance(0.3))
    let hosts = cluster.replicas(of: group).map(\.host).filter {
      $0.isUp && (hitsAll || $0 === cluster.leader(of: group)?.host)
    }
    for host in hosts {
      if freezes {
        simulator.pause(host)
      } else {
        simulator.crash(host, losesUnsynced: true, silently: false)
      }
    }
    for client in clients { client.roundsLeft = min(client.roundsLeft, 6) }
    pass(milliseconds: generator.next(in: 500...6_000))
    for host in hosts { if freezes { simulator.resume(host) } else { simulator.start(host) } }
    wait("the last pipelines and their locks", nil) { [self] in
      clients.allSatisfy { $0.roundsLeft == 0 }
        && holders.allSatisfy { cluster.leader(of: $0.group)?.node?.hasTransactions == false }
    }
    for client in clients { client.leave() }
    // The next step stops a follower, and the others must then be a quorum.
    wait("the replicas of group \(group) to count again", nil) { [self] in
      !cluster.voters(of: group).contains(where: cluster.isInDoubt)
    }
  }

  /// A client whose pipelines increment and read keys that nobody else uses. With either order,
  /// each reply follows from the one before it for the same key.
  private func countOwnKeys(_ name: String, _ holders: [Holder], _ generator: inout SeededGenerator)
    -> SwarmRedisClient
  {
    let keys = holders.map { key(name, of: $0) }
    let steps = (0..<12).map { _ in
      (key: generator.next(in: keys.indices), adds: generator.next(in: 0...1))
    }
    // An increment whose outcome is unknown may still take effect later.
    var counts = keys.map { _ in (least: 0, most: 0) }
    let client = client(of: holders[generator.next(in: holders.indices)].group, &generator)
    client.repeat(
      { steps.map { "\($0.adds == 1 ? "INCR" : "GET") \(keys[$0.key])" } },
      all: { [unowned self] replies in
        for (step, reply) in zip(steps, replies) {
          if case .error(let text, _) = reply {
            if !text.starts(with: "TRYAGAIN".utf8) { counts[step.key].most += step.adds }
            continue
          }
          let possible = counts[step.key].least + step.adds...counts[step.key].most + step.adds
          let found = possible.first {
            [.integer(Int64($0)), $0 == 0 ? .null : .bulk("\($0)")].contains(reply)
          }
          guard let found else {
            return simulator.fail(.wrongResult, "\(keys[step.key]) is \(possible), not \(reply)")
          }
          counts[step.key] = (found, possible.upperBound)
        }
      })
    return client
  }

  /// Many workers pop from the queues of two groups. They must get the first jobs, each once.
  func popTogether(_ holders: [Holder], _ generator: inout SeededGenerator) {
    let queues = holders.prefix(2).map { key("jobs", of: $0) }
    let (urgent, workers) = (generator.next(in: 1...30), generator.next(in: 4...40))
    let each = 48 / workers
    let producer = client(of: holders[0].group, &generator)
    for (queue, jobs) in zip(queues, [0..<urgent, urgent..<50]) {
      let line = "RPUSH \(queue) " + jobs.map(String.init).joined(separator: " ")
      guard ask(producer, line) == .integer(Int64(jobs.count)) else { return }
    }
    var (replies, clients) = ([RESPReply](), [SwarmRedisClient]())
    let both = queues.joined(separator: " ")
    for _ in 0..<workers {
      let worker = client(of: holders[generator.next(in: holders.indices)].group, &generator)
      // There are enough jobs, so none may wait.
      let line = generator.chance(0.7) ? "BLPOP \(both) 0.001" : "LMPOP 2 \(both) LEFT"
      worker.roundsLeft = each
      worker.repeat({ [line] }, all: { replies += $0 })
      clients.append(worker)
    }
    wait("the jobs of \(workers) workers", nil) { clients.allSatisfy { $0.roundsLeft == 0 } }
    for client in clients { client.leave() }
    func job(_ reply: RESPReply?) -> Int {
      if case .array(let parts)? = reply { return job(parts.last) }
      return Int(String(decoding: reply?.bulkBytes ?? [], as: UTF8.self)) ?? -1
    }
    guard simulator.failure == nil, replies.count(where: { !$0.isError }) == workers * each else {
      return
    }
    if case let jobs = replies.map(job).sorted(), jobs != Array(0..<workers * each) {
      simulator.fail(.wrongResult, "\(workers) workers have got the jobs \(jobs)")
    }
  }

  /// Idle workers of one node wait for the same queues, and jobs come one by one to another group.
  /// Each job must wake a worker, long before the workers would try again by themselves.
  func waitTogether(_ holders: [Holder], _ generator: inout SeededGenerator) {
    let queues = holders.prefix(2).map { key("idle", of: $0) }
    let producer = client(of: holders[1].group, &generator)
    let nodes = cluster.voters(of: holders[0].group)
    let (node, jobs) = (nodes[generator.next(in: nodes.indices)], 6)
    var served = 0
    let workers = (0..<jobs + generator.next(in: 0...10)).map { _ in
      let worker = SwarmRedisClient(of: node, simulator)
      // An attempt fails if it meets a connection that an earlier crash has broken.
      worker.repeat(
        { ["BRPOP \(queues[0]) \(queues[1]) 0"] },
        all: { [unowned worker] replies in
          if case .array? = replies.first { (served, worker.roundsLeft) = (served + 1, 0) }
        })
      return worker
    }
    defer { for worker in workers { worker.leave() } }
    var late = 0
    for job in 1...jobs {
      pass(milliseconds: generator.next(in: 20...100))
      guard ask(producer, "LPUSH \(queues[1]) \(job)") == .integer(1) else { return }
      let limit = simulator.now + 700 * nanosecondsPerMillisecond
      wait("a worker for job \(job)", nil) { served == job || simulator.now > limit }
      guard served < job else { continue }
      late += 1
      wait("a late worker for job \(job)", nil) { served == job }
    }
    // One may be late because of an election.
    if late > 1, simulator.failure == nil {
      simulator.fail(.noProgress, "\(late) of \(jobs) jobs were left beside waiting workers")
    }
  }
}
