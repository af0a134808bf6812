import KVBasics
import KVClerk
import KVRESP
import KVShardMap
import KVWire

/// What happens around the transactions of Redis clients while nothing fails by chance: clients
/// leave, a node joins, a group leaves.
extension SwarmRun {
  typealias Holder = (group: GroupID, shards: [ShardID])

  func useRedisPorts() {
    var generator = SeededGenerator(seed: ~options.seed)
    var areEqual = false
    let groups = cluster.plan.groups.dropFirst().map(\.id)
    administrator.insist(on: groups.map { .weight($0, 1) }) { areEqual = true }
    wait("equal weights", nil) { areEqual }
    wait("rest with equal weights", nil, whileGroupsCatchUp: true) { [self] in
      cluster.disagreement(among: groups) == nil
    }
    var holders = heldShards().filter { !$0.shards.isEmpty }
    guard holders.count > 1, simulator.failure == nil else { return }
    holders.swapAt(0, generator.next(in: holders.indices))
    if !options.onlyPipelines { leaveWorkers(holders, &generator) }
    if !options.onlyPipelines, simulator.failure == nil { leaveDuringPause(holders, &generator) }
    if simulator.failure == nil { popTogether(holders, &generator) }
    if simulator.failure == nil { sendPipelines(holders, &generator) }
    if options.onlyPipelines {
      if simulator.failure == nil { waitTogether(holders, &generator) }
      if simulator.failure == nil { WaiterOrder(self, holders).run() }
      return interruptPipelines(holders, &generator)
    }
    if simulator.failure == nil { askEmptyNode(holders, &generator) }
    if simulator.failure == nil, holders.count > 2 { retireGroup(holders, &generator) }
  }

  /// Workers that wait for the queues of two groups leave. Jobs that come later must stay.
  private func leaveWorkers(_ holders: [Holder], _ generator: inout SeededGenerator) {
    let queues = holders.prefix(2).map { key("queue", of: $0) }
    let workers = (0..<generator.next(in: 20...80)).map { _ in
      client(of: holders[generator.next(in: holders.indices)].group, &generator)
    }
    for worker in workers { worker.repeat { ["BRPOP \(queues[0]) \(queues[1]) 0.05"] } }
    pass(milliseconds: generator.next(in: 1...300))
    for worker in workers { worker.leave() }
    counters[.workersLeft] += workers.count
    // The news must reach the client's node, and from there the coordinator.
    pass(milliseconds: 20)
    let (producer, queue) = (client(of: holders[1].group, &generator), queues[1])
    guard ask(producer, "LPUSH \(queue) 1 2 3") == .integer(3) else { return }
    pass(milliseconds: 2_500)
    if case .integer(let left)? = ask(producer, "LLEN \(queue)"), left != 3 {
      simulator.fail(.wrongResult, "workers that had left took \(3 - left) of 3 jobs")
    }
  }

  /// Workers leave while their coordinator waits for the group with the jobs, which must stay.
  private func leaveDuringPause(_ holders: [Holder], _ generator: inout SeededGenerator) {
    // The group with the lowest shard coordinates.
    let pair = holders.prefix(2).sorted { $0.shards[0] < $1.shards[0] }
    let queues = pair.map { key("paused", of: $0) }
    let producer = client(of: pair[1].group, &generator)
    guard ask(producer, "LPUSH \(queues[1]) 1 2 3") == .integer(3) else { return }
    let hosts = cluster.replicas(of: pair[1].group).map(\.host).filter(\.isUp)
    for host in hosts { simulator.pause(host) }
    let workers = (0..<3).map { _ in client(of: pair[0].group, &generator) }
    for worker in workers { worker.send(["BRPOP \(queues[0]) \(queues[1]) 0"]) }
    pass(milliseconds: generator.next(in: 5...30))
    for worker in workers { worker.leave() }
    pass(milliseconds: 20)
    for host in hosts { simulator.resume(host) }
    pass(milliseconds: 500)
    if case .integer(let left)? = ask(producer, "LLEN \(queues[1])"), left != 3 {
      simulator.fail(.wrongResult, "workers that left during a pause took \(3 - left) of 3 jobs")
    }
  }

  /// A new node gets MSETs before its group has sent it the log. Nobody may see half of one.
  private func askEmptyNode(_ holders: [Holder], _ generator: inout SeededGenerator) {
    let pair = holders.prefix(2).map { key("pair", of: $0) }
    guard let position = cluster.plan.groups.firstIndex(where: { $0.id == holders[0].group })
    else { return }
    let reader = client(of: holders[1].group, &generator)
    reader.repeat({ Self.reading(pair) }, all: { [unowned self] in checkEqual($0.last, pair) })
    let joiner = cluster.addJoiner(to: position)
    simulator.start(joiner.host)
    pass(milliseconds: 100)
    var isAnswered = false
    let writes = (0..<10).map { "MSET \(pair[0]) \($0) \(pair[1]) \($0)" }
    SwarmRedisClient(of: joiner, simulator).send(writes) { _ in isAnswered = true }
    counters[.emptyNodesAsked] += 1
    pass(milliseconds: generator.next(in: 0...200))
    change(position, .add(joiner.member))
    wait("the answers of a new node", nil) { isAnswered }
    reader.leave()
    change(position, .remove(joiner.member.id))
    simulator.crash(joiner.host, losesUnsynced: false, silently: false)
  }

  /// A group crashes in the middle of transactions with another one, which then leaves. That one is
  /// stopped as soon as it has handed over its shards, and must not be missed.
  private func retireGroup(_ holders: [Holder], _ generator: inout SeededGenerator) {
    let (leaver, crasher, heir) = (holders[0], holders[1], holders[2])
    let onlyReads = generator.chance(0.5)
    let order = generator.chance(0.5) ? [leaver, crasher] : [crasher, leaver]
    let pairs = (0..<4).map { number in order.map { key("last\(number)", of: $0) } }
    let clients = pairs.map { pair in
      let client = client(of: order[0].group, &generator)
      var count = 0
      client.repeat {
        count += 1
        return onlyReads ? Self.reading(pair) : ["MSET \(pair[0]) \(count) \(pair[1]) \(count)"]
      }
      return client
    }
    pass(milliseconds: generator.next(in: 100...400))
    let crashed = stop(crasher.group)
    for client in clients { client.leave() }
    pass(milliseconds: generator.next(in: 0...4_000))
    let moves = leaver.shards.map { ControlCommand.move($0, to: heir.group) }
    administrator.insist(on: moves) {}
    func hasHandedOver() -> Bool {
      cluster.leader(of: leaver.group)?.node?.shardReports().isEmpty ?? false
    }
    // Its locks and decisions may make the group wait for the one that is down.
    for _ in 0..<100 where !hasHandedOver() { pass(milliseconds: 50) }
    let isEarly = hasHandedOver()
    if !isEarly { for replica in crashed { simulator.start(replica.host) } }
    wait("group \(leaver.group) to hand over its shards", nil, until: hasHandedOver)
    var hasLeft = false
    administrator.insist(on: [.leave([leaver.group], force: false)]) { hasLeft = true }
    wait("group \(leaver.group) to leave", nil) { hasLeft }
    _ = stop(leaver.group)
    counters[.groupsRetired] += 1
    if isEarly { for replica in crashed { simulator.start(replica.host) } }
    wait("the locks and decisions for group \(leaver.group), which has left, to end", nil) {
      [self] in
      let leader = cluster.leader(of: crasher.group)?.node
      return leader?.observation.isReadyToServe == true && leader?.hasTransactions == false
    }
    let reader = client(of: heir.group, &generator)
    for pair in pairs { checkEqual(ask(reader, Self.reading(pair)), pair) }
  }

  private static func reading(_ pair: [String]) -> [String] {
    ["MULTI"] + pair.map { "GET \($0)" } + ["EXEC"]
  }

  private func checkEqual(_ reply: RESPReply?, _ pair: [String]) {
    guard case .array(let values)? = reply, values.first != values.last else { return }
    simulator.fail(.wrongResult, "\(pair) are written together, but contain \(values)")
  }

  /// A name in the group's first shard. The first byte may choose the shard.
  func key(_ name: String, of holder: Holder) -> String {
    let names = (0..<10_000).lazy.map { "\(Unicode.Scalar(UInt8(65 + $0 % 26)))\(name)-\($0)" }
    let layout = cluster.plan.layout
    guard let key = names.first(where: { layout.shard(of: Array($0.utf8)) == holder.shards[0] })
    else { fatalError("no name is in shard \(holder.shards[0])") }
    return key
  }

  func client(of group: GroupID, _ generator: inout SeededGenerator) -> SwarmRedisClient {
    let replicas = cluster.voters(of: group)
    return SwarmRedisClient(of: replicas[generator.next(in: replicas.indices)], simulator)
  }

  /// The reply to the last command. The commands are repeated while nothing was changed.
  func ask(_ client: SwarmRedisClient, _ lines: String...) -> RESPReply? {
    ask(client, lines)
  }

  func ask(_ client: SwarmRedisClient, _ lines: [String]) -> RESPReply? {
    var answer: RESPReply??
    func send() {
      client.send(lines) { reply in
        if case .error(let text, _)? = reply, text.starts(with: "TRYAGAIN".utf8) { return send() }
        answer = .some(reply)
      }
    }
    send()
    wait("the answer to \(lines)", nil) { answer != nil }
    return answer ?? nil
  }

  /// Changes the members of a group, and waits until that is committed.
  private func change(_ position: Int, _ command: MembershipCommand) {
    let group = cluster.plan.groups[position]
    let record = GroupRecord(identity: group.identity, membershipIndex: 0, replicas: group.members)
    let before = cluster.watches[position].memberships.current
    wait("the \(command)", nil) { [self] in
      guard cluster.watches[position].memberships.current == before else { return true }
      if !administrator.isBusy {
        administrator.ask(.membership(group.id, record, command)) { _ in }
      }
      return false
    }
    wait("the answer to the \(command)", nil) { [self] in !administrator.isBusy }
  }

  private func stop(_ group: GroupID) -> [SimulatedCluster.Replica] {
    simulator.trace("group \(group) is down")
    let replicas = cluster.replicas(of: group).filter(\.host.isUp)
    for replica in replicas { simulator.crash(replica.host, losesUnsynced: false, silently: false) }
    return replicas
  }

  func pass(milliseconds: Int) {
    simulator.run(until: simulator.now + UInt64(milliseconds) * nanosecondsPerMillisecond)
  }
}
