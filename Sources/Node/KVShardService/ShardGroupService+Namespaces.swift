import KVBasics
import KVEtcdMessages
import KVEtcdService
import KVNamespaces
import KVPorts
import KVServices
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire
import ShardKV

/// Requests for the namespaces of etcd's API.
extension ShardGroupService {
  func decide(_ request: NamespaceRequest) -> Admission {
    let shard: ShardID = identity.layout.shard(of: request.name.key)
    guard machine.canServe(shard) else { return .reply(machine.refusal(of: shard)) }
    guard level.allowsNamespaces else {
      return .reply(.refused(.invalid(Reason("this group is not upgraded", .upgradeNeeded))))
    }
    return request.isWrite ? .propose(entry(request), grows: request.growsData) : .read
  }

  private func entry(_ request: NamespaceRequest) -> [UInt8] {
    // Deleted keys stay in the history, which must not fill a small node.
    let share: Int = memory.limit > 0 ? Int(clamping: memory.limit / 8) : .max
    return ShardCommand.encode(
      .namespace(request, historyMax: min(settings.historyBytesMax, share)), rules: level)
  }

  mutating func read(_ request: NamespaceRequest, of requester: Requester, applied: UInt64)
    -> ReadResult
  {
    if let namespace = machine.namespace(request.name),
      namespaces.hold(
        request, of: requester, namespace, countMax: settings.requestsMax, now: now.monotonic)
    {
      return .taken
    }
    let reply: Reply.Body = answer(request, applied: applied)
    leadership?.traffic.countRead(request.name.key, bytes: reply.contentBytes)
    return .reply(reply)
  }

  private func answer(_ request: NamespaceRequest, applied: UInt64 = 0) -> Reply.Body {
    guard let namespace = machine.namespace(request.name) else {
      return machine.refusal(of: identity.layout.shard(of: request.name.key))
    }
    let facts: NamespaceKeeper.Facts = NamespaceKeeper.Facts(
      replica: identity.replica, applied: applied, now: now.monotonic)
    let results: [NamespaceResult] = namespaces.results(of: request, in: namespace, facts) {
      members.response(of: identity.replica, ownURL: settings.http.url(peer:))
    }
    return .redis(NamespaceResult.encoded(results))
  }

  /// Tells the parts what an entry has done, and returns the answer to its request.
  @inline(never)
  mutating func applied(_ output: NamespaceOutput) -> Reply.Body {
    if let namespace = machine.namespace(output.name) {
      answer(namespaces.applied(output, to: namespace, now: now.monotonic))
    }
    let results: [UInt8] = NamespaceResult.encoded(output.results)
    if let id = output.id { namespaces.answers.add(results, to: id) }
    return .redis(results)
  }

  mutating func answer(_ reads: [HeldReads.Read]) {
    for read in reads { complete(read.requester, .reply(answer(read.request))) }
  }

  @inline(never)
  mutating func reviewNamespaces() {
    if settings.bugs.contains(.arrivedLeasesUntimed) { return }
    namespaces.review(machine.namespaces.compactMap(machine.namespace), now: now.monotonic)
  }

  mutating func namespaceProposals() -> [[UInt8]] {
    guard namespaces.deadline <= now.monotonic, level.allowsNamespaces else { return [] }
    // Running scripts would have to start again if their shards changed.
    return scripts.isRunning ? [] : namespaces.proposals(now: now.monotonic).map(entry)
  }
}
