import KVAccess
import KVBasics
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVShardMap

/// Requests that need more than the slot of one key.
extension RedisProxy {
  static func slot(_ bytes: [UInt8], _ key: Range<Int>) -> UInt16 {
    UInt16(truncatingIfNeeded: ShardLayout.slot(of: bytes, in: key))
  }

  mutating func refuseUnknown(_ request: RESPRequest, _ client: ProxyClient) {
    cluster.missCommand(settings, now: now.monotonic)
    if request.count > 1, let entry = cluster.commands.find([request[0]]),
      entry.treatment == .container
    {
      let name = cluster.commands.command(entry).name
      return refuse(.unknownSubcommand(request[1], of: name), client)
    }
    refuse(.unknownCommand(request), client)
  }

  /// Answers a request with an error, which also makes an open transaction fail.
  mutating func refuse(_ error: CommandError, _ client: ProxyClient) {
    client.transaction?.isBroken = true
    answer(client, .error(error.text))
  }

  /// Answers a request as soon as all earlier ones are answered.
  mutating func answer(_ client: ProxyClient, _ reply: RESPReply) {
    let bytes = client.session.style.bytes(reply)
    client.session.passOver()
    give(client.answers.open(), bytes, client)
    clients.mark(client)
  }

  /// Registers a request whose answer will come later.
  mutating func open(
    _ client: ProxyClient, slot: UInt16 = AnswerLine.severalSlots
  ) -> UInt32 {
    let request = client.answers.open(slot: slot)
    if client.session.style.isMuted { client.muted.insert(request) }
    client.session.passOver()
    return request
  }

  /// Delays a request until all earlier ones are answered; `false`: they are already.
  mutating func delay(_ request: RESPRequest, _ client: ProxyClient) -> Bool {
    if client.answers.isEmpty { return false }
    // A copy, because the original shares its memory with everything that the client has sent.
    client.delayed = request.alone
    client.isBarred = true
    return true
  }

  mutating func begin(
    _ request: RESPRequest, _ entry: ProxyCommandTable.Entry, _ client: ProxyClient
  ) {
    let command = cluster.commands.command(entry)
    guard entry.accepts(argumentCount: request.count) else {
      return refuse(.arity(command.name), client)
    }
    if !Self.strangers.contains(command.name) {
      guard let login = client.session.login else {
        return refuse(CommandError("NOAUTH Authentication required."), client)
      }
      guard login.right >= entry.right else { return refuse(.noPermission(command.name), client) }
    }
    let isAllowed =
      entry.treatment != .admin || settings.allowsAdmin
      || settings.accounts.users.contains { $0.name == client.session.login?.name }
      || Self.isHarmless(request, command)
    if entry.right == .administer, isAllowed,
      !CommandDescription.adminQuestions.contains(command.name)
    {
      noteAdministration(command, client)
    }
    if client.isSubscriber, client.session.version == .two,
      let refusal = CommandError.refusalForSubscriber(command.name)
    {
      return refuse(refusal, client)
    }
    if client.transaction != nil, command.flags.contains(.noMulti) {
      return refuse(
        CommandError("ERR Command '\(command.name)' not allowed inside a transaction"), client)
    }
    if client.transaction != nil, !Self.neverQueued.contains(entry.treatment),
      command.name != "reset", command.name != "quit"
    {
      return enqueue(request, command, entry, client)
    }
    switch entry.treatment {
    case .passed: pass(request, command, client, toReplica: fitsReplica(request, entry, client))
    case .parted: part(request, command, client, toReplica: fitsReplica(request, entry, client))
    case .toAll: sendToAll(request, command, client)
    case .scan: scan(request, client)
    case .own: answerHere(request, command, client)
    case .multi, .exec, .discard, .watch, .unwatch:
      transact(request, command, entry.treatment, client)
    case .blocking: block(request, command, needing: entry.right, client)
    case .subscribe, .unsubscribe: subscribe(request, command, client)
    case .container: refuse(.arity(command.name), client)
    case .slotQuestion: askSlot(request, client)
    case .wait: wait(request, command, client)
    case .unblock: unblock(request, client)
    case .admin where isAllowed:
      if command.isForAll {
        sendToAll(request, command, client)
      } else {
        pass(request, command, client)
      }
    case .admin: refuse(Self.noAdmin(command.name), client)
    case .refused:
      refuse(CommandError("ERR '\(command.name)' is not supported by this proxy"), client)
    }
  }

  private mutating func noteAdministration(_ command: ProxyCommand, _ client: ProxyClient) {
    let words = command.name.uppercased().replacing("|", with: " ")
    effects.events.append(
      LogEvent(
        .info, "\(words), asked by \(client.session.login?.text ?? "") at \(client.from)",
        audit: .administration))
  }

  private static let strangers: Set = ["auth", "hello", "quit", "reset"]
  private static let neverQueued: Set<Treatment> = [.multi, .exec, .discard, .watch]

  /// Whether this is CONFIG GET of parameters by their full names, as libraries send it, and not of
  /// passwords.
  private static func isHarmless(_ request: RESPRequest, _ command: ProxyCommand) -> Bool {
    command.name == "config|get"
      && request.dropFirst(2).allSatisfy { name in
        let text = String(decoding: name, as: UTF8.self).lowercased()
        return !text.contains { "*?[\\".contains($0) } && !text.contains("auth")
          && !text.contains("pass")
      }
  }

  private static func noAdmin(_ name: String) -> CommandError {
    CommandError(
      "ERR '\(name)' manages servers: this proxy needs allow-admin for it, or a user who may "
        + "administer")
  }

  func slots(_ request: RESPRequest, _ command: ProxyCommand) -> KeySlots {
    let places = command.keyPlaces(in: request)
    guard let first = places.first else { return .none }
    if cluster.map.isAlone { return .one(0) }
    let slot = Self.slot(request.bytes, request.range(first))
    let isSame = places.dropFirst().allSatisfy {
      Self.slot(request.bytes, request.range($0)) == slot
    }
    return isSame ? .one(Int(slot)) : .several(first: Int(slot))
  }

  /// The slot to which a request goes; `nil` if its keys are in several slots.
  private func slot(
    _ request: RESPRequest, _ command: ProxyCommand, _ client: ProxyClient
  ) -> UInt16? {
    switch slots(request, command) {
    case .none: slotOfChannel(request, command) ?? anySlot(client)
    case .one(let slot): UInt16(truncatingIfNeeded: slot)
    case .several: nil
    }
  }

  /// PUBLISH goes to the node where the channel's subscribers are, and counts them there.
  func slotOfChannel(_ request: RESPRequest, _ command: ProxyCommand) -> UInt16? {
    command.name == "publish" ? Self.slot(request.bytes, request.range(1)) : nil
  }

  /// The slot for commands without keys: always the same node for one client, so that its commands
  /// keep their order.
  func anySlot(_ client: ProxyClient) -> UInt16 {
    let hash = UInt64(client.number) &* 0x9E37_79B9_7F4A_7C15
    return UInt16(truncatingIfNeeded: hash >> 50)
  }

  /// Forwards a request unchanged.
  /// - Parameter toReplica: see ``fitsReplica(_:_:_:)``.
  mutating func pass(
    _ request: RESPRequest, _ command: ProxyCommand, _ client: ProxyClient, toReplica: Bool = false
  ) {
    guard let slot = slot(request, command, client) else { return refuse(.crossSlot, client) }
    if !toReplica, queue(request, slot: slot, client) { return }
    var flags: Call.Flags = command.flags.contains(.readOnly) ? .isReadOnly : []
    if toReplica { flags.insert(.fitsReplica) }
    if command.keys.isEmpty {
      flags.insert(.fitsAnyMaster)
      if command.name == "publish" { keepMapFresh() }
    }
    let call = client.call(open(client, slot: slot), slot: slot, flags, at: now)
    send(call, request.bytes, request.whole, client)
  }

  /// Sends a blocking command on its own connection. The client's next requests wait until it is
  /// answered.
  private mutating func block(
    _ request: RESPRequest, _ command: ProxyCommand, needing right: Right, _ client: ProxyClient
  ) {
    let isStream = command.name == "xread" || command.name == "xreadgroup"
    if isStream, !request.indices.contains(where: { request.isWord("BLOCK", at: $0) }) {
      return pass(request, command, client)
    }
    if delay(request, client) { return }
    guard let slot = slot(request, command, client) else { return refuse(.crossSlot, client) }
    var flags: Call.Flags = [.needsOwn, .isPatient]
    if command.flags.contains(.readOnly) { flags.insert(.isReadOnly) }
    let call = client.call(open(client), slot: slot, flags, at: now)
    client.isBarred = true
    client.blockingRight = right
    send(call, request.bytes, request.whole, client)
  }
}
