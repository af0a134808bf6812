import KVBasics
import KVShardMap
import KVWire

extension Clerk {
  /// Advances an operation until it is on a connection, or waits for a timer, a reply or another
  /// operation.
  mutating func advance(_ id: OperationID) {
    guard let slot = operations.slot(of: id), case .ready = operations.items[slot].state else {
      return
    }
    let work = operations.items[slot].work
    if userCount == 0, !work.isUser { return forget(id) }
    if case .user(.redis) = work, now.monotonic >= operations.items[slot].sendBy {
      return expire(id)
    }
    if let shard = routes.layout.flatMap({ work.leaderShard(in: $0) }), let route = routes[shard] {
      operations.items[slot].shard = shard
      guard isNumbered(id, work, slot) else { return }
      return post(id, .group(route.group, route.identity), at: route.endpoint)
    }
    guard let destination = destination(of: work, id), isNumbered(id, work, slot) else { return }
    let party = destination.party
    if party == .controllers, refreshing.owedSince == nil { refreshing.owedSince = now.monotonic }
    guard let endpoint = choose(party, destination, for: id) else {
      if operations[id]?.tried.isEmpty == false { return pauseAfterRound(id) }
      let addresses = destination.addresses
      let retryAt = addresses.compactMap { endpointIndex[$0].map { endpoints[$0].retryAt } }.min()
      return pause(id, until: max(retryAt ?? 0, now.monotonic + jitter(settings.pause)))
    }
    post(id, party, at: endpoint)
  }

  /// Gives a write its number; `false`: it waits for that.
  private mutating func isNumbered(_ id: OperationID, _ work: Pending.Work, _ slot: Int) -> Bool {
    guard let key = work.sessionKey(at: operations.items[slot].shard),
      case .none = operations.items[slot].write
    else { return true }
    return takeNumber(id, in: key)
  }

  /// Finds the party for an operation. If there is none, the operation waits, and the result is
  /// `nil`.
  private mutating func destination(of work: Pending.Work, _ id: OperationID) -> Destination? {
    switch work {
    case .refresh, .user(.query), .user(.report), .user(.control), .user(.plan), .user(.register),
      .user(.machines), .openSession(nil):
      return Destination(party: .controllers, plain: controllers)
    case .user(.status(let address)), .user(.redisAt(let address, _, _)), .look(let address),
      .user(.reach(let address, _, _)):
      return Destination(party: .node(address), plain: [address])
    case .user(.toGroup(let group, let record, _)):
      return Destination(party: .group(group, record.identity), record: newest(record, of: group))
    case .user(.membership(let group, let record?, _)) where group != .none:
      return Destination(party: .group(group, record.identity), record: newest(record, of: group))
    case .user(.membership):
      return Destination(party: .controllers, plain: controllers)
    case .user(.get(let key, _)), .user(.write(let key, _)), .user(.namespace(let key, _, _)):
      return owner(id) { $0.shard(of: key) }
    case .user(.transact(let shard, let request)):
      return owner(id) { shard ?? request.home(in: $0) }
    case .user(.values(let request)):
      return owner(id) { layout in request.keys.first.map(layout.shard) ?? ShardID(0) }
    case .openSession(.some(let shard)), .user(.redis(let shard, _, _)):
      return owner(of: shard, id)
    }
  }

  /// The group may have replaced replicas since the caller saw this record.
  func newest(_ record: GroupRecord, of group: GroupID) -> GroupRecord {
    var newest = record
    for known in [configuration?.record(of: group), hearsay.records[group]] {
      guard let known, known.identity == record.identity,
        known.membershipIndex > newest.membershipIndex
      else { continue }
      newest = known
    }
    return newest
  }

  /// Names the addresses, because a request that waits has not been sent to any.
  private var noConfiguration: String {
    "no configuration from the controllers yet (asked: \(knownControllers.joined(separator: ", ")))"
  }

  /// Returns the owner of a shard that depends on the layout.
  private mutating func owner(
    _ id: OperationID, _ shard: (ShardLayout) -> ShardID
  ) -> Destination? {
    guard let layout = configuration?.layout else {
      return waitForConfiguration(id, noConfiguration)
    }
    return owner(of: shard(layout), id)
  }

  private mutating func owner(of shard: ShardID, _ id: OperationID) -> Destination? {
    operations[id]?.shard = shard
    if refreshing.isUnconfirmed { confirm() }
    guard let (group, known) = knownOwner(of: shard), let number = knownNumber(of: shard) else {
      return waitForConfiguration(id, noConfiguration)
    }
    guard let record = known else {
      return waitForConfiguration(id, "no group owns shard \(shard) in configuration \(number)")
    }
    guard !record.replicas.isEmpty else {
      return waitForConfiguration(id, "group \(group) has registered no addresses")
    }
    return Destination(party: .group(group, record.identity), record: record)
  }

  /// Requests a newer configuration and makes the operation wait: without a limit for the first
  /// one, otherwise for a pause, because there may be no newer one.
  @discardableResult
  mutating func waitForConfiguration(_ id: OperationID, _ problem: String) -> Destination? {
    operations[id]?.lastProblem = Reason(problem)
    requestRefresh()
    if configuration == nil {
      refreshing.waiting.append(enter(.waiting, id))
    } else {
      pause(id)
      if let token = operations[id]?.token {
        refreshing.waiting.append(Ticket(operation: id, token: token))
      }
    }
    return nil
  }

  /// All healthy replicas refused a read that any replica may answer, so it pauses. After some
  /// rounds, they may be replicas that were removed and still run.
  private mutating func pauseAfterRound(_ id: OperationID) {
    operations[id]?.tried = []
    if let pauses = operations[id]?.pauses, pauses % 4 == 3 { requestRefresh() }
    pause(id)
  }

  /// Pauses an operation. The pause grows with each repetition.
  mutating func pause(_ id: OperationID, until: UInt64? = nil) {
    guard let pauses = operations[id]?.pauses else { return }
    operations[id]?.pauses = pauses &+ 1
    operations[id]?.hops = 0
    let length = jitter(settings.pause) << UInt64(min(pauses / 4, 3))
    let ticket = enter(.paused, id)
    timers.push(.wake(ticket), at: until ?? now.monotonic &+ length)
  }
}

extension Pending.Work {
  /// The shard of a frequent request that only its leader answers; `nil`: this is another request.
  func leaderShard(in layout: ShardLayout) -> ShardID? {
    switch self {
    case .user(.get(let key, .linearizable)), .user(.write(let key, _)),
      .user(.namespace(let key, _, _)):
      layout.shard(of: key)
    case .user(.redis(let shard, _, _)): shard
    default: nil
    }
  }
}

/// The party for an operation, with its addresses.
struct Destination {
  var party: Party
  var plain: [String] = []
  var record: GroupRecord?

  /// Computed on demand, because usually the leader is known.
  var addresses: [String] { record?.peerAddresses ?? plain }
}

extension GroupRecord {
  /// In the order of the record, without replicas that do not listen.
  package var peerAddresses: [String] { replicas.map(\.peer).filter { !$0.isEmpty } }
}
