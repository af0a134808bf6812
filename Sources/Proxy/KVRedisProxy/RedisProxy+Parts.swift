import KVRESP
import KVRedisCommands

/// Commands that go to several nodes, or in several parts.
extension RedisProxy {
  /// Divides MGET and similar commands into one per slot, because a node refuses keys of several
  /// slots even if it has them all.
  /// - Parameter toReplica: see ``fitsReplica(_:_:_:)``.
  mutating func part(
    _ request: RESPRequest, _ command: ProxyCommand, _ client: ProxyClient, toReplica: Bool
  ) {
    let step = Self.step(of: command)
    guard (request.count - 1) % step == 0 else { return refuse(.arity(command.name), client) }
    // Keys by slot, in the order in which the slots first appear.
    var order: [UInt16] = []
    var places: [UInt16: [Int]] = [:]
    for place in stride(from: 1, to: request.count, by: step) {
      let slot = Self.slot(request.bytes, request.range(place))
      if places[slot] == nil { order.append(slot) }
      places[slot, default: []].append(place)
    }
    guard order.count > 1, !cluster.map.isAlone else {
      return pass(request, command, client, toReplica: toReplica)
    }
    if !toReplica, queue(request, client) { return }
    let pieces = order.map { places[$0] ?? [] }
    let number = open(client)
    join(Self.rule(of: command, pieces), parts: order.count, number, client)
    var flags: Call.Flags = command.flags.contains(.readOnly) ? .isReadOnly : []
    if toReplica { flags.insert(.fitsReplica) }
    for (part, slot) in order.enumerated() {
      let bytes = Self.piece(of: request, pieces[part], step)
      let call = client.call(number, part: part, slot: slot, flags, at: now)
      send(call, bytes, 0..<bytes.count, client)
    }
  }

  /// How many arguments belong to each key of MGET and similar commands, including the key.
  private static func step(of command: ProxyCommand) -> Int { command.name == "mset" ? 2 : 1 }

  /// - Parameter pieces: for each part the positions of its keys.
  private static func rule(of command: ProxyCommand, _ pieces: [[Int]]) -> Joint.Rule {
    switch command.name {
    case "mget": .places(pieces.map { $0.map { $0 - 1 } })
    case "mset": .allSucceed
    default: .sum
    }
  }

  /// The part of a command with only these of its keys.
  private static func piece(of request: RESPRequest, _ keys: [Int], _ step: Int) -> [UInt8] {
    let arguments = [request[0]] + keys.flatMap { key in (key..<key + step).map { request[$0] } }
    return RESPRequest(arguments).bytes
  }

  /// Sends a command key by key, because while a slot moves neither node may have all keys;
  /// `false`: the command cannot be divided, or has only one key.
  mutating func sendEachKey(of call: Call, _ bytes: [UInt8], _ client: ProxyClient) -> Bool {
    var parser = RequestParser(limits: settings.limits.request)
    parser.append(bytes)
    guard !call.flags.contains(.isBlock), let request = try? parser.next(),
      let entry = cluster.commands.find(request), entry.treatment == .parted
    else { return false }
    let command = cluster.commands.command(entry)
    let step = Self.step(of: command)
    let pieces = stride(from: 1, to: request.count, by: step).map { [$0] }
    guard pieces.count > 1 else { return false }
    let number = call.requester.request
    if client.joints[number] == nil { join(.allSucceed, parts: 1, number, client) }
    guard
      let first = client.joints[number]?.split(
        Int(call.requester.part), Self.rule(of: command, pieces), into: pieces.count)
    else { return false }
    for (part, keys) in pieces.enumerated() {
      let bytes = Self.piece(of: request, keys, step)
      let each = Call(
        requester: client.requester(number, part: first + part), slot: call.slot,
        flags: call.flags.intersection(.isReadOnly), since: call.since, heldSince: call.heldSince)
      send(each, bytes, 0..<bytes.count, client)
    }
    return true
  }

  /// Registers a request whose answer will arrive in parts.
  func join(_ rule: Joint.Rule, parts: Int, _ number: UInt32, _ client: ProxyClient) {
    client.joints[number] = Joint(rule, parts: parts, bytesMax: settings.limits.answerBytesMax)
  }

  /// Sends a command to all masters, or to all nodes.
  mutating func sendToAll(_ request: RESPRequest, _ command: ProxyCommand, _ client: ProxyClient) {
    if queue(request, client) { return }
    let number = open(client)
    var nodes = cluster.map.masters
    var flags: Call.Flags = command.flags.contains(.readOnly) ? .isReadOnly : []
    if command.tips.contains(.allNodes) {
      nodes = cluster.map.living
      flags.insert(.isForNode)
    }
    // A node that a script keeps busy does not read the connection on which the script arrived.
    if command.flags.contains(.allowBusy) { flags.insert(.needsOwn) }
    guard !nodes.isEmpty else {
      // Like all commands, this one waits until the cluster is known.
      let call = client.call(
        number, slot: anySlot(client), flags.subtracting(.isForNode), at: now)
      return send(call, request.bytes, request.whole, client)
    }
    join(rule(command, client), parts: nodes.count, number, client)
    for (part, node) in nodes.enumerated() {
      // Addressed by one of the master's slots, so that a successor is found if it fails.
      let slot =
        flags.contains(.isForNode) ? node : cluster.map.owners.firstIndex(of: UInt16(node)) ?? 0
      let call = client.call(number, part: part, slot: UInt16(slot), flags, at: now)
      send(call, request.bytes, request.whole, client)
    }
  }

  private func rule(_ command: ProxyCommand, _ client: ProxyClient) -> Joint.Rule {
    switch command.name {
    case "pubsub|channels", "pubsub|shardchannels": return .union
    case "pubsub|numsub", "pubsub|shardnumsub": return .subscribers
    // Every master has every pattern.
    case "pubsub|numpat": return .maximum
    case "function|stats": return .running
    case "randomkey": return .any(from: Int(client.answers.next))
    default: break
    }
    for tip in command.tips {
      switch tip {
      case .allSucceed: return .allSucceed
      case .oneSucceeds: return .oneSucceeds
      case .sum: return .sum
      case .minimum: return .minimum
      case .maximum: return .maximum
      case .and: return .and
      case .or: return .or
      // Redis has no rule for combining these answers, so the first one counts.
      case .specialAnswer: return .any(from: 0)
      default: continue
      }
    }
    return .lists
  }

  /// SCAN goes through the masters one after the other.
  mutating func scan(_ request: RESPRequest, _ client: ProxyClient) {
    let masters = cluster.map.masters
    guard
      let cursor = UInt64(String(decoding: request.bytes[request.range(1)], as: UTF8.self))
    else { return refuse(CommandError("ERR invalid cursor"), client) }
    let number = open(client)
    let nodes = masters.map { cluster.map.nodes[$0]?.id ?? "" }
    let position = ScanPosition(cursor, nodes: nodes.isEmpty ? [""] : nodes)
    var arguments = Array(request)
    arguments[1] = Array(String(position.cursor).utf8)
    let bytes = RESPRequest(arguments).bytes
    let slot =
      masters.isEmpty
      ? 0 : cluster.map.owners.firstIndex(of: UInt16(masters[position.number])) ?? 0
    join(.scan(position), parts: 1, number, client)
    let call = client.call(number, slot: UInt16(slot), .isReadOnly, at: now)
    send(call, bytes, 0..<bytes.count, client)
  }

  /// Sends CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT to the slot's owner.
  mutating func askSlot(_ request: RESPRequest, _ client: ProxyClient) {
    let slot = strictInteger(request.bytes, in: request.range(2))
    let call = client.call(
      open(client), slot: slot.flatMap { 0..<16_384 ~= $0 ? UInt16($0) : nil } ?? anySlot(client),
      .isReadOnly, at: now)
    send(call, request.bytes, request.whole, client)
  }
}
