import KVBasics
import KVRESP
import KVRedisSessions

/// Reads from replicas. No read waits for a replica: whenever none is ready, the master answers.
extension RedisProxy {
  /// Whether a replica may answer this request. It then need not wait for earlier ones of its
  /// client, because those are all such reads.
  func fitsReplica(
    _ request: RESPRequest, _ entry: ProxyCommandTable.Entry, _ client: ProxyClient
  ) -> Bool {
    switch settings.replicaReads {
    case .off: return false
    case .onRequest: if !client.session.isReadOnly { return false }
    case .always: break
    }
    // A stale read under WATCH would lose an update, and one behind a write in a pipeline would
    // overtake it. Replicas before Valkey 8 report keys that have moved as missing, so they are
    // left out while slots are known to move.
    return entry.fitsReplica && client.watch == nil && now.monotonic >= cautiousUntil
      && (client.answers.isEmpty || client.replicaReadsEnd == client.answers.next)
      && request.whole.count <= Self.longRequestBytes
  }

  /// Sends a call with the flag `fitsReplica`. If it has to be repeated, the master gets it.
  mutating func sendRead(
    _ call: Call, _ bytes: [UInt8], _ range: Range<Int>, _ client: ProxyClient
  ) {
    var call = call
    call.flags.remove(.fitsReplica)
    client.replicaReadsEnd = client.answers.next
    // Later writes must wait, or this read could see them.
    client.spread()
    guard let master = cluster.map.owner(of: Int(call.slot)),
      let upstream = reader(of: master, for: client)
    else { return send(call, bytes, range, client) }
    send(call, bytes, range, on: upstream)
  }

  /// A connection to one of the master's replicas that is ready now. A client keeps its replica, so
  /// that it does not see data go back and forth in time.
  private mutating func reader(of master: Int, for client: ProxyClient) -> Upstream? {
    let replicas = cluster.map.replicas(of: master)
    for step in replicas.indices {
      let node = replicas[(Int(client.number) + worker.number + step) % replicas.count]
      if upstreams.isAvoided(node, now: now.monotonic) { continue }
      guard let upstream = upstreams.reader(node, client.session.version) else {
        if let new = open(node, client.session.version, master: master) { upstreams.share(new) }
        continue
      }
      if upstream.master != master {
        // The replica has changed its master, and may not have the new one's data yet.
        if upstream.calls.isEmpty { drop(upstream) }
      } else if upstream.isReady, !upstream.isSilent(now: now.monotonic) {
        return upstream
      }
    }
    return nil
  }

  /// Keeps reads away from the replica of this connection for a while.
  mutating func avoid(_ upstream: Upstream) {
    upstreams.avoid(upstream, until: now.monotonic.addingClamped(Self.avoidedNanoseconds))
    cluster.doubt(now: now.monotonic)
  }

  private static var avoidedNanoseconds: UInt64 { 1_000 * nanosecondsPerMillisecond }

  /// A replica that has lost its master goes on answering reads, and tells only those who ask.
  mutating func askRoleIfDue(of upstream: Upstream) {
    guard upstream.isReady, upstreams.isShared(upstream),
      now.monotonic >= upstream.roleAskedAt + Self.roleInterval
    else { return }
    upstream.roleAskedAt = now.monotonic
    let bytes: [UInt8] = RESPRequest([Array("ROLE".utf8)]).bytes
    let call = Call(requester: .nobody, slot: 0, flags: .asksRole, since: now.monotonic)
    send(call, bytes, 0..<bytes.count, on: upstream)
  }

  private static var roleInterval: UInt64 { 1_000 * nanosecondsPerMillisecond }

  /// Takes the answer to ``askRoleIfDue(of:)``. If it is bad, the master gets the reads behind it.
  @inline(never)
  mutating func take(role: ArraySlice<UInt8>, of upstream: Upstream) {
    guard !Self.isInSync(role: role) else { return }
    avoid(upstream)
    lose(upstream, .stale, "this replica is not in sync with its master")
  }

  /// The requests after the login on a connection for reads.
  static let replicaGreeting = ["READONLY", "ROLE"].map { RESPRequest([Array($0.utf8)]) }

  /// Whether an answer to ROLE is that of a replica that has its master's data. Until its first
  /// synchronization a replica answers that all keys are missing.
  static func isInSync(role bytes: ArraySlice<UInt8>) -> Bool {
    var parser = ReplyParser(limits: .standard)
    parser.append(Array(bytes))
    // The role, the master's host and port, the state of the link, and the offset.
    guard case .array(let fields)? = try? parser.next(), fields.count > 3 else { return false }
    return fields[3] == .bulk("connected")
  }
}
