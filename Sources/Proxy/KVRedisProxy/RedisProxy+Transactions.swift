import KVRESP
import KVRedisCommands

/// Transactions. The proxy queues the commands after MULTI, and sends them as one block. WATCH
/// needs its own connection until then.
extension RedisProxy {
  mutating func transact(
    _ request: RESPRequest, _ command: ProxyCommand, _ treatment: Treatment,
    _ client: ProxyClient
  ) {
    switch treatment {
    case .multi:
      guard client.transaction == nil else {
        return answer(client, .error("ERR MULTI calls can not be nested"))
      }
      client.transaction = OpenTransaction()
      answer(client, .ok)
    case .exec: exec(request, client)
    case .discard:
      guard client.transaction != nil else {
        return answer(client, .error("ERR DISCARD without MULTI"))
      }
      if client.watch != nil, delay(request, client) { return }
      client.transaction = nil
      unwatch(client)
    case .watch: watch(request, command, client)
    default:
      if client.watch != nil, delay(request, client) { return }
      unwatch(client)
    }
  }

  /// Adds a command to the transaction.
  mutating func enqueue(
    _ request: RESPRequest, _ command: ProxyCommand, _ entry: ProxyCommandTable.Entry,
    _ client: ProxyClient
  ) {
    guard var open = client.transaction else { return }
    let limits = settings.limits.transaction
    guard open.count < min(limits.commandsMax, Int(UInt16.max) - 2) else {
      return refuse(
        CommandError("ERR a transaction has at most \(limits.commandsMax) commands"), client)
    }
    guard open.bytes.count + request.whole.count <= limits.bytesMax else {
      return refuse(
        CommandError("ERR the arguments of a transaction have at most \(limits.bytesMax) bytes"),
        client)
    }
    let isOfConnection = entry.treatment == .own && Self.isOfConnection(command)
    let isPossible: Bool =
      switch entry.treatment {
      case .passed, .parted, .blocking: true
      case .own: Self.ofNodes.contains(command.name) || isOfConnection
      default: false
      }
    guard isPossible else {
      return refuse(
        CommandError("ERR '\(command.name)' is not supported in a transaction by this proxy"),
        client)
    }
    switch slots(request, command) {
    // The command goes to the same slot as the others.
    case .none: open.channelSlot = open.channelSlot ?? slotOfChannel(request, command)
    case .one(let slot):
      open.hasSeveralSlots = open.hasSeveralSlots || open.slot.map { $0 != slot } ?? false
      open.slot = open.slot ?? slot
    case .several: return refuse(.crossSlot, client)
    }
    // Released first, because otherwise the queue would be copied each time.
    client.transaction = nil
    if isOfConnection {
      // A copy, because the original shares its memory with everything that the client has sent.
      open.own.append(
        .init(place: open.count, request: request.alone, command: command))
      open.bytes += Self.placeholder
    } else {
      open.bytes += request.bytes[request.whole]
    }
    open.count += 1
    open.right = max(open.right, entry.right)
    open.isReadOnly = open.isReadOnly && command.flags.contains(.readOnly)
    client.transaction = open
    answer(client, .simple("QUEUED"))
  }

  /// Commands that a node can answer as well as the proxy.
  private static let ofNodes: Set = ["ping", "echo", "time"]
  /// Takes the place of a command that is not sent to a node.
  private static let placeholder = RESPRequest([Array("PING".utf8)]).bytes

  private static func isOfConnection(_ command: ProxyCommand) -> Bool {
    command.name.hasPrefix("client|") || ["readonly", "readwrite", "select"].contains(command.name)
  }

  /// Carries out the commands that concern the connection, and puts their answers in the right
  /// places of EXEC's answer.
  private mutating func execute(
    _ commands: [OpenTransaction.OwnCommand], of number: UInt32, _ client: ProxyClient
  ) {
    if commands.isEmpty { return }
    var answers: [Int: [UInt8]] = [:]
    for each in commands {
      let bytes = carryOutHere(each.request, each.command, client)
      // CLIENT REPLY OFF itself has no answer.
      answers[each.place] = bytes.isEmpty ? Array("+OK\r\n".utf8) : bytes
    }
    join(.replaced(answers), parts: 1, number, client)
  }

  private mutating func exec(_ request: RESPRequest, _ client: ProxyClient) {
    guard let open = client.transaction else {
      return answer(client, .error("ERR EXEC without MULTI"))
    }
    // Including the commands that are sent around them.
    let length = open.bytes.count + Self.multi.count + Self.exec.count
    if client.watch != nil || mayOvertake(client, bytes: length), delay(request, client) { return }
    client.transaction = nil
    let watch = client.watch
    if open.isBroken {
      endWatch(client)
      return answer(
        client, .error("EXECABORT Transaction discarded because of previous errors."))
    }
    if open.hasSeveralSlots || watch.map({ open.slot ?? $0.slot != $0.slot }) ?? false {
      endWatch(client)
      return answer(client, .error(CommandError.crossSlot.text))
    }
    if let watch, watch.isLost || watch.upstream == nil {
      endWatch(client)
      return answer(client, .nullArray)
    }
    if open.count == 0, watch == nil { return answer(client, .array([])) }
    let slot =
      (open.slot ?? watch?.slot).map { UInt16($0) } ?? open.channelSlot ?? anySlot(client)
    let number = self.open(client, slot: slot)
    execute(open.own, of: number, client)
    var call = client.call(number, slot: slot, .isBlock, at: now)
    if watch != nil {
      call.flags.formUnion([.needsOwn, .isWatched])
      client.isBarred = true
    } else if open.isReadOnly {
      call.flags.insert(.isReadOnly)
    }
    call.queued = UInt16(open.count + 1)
    let bytes = Self.multi + open.bytes + Self.exec
    if let upstream = watch?.upstream {
      // The connection that watches, even if another node owns the slot by now.
      send(call, bytes, 0..<bytes.count, on: upstream)
    } else {
      send(call, bytes, 0..<bytes.count, client)
    }
  }

  private static let multi = RESPRequest([Array("MULTI".utf8)]).bytes
  private static let exec = RESPRequest([Array("EXEC".utf8)]).bytes

  private mutating func watch(
    _ request: RESPRequest, _ command: ProxyCommand, _ client: ProxyClient
  ) {
    guard client.transaction == nil else {
      return answer(client, .error("ERR WATCH inside MULTI is not allowed"))
    }
    if delay(request, client) { return }
    guard case .one(let slot) = slots(request, command),
      client.watch.map({ $0.slot == slot }) ?? true
    else { return answer(client, .error(CommandError.crossSlot.text)) }
    // Nothing more can be lost.
    if client.watch?.isLost ?? false { return answer(client, .ok) }
    let isFirst = client.watch == nil
    if isFirst { client.watch = Watch(slot: slot) }
    client.isBarred = true
    // Only the first WATCH may be repeated: repeating a later one could miss a change.
    let flags: Call.Flags = isFirst ? [.needsOwn, .keepsOwn, .isReadOnly] : [.needsOwn, .keepsOwn]
    let call = client.call(open(client), slot: UInt16(slot), flags, at: now)
    send(call, request.bytes, request.whole, client)
  }

  /// Answers UNWATCH or DISCARD.
  private mutating func unwatch(_ client: ProxyClient) {
    endWatch(client)
    answer(client, .ok)
  }

  /// Closes the watching connection. Other clients cannot use it as it is, and cleaning it would
  /// take as long as opening a new one.
  mutating func endWatch(_ client: ProxyClient) {
    if let upstream = client.watch?.upstream {
      client.own.removeAll { $0 === upstream }
      drop(upstream)
    }
    client.watch = nil
  }
}
