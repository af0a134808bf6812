import KVBasics
import KVRESP

/// Commands of Redis clients that share requests and locks.
extension SwarmRun {
  /// A pipeline counts keys up in their order, and others read them backwards, while a shard moves
  /// away and back. With the order `all`, nobody may see a later write without the earlier ones.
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
    for reader in clients.dropFirst() {
      reader.repeat(
        { keys.reversed().map { "GET \($0)" } },
        all: { replies in
          let numbers = replies.filter { !$0.isError }.map {
            Int(String(decoding: $0.bulkBytes ?? [], as: UTF8.self)) ?? 0
          }
          if numbers != numbers.sorted() { wrong = numbers }
        })
    }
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
      simulator.fail(.wrongResult, "a pipeline has read \(wrong), from its last key to its first")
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
    // `nil`: an outcome is unknown.
    var counts: [Int?] = keys.map { _ in 0 }
    let client = client(of: holders[generator.next(in: holders.indices)].group, &generator)
    client.repeat(
      { steps.map { "\($0.adds == 1 ? "INCR" : "GET") \(keys[$0.key])" } },
      all: { [unowned self] replies in
        for (step, reply) in zip(steps, replies) {
          if case .error(let text, _) = reply {
            if !text.starts(with: "TRYAGAIN".utf8) { counts[step.key] = nil }
            continue
          }
          counts[step.key]? += step.adds
          guard let count = counts[step.key] else { continue }
          if ![.integer(Int64(count)), count == 0 ? .null : .bulk("\(count)")].contains(reply) {
            simulator.fail(.wrongResult, "\(keys[step.key]) is \(count), but has given \(reply)")
          }
        }
      })
    return client
  }

  /// Many workers pop once from the queues of two groups. They must get the first jobs, each once.
  func popTogether(_ holders: [Holder], _ generator: inout SeededGenerator) {
    let queues = holders.prefix(2).map { key("jobs", of: $0) }
    let (urgent, workers) = (generator.next(in: 1...20), generator.next(in: 10...40))
    let producer = client(of: holders[0].group, &generator)
    for (queue, jobs) in zip(queues, [0..<urgent, urgent..<50]) {
      let line = "RPUSH \(queue) " + jobs.map(String.init).joined(separator: " ")
      guard ask(producer, line) == .integer(Int64(jobs.count)) else { return }
    }
    var replies: [RESPReply?] = []
    let both = queues.joined(separator: " ")
    for _ in 0..<workers {
      let worker = client(of: holders[generator.next(in: holders.indices)].group, &generator)
      worker.send([generator.chance(0.5) ? "BLPOP \(both) 0" : "LMPOP 2 \(both) LEFT"]) {
        replies.append($0)
        worker.leave()
      }
    }
    wait("the jobs of \(workers) workers", nil) { replies.count == workers }
    func job(_ reply: RESPReply?) -> Int {
      if case .array(let parts)? = reply { return job(parts.last) }
      return Int(String(decoding: reply?.bulkBytes ?? [], as: UTF8.self)) ?? -1
    }
    guard simulator.failure == nil, replies.allSatisfy({ $0?.isError == false }) else { return }
    if case let jobs = replies.map(job).sorted(), jobs != Array(0..<workers) {
      simulator.fail(.wrongResult, "\(workers) workers have got the jobs \(jobs)")
    }
  }
}
