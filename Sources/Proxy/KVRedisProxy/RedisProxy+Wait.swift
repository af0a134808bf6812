import KVRESP

/// WAIT and WAITAOF count the replicas that have the writes of their own connection, and from Redis
/// 7.2 on a new connection has none. So the proxy first sends a write that changes nothing. After
/// that, everything that the node has done counts.
extension RedisProxy {
  mutating func wait(_ request: RESPRequest, _ command: ProxyCommand, _ client: ProxyClient) {
    if delay(request, client) { return }
    let masters = cluster.map.masters
    let number = open(client)
    client.isBarred = true
    client.blockingRight = .read
    let rule: Joint.Rule = command.name == "waitaof" ? .minima : .minimum
    join(rule, parts: max(1, masters.count), number, client)
    var flags: Call.Flags = [.needsOwn, .isPatient, .isReadOnly]
    // Other servers count without a write, and may refuse this one. Only nodes of shardkv have
    // SENTINEL beside WAITAOF.
    if cluster.commands.find(Self.waitaof) != nil, cluster.commands.find(Self.sentinel) == nil {
      flags.insert(.isConditional)
    }
    let bytes = Self.ping.bytes + Self.emptyWrite.bytes + request.bytes[request.whole]
    for part in 0..<max(1, masters.count) {
      let slot =
        masters.isEmpty
        ? Int(anySlot(client)) : cluster.map.owners.firstIndex(of: UInt16(masters[part])) ?? 0
      var call = client.call(number, part: part, slot: UInt16(slot), flags, at: now)
      call.queued = 2
      send(call, bytes, 0..<bytes.count, client)
    }
  }

  private static let waitaof = RESPRequest([Array("WAITAOF".utf8)])
  private static let sentinel: RESPRequest = RESPRequest([Array("SENTINEL".utf8)])
  private static let ping = RESPRequest([Array("PING".utf8)])

  /// FUNCTION RESTORE without any libraries, which is replicated like any other write. The payload
  /// is the answer to FUNCTION DUMP of an empty Redis 7.0: the version of the format, 10, which
  /// later servers also read, and a checksum.
  private static let emptyWrite = RESPRequest([
    Array("FUNCTION".utf8), Array("RESTORE".utf8),
    [0x0A, 0x00, 0x5D, 0x9B, 0x5C, 0x40, 0x0F, 0x7F, 0xA2, 0xDA],
  ])
}
