import KVEtcdMessages
import KVEtcdService
import KVNamespaces
import KVPorts
import KVServices
import KVShardCommands
import KVWire

/// Requests for the namespaces of etcd's API.
extension ShardGroupService {
  /// Deleted keys stay in the history, which must not fill a small node.
  var historyBytesMax: Int {
    min(settings.historyBytesMax, memory.limit > 0 ? Int(clamping: memory.limit / 8) : .max)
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
    traffic.countRead(request.name.key, bytes: reply.contentBytes)
    let keys: Int = machine.namespace(request.name)?.scans(of: request).reduce(0, +) ?? 0
    // Going through a key takes about as long as going through 16 bytes of a list.
    return keys > 0 ? .scanned(bytes: 16 * keys, reply) : .reply(reply)
  }

  private mutating func answer(_ request: NamespaceRequest, applied: UInt64 = 0) -> Reply.Body {
    guard let namespace = machine.namespace(request.name) else {
      return machine.refusal(of: identity.layout.shard(of: request.name.key))
    }
    let results = namespaces.results(
      of: request, in: namespace, at: identity.replica, applied: applied, level: level,
      now: now.monotonic
    ) { settings.http.url(peer: $0) }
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
    if scripts.isRunning { return [] }
    return namespaces.proposals(now: now.monotonic, level).map {
      ShardCommand.encode(.namespace($0, historyMax: historyBytesMax), rules: level)
    }
  }
}
