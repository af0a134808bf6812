import KVACL
import KVAccess
import KVRESP
import KVRedisCommands
import KVServerReplies
import KVShardMap

extension RedisSession {
  mutating func execute(_ command: ConnectionCommand, _ facts: some ServerFacts)
    throws(CommandError) -> Decided
  {
    switch command {
    case .ping(let text) where isSubscribed && version == .two:
      return .answer(.array([.bulk("pong"), .bulk(text ?? [])]))
    case .ping(let text): return .answer(text.map { .bulk($0) } ?? .simple("PONG"))
    case .echo(let text): return .answer(.bulk(text))
    case .select(let number):
      if facts.settings.isCluster, number != 0 {
        throw CommandError("ERR SELECT is not allowed in cluster mode")
      }
      guard 0..<facts.settings.databases ~= Int(number) else {
        throw CommandError("ERR DB index is out of range")
      }
      database = Int(number)
      return .answer(.ok)
    case .quit:
      var decided = Decided.answer(.ok)
      decided.closes = true
      return decided
    case .reset:
      reset(facts.settings)
      var decided = Decided.answer(.simple("RESET"))
      decided.effects = isSubscribed ? [.unsubscribe, .track] : [.track]
      if isMonitor { decided.effects.append(.monitor) }
      (isSubscribed, isMonitor) = (false, false)
      return decided
    case .hello(let hello): return .answer(try greet(hello, facts))
    case .authenticate(let credentials):
      if credentials.user == nil, !facts.settings.accounts.asksForLogin {
        throw CommandError(
          "ERR AUTH <password> called without any password configured for the default user. "
            + "Are you sure your configuration is correct?")
      }
      try logIn(credentials, facts)
      return .answer(.ok)
    case .readOnly: isReadOnly = true
    case .readWrite: isReadOnly = false
    case .asking: isAsking = true
    case .monitor:
      guard open == nil else {
        throw CommandError("ERR MONITOR isn't allowed for DENY BLOCKING client")
      }
      isMonitor = true
      var decided: Decided = .answer(.ok)
      decided.effects = [.monitor]
      return decided
    case .setTransferOptions(let words):
      // Clients confirm a file in this way, and read no answer.
      if words.first.map(option) == "ack" { return .answer(nil) }
      try transferOptions.take(words)
    case .transfer:
      try transferOptions.check()
      return Decided(.transfer)
    case .client(let command): return execute(command, facts)
    }
    return .answer(.ok)
  }

  /// Resets the connection to its first state, except for CLIENT NO-EVICT, NO-TOUCH and SETINFO.
  private mutating func reset(_ settings: RedisServerSettings) {
    discard()
    version = .two
    (login, isAnonymous) = (settings.accounts.anonymousLogin(isLocal: isLocal), true)
    name = []
    database = 0
    tracking = nil
    marksNext = false
    isAsking = false
    isReadOnly = false
    // A reply that SKIP has suppressed stays suppressed.
    if replies == .off { replies = .on }
    skipsNext = false
  }

  private mutating func greet(_ hello: ConnectionCommand.Hello, _ facts: some ServerFacts)
    throws(CommandError) -> RESPReply
  {
    let settings = facts.settings
    for option in hello.options {
      switch option {
      case .authenticate(let credentials): try logIn(credentials, facts)
      case .setName(let name): self.name = name
      case .refused(let error): throw error
      }
    }
    guard isAuthenticated else {
      throw CommandError(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
          + "AUTH <user> <pass> option can be used to authenticate the client and select the RESP "
          + "protocol version at the same time")
    }
    if let version = hello.version { self.version = version }
    var fields: [(String, RESPReply)] = [
      ("server", .bulk("redis")), ("version", .bulk(settings.redisVersion)),
      ("proto", .integer(Int64(version.rawValue))), ("id", .integer(id)),
      ("mode", .bulk(settings.mode)),
    ]
    if settings.sentinelOffset == nil {
      fields.append(("role", .bulk(facts.takesWrites ? "master" : "replica")))
    }
    return .map((fields + [("modules", .array([]))]).map { .init(.bulk($0.0), $0.1) })
  }

  private mutating func execute(_ command: ClientCommand, _ facts: some ServerFacts) -> Decided {
    switch command {
    case .name: return .answer(name.isEmpty ? .null : .bulk(name))
    case .setName(let name): self.name = name
    case .setLibraryName(let name): libraryName = name
    case .setLibraryVersion(let version): libraryVersion = version
    case .id: return .answer(.integer(id))
    case .info: return .answer(.text(description(details(facts).link).line))
    case .list(let selection): return .answer(list(selection, facts))
    case .replies(let mode): return setReplies(mode)
    case .evicts(let isOn): isEvictable = isOn
    case .touches(let isOn): isTouching = isOn
    case .kill(let filter): return kill(filter, facts)
    case .pause(let milliseconds, let writesOnly):
      var decided = Decided.answer(.ok)
      decided.effects = [.pause(milliseconds: milliseconds, writesOnly: writesOnly)]
      return decided
    case .unblock(let other, let withError):
      guard clients(facts).contains(where: { $0.id == other && $0.link.isBlocked }) else {
        return .answer(.integer(0))
      }
      var decided = Decided.answer(.integer(1))
      decided.effects = [
        .unblock(other, withError: withError, answerOffset: style.isMuted ? nil : 0)
      ]
      return decided
    case .tracking(let command):
      do throws(CommandError) {
        return try execute(command, facts)
      } catch {
        return .error(error)
      }
    case .unpause:
      var decided = Decided.answer(.ok)
      decided.effects = [.unpause]
      return decided
    }
    return .answer(.ok)
  }

  private mutating func execute(
    _ command: TrackingCommand, _ facts: some ServerFacts
  ) throws(CommandError) -> Decided {
    switch command {
    case .information: return .answer(TrackingOptions.reply(tracking, isMarked: marksNext))
    case .redirection: return .answer(.integer(tracking?.redirection ?? -1))
    case .caching(let isYes):
      guard let tracking, tracking.isOptIn || tracking.isOptOut else {
        throw CommandError(
          "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or "
            + "OPTOUT mode enabled")
      }
      guard isYes ? tracking.isOptIn : tracking.isOptOut else {
        throw CommandError(
          "ERR CLIENT CACHING \(isYes ? "YES" : "NO") is only valid when tracking is enabled in "
            + "\(isYes ? "OPTIN" : "OPTOUT") mode.")
      }
      marksNext = true
      return .answer(.ok)
    case .track(let options):
      if var options {
        let target = options.redirection
        // Otherwise a user with rules could send messages to the clients of others.
        let user = login?.permissions?.user
        if target != 0,
          !clients(facts).contains(where: { $0.id == target && (user == nil || $0.user == user) })
        {
          throw CommandError("ERR The client ID you want redirect to does not exist")
        }
        try options.check(after: tracking)
        guard facts.seesAllKeys else {
          throw CommandError(
            "ERR keys cannot be tracked through shardkv-proxy, nor over several groups until the "
              + "upgrade is confirmed")
        }
        options.add(prefixesOf: tracking)
        tracking = options
      } else {
        tracking = nil
      }
      var decided = Decided.answer(.ok)
      decided.effects = [.track]
      return decided
    }
  }

  private mutating func setReplies(_ mode: ClientCommand.Replies) -> Decided {
    switch mode {
    case .on:
      replies = .on
      return .answer(.ok)
    case .off: replies = .off
    case .skip: skipsNext = replies != .off
    }
    return .answer(nil)
  }

  private func details(_ facts: some ServerFacts) -> ServerDetails {
    guard let details = facts.details else {
      fatalError("invariant broken: '\(command)' is carried out without the server's details")
    }
    return details
  }

  private func clients(_ facts: some ServerFacts) -> [ClientDescription] {
    let details = details(facts)
    return (details.otherClients + [description(details.link)]).sorted { $0.id < $1.id }
  }

  private func list(_ selection: ClientCommand.Selection, _ facts: some ServerFacts) -> RESPReply {
    let all = clients(facts)
    switch selection {
    case .all: return .text(all.flatMap(\.line))
    case .kind(let kind): return .text(all.filter { $0.kind == kind }.flatMap(\.line))
    case .ids(let ids):
      return .text(ids.flatMap { id in all.first { $0.id == id }?.line ?? [] })
    }
  }

  private func kill(_ filter: ClientFilter, _ facts: some ServerFacts) -> Decided {
    if let user = filter.users.first(where: { !facts.settings.accounts.knows($0) }) {
      return .error(CommandError("ERR No such user '", bytes: user, "'"))
    }
    if let flaw = filter.flaw { return .error(flaw) }
    let found = clients(facts).filter { filter.matches($0, isOwn: $0.id == id) }.map(\.id)
    guard !filter.isShortForm || !found.isEmpty else {
      return .error(CommandError("ERR No such client"))
    }
    var decided = Decided.answer(filter.isShortForm ? .ok : .integer(Int64(found.count)))
    decided.closes = found.contains(id)
    let others = found.filter { $0 != id }
    if !others.isEmpty { decided.effects = [.closeClients(others)] }
    return decided
  }

  func answer(_ command: ServerCommand, _ facts: some ServerFacts) -> Decided {
    switch command {
    case .time:
      let now = facts.wallMicroseconds
      return .answer(.array([.bulk("\(now / 1_000_000)"), .bulk("\(now % 1_000_000)")]))
    case .command(let query): return .answer(query.reply(.standard))
    case .parameters(let patterns):
      return .answer(ConfigParameters(facts.settings, database: database).reply(patterns))
    case .setParameters(let pairs):
      return .answer(
        ConfigParameters(facts.settings, database: database).setReply(pairs))
    case .resetStatistics:
      var decided = Decided.answer(.ok)
      decided.effects = [.resetStatistics]
      return decided
    case .info(let sections):
      return .answer(
        .text(
          InfoReply(details(facts).information, facts.settings, database: database)
            .bytes(sections)))
    case .access(let command):
      return .answer(command.reply(login, facts.settings.accounts, database: database))
    case .denials(let count):
      let now = UInt64(clamping: facts.wallMicroseconds / 1_000)
      return .answer(details(facts).denials.reply(count: count, now: now))
    case .forgetDenials:
      var decided = Decided.answer(.ok)
      decided.effects = [.forgetDenials]
      return decided
    case .slowRequests(let most):
      return .answer(.array(details(facts).slowRequests.prefix(most).map(\.reply)))
    case .slowRequestCount: return .answer(.integer(Int64(details(facts).slowRequests.count)))
    case .forgetSlowRequests:
      var decided = Decided.answer(.ok)
      decided.effects = [.forgetSlowRequests]
      return decided
    case .role: return .answer(details(facts).information.replication.roleReply)
    case .lastSave: return .answer(.integer(details(facts).information.lastSnapshotSeconds))
    case .memoryReport:
      return .answer(.text(InfoReply(details(facts).information, facts.settings).memoryReport))
    case .groupID: return .answer(.bulk(details(facts).information.replication.logID))
    case .wait(let wait):
      // In a transaction, nothing waits.
      return open == nil
        ? Decided(.waitForReplicas(wait))
        : .answer(wait.reply(details(facts).information.replication.waitReply))
    case .debug(let debug): return .answer(debug.reply(version: version))
    case .help(let name):
      return .answer(CommandTable.standard.command(named: Array(name.utf8))?.helpReply)
    case .fixed(let reply): return .answer(reply)
    case .cluster(.slot(let key)): return .answer(.integer(Int64(ShardLayout.slot(of: key))))
    case .sentinel(let question):
      return .answer(SentinelView(facts.clusterMap(), facts.settings).reply(question))
    case .cluster(let question): return .answer(facts.clusterMap().reply(question))
    }
  }
}

extension RedisRequest {
  /// Whether ``ServerFacts/details`` are needed for the answer.
  func tellsDetails(inTransaction: Bool) -> Bool {
    switch self {
    case .server(.info), .server(.role), .server(.lastSave), .server(.memoryReport),
      .server(.groupID), .server(.slowRequests), .server(.slowRequestCount), .server(.denials):
      true
    // Otherwise the answer requires waiting.
    case .server(.wait): inTransaction
    case .connection(.client(.info)), .connection(.client(.list)), .connection(.client(.kill)),
      .connection(.client(.unblock)):
      true
    case .connection(.client(.tracking(.track(let options?)))): options.redirection != 0
    default: false
    }
  }
}
