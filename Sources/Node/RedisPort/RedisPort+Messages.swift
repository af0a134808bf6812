import Basics
import Links
import Ports
import RESP
import RedisCommands
import RedisSessions
import ServerReplies
import ShardMap
import StoreRequests

/// Pub/Sub. Each node knows the subscriptions of its own clients, and a message goes to all nodes.
/// The publisher waits until they have passed it on, so that it cannot fill their memory.
extension RedisPort {
  mutating func submit(
    _ command: MessageCommand, of client: RedisClient, _ requester: Requester
  ) -> Submission {
    let request: MessageRequest
    switch command {
    case .subscribe(let kind, let names):
      subscribe(client, kind, names)
      return .answered
    case .unsubscribe(let kind, let names):
      unsubscribe(client, kind, names)
      return .answered
    case .publish(let message):
      let count = deliver(message, from: client)
      return .action(.tellNodes(requester, .publish([message]), .counts([count])))
    case .names(let kind, let pattern): request = .names(kind, matching: pattern)
    case .counts(let kind, let names): request = .counts(kind, names)
    case .patternCount: request = .names(.pattern, matching: nil)
    }
    let own = execute(request)
    // Clients of a cluster ask each node, and add the answers.
    guard settings.routing == .proxy else {
      finishTail(Self.reply(to: command, own), of: client)
      return .answered
    }
    return .action(.tellNodes(requester, request, own))
  }

  /// Carries out the request of another node, or this node's part of a client's request.
  package mutating func execute(_ request: MessageRequest) -> MessageAnswer {
    switch request {
    case .publish(let messages):
      // Nodes of version 0.2 let their clients publish to any channel.
      return .counts(messages.map { $0.channel.isSentinelChannel ? 0 : deliver($0, from: nil) })
    case .names(let kind, let pattern):
      return .names(
        server.topics.names(
          kind, matching: pattern.map { GlobPattern($0) }, bytesMax: settings.keysBytesMax))
    case .counts(let kind, let names):
      return .counts(
        names.map { server.topics.subscriberCount(of: Subscription(kind: kind, name: $0)) })
    case .used, .lacksMemory: return .counts([])
    }
  }

  /// Takes the answers of all nodes to ``Action/tellNodes(_:_:_:)``.
  package mutating func answered(_ requester: Requester, _ answer: MessageAnswer) {
    guard let client = takeWaiting(requester) else { return }
    guard case .messages(let command, _)? = client.pipeline.tail else {
      return clients.putBack(client)
    }
    finishTail(Self.reply(to: command, answer), of: client)
    leave(client)
  }

  private static func reply(to command: MessageCommand, _ answer: MessageAnswer) -> RESPReply {
    switch (command, answer) {
    case (.counts(_, let names), .counts(let counts)):
      .array(zip(names, counts).flatMap { [.bulk($0), .integer(Int64($1))] })
    case (_, .counts(let counts)): .integer(Int64(counts.first ?? 0))
    case (.patternCount, .names(let names?)): .integer(Int64(names.count))
    case (_, .names(let names?)): .array(names.map { .bulk($0) })
    case (_, .names(nil)): .error("ERR the names are too long together: use a narrower pattern")
    }
  }

  /// Takes the keyspace notifications in force, for CONFIG GET.
  package mutating func learn(_ notifications: KeyNotifications) {
    server.settings.notifications = notifications
  }

  /// Takes the eviction policies in force, for INFO and CONFIG GET.
  package mutating func learn(_ policies: EvictionPolicies) {
    server.settings.eviction = policies
  }

  /// Takes the memory that the process may use, in bytes.
  package mutating func learn(memoryMax: UInt64) { server.settings.memoryMax = memoryMax }

  /// Tells subscribers of this node about another leader, as Redis Sentinel does.
  mutating func tellSentinelClients() {
    let view = SentinelView(server.map, server.settings)
    guard let leader = view.leader else { return }
    if let old = server.master, old.host != leader.host || old.port != leader.port {
      deliver([view.switched(from: old, to: leader)])
    }
    server.master = leader
  }

  /// Adds a line to the log.
  package mutating func log(_ event: LogEvent) { events.append(event) }

  /// How many clients have a subscription.
  package var subscriberCount: Int {
    var count = 0
    clients.forEach { if $0.subscriptions != nil { count += 1 } }
    return count
  }

  /// Sends messages that a script has published.
  package mutating func publish(_ messages: [ChannelMessage]) {
    for message in messages { _ = deliver(message, from: nil) }
    outgoing += messages
  }

  /// Sends messages to their subscribers on this node only.
  package mutating func deliver(_ messages: [ChannelMessage]) {
    for message in messages { _ = deliver(message, from: nil) }
  }

  /// The next message from a transaction or script that other nodes must get.
  mutating func takeOutgoing() -> Action {
    let messages = outgoing
    outgoing = []
    return .tellNodes(nil, .publish(messages), .counts(messages.map { _ in 0 }))
  }

  /// Sends a message to its subscribers on this node.
  /// - Parameter publisher: the client that is taken out, if it is one of this node.
  /// - Returns: the number of subscribers.
  mutating func deliver(_ message: ChannelMessage, from publisher: RedisClient?) -> Int {
    var count = 0
    for (subscription, subscribers) in server.topics.receivers(of: message) {
      let answer = message.bytes(for: subscription)
      lazy var push = [UInt8(ascii: ">")] + answer.dropFirst()
      for subscriber in subscribers {
        let version =
          subscriber == publisher?.connection
          ? publisher?.session.version : clients.client(of: subscriber)?.session.version
        self.push(version == .three ? push : answer, to: subscriber)
      }
      count += subscribers.count
    }
    return count
  }

  // Subscriptions. Their confirmations are sent even if replies are switched off.

  private mutating func subscribe(
    _ client: RedisClient, _ kind: Subscription.Kind, _ names: [[UInt8]]
  ) {
    let cost = names.reduce(0) { $0 + Topics.bytes(of: $1) }
    let share =
      server.settings.memoryMax == 0 ? .max : Int(clamping: server.settings.memoryMax / 16)
    if (client.subscriptions?.bytes ?? 0) + cost > min(settings.subscriptionBytesMax, share / 4) {
      return fail(client, CommandError("ERR this client has too many subscriptions"))
    }
    if server.topics.bytes + cost > min(settings.subscriptionBytesTotalMax, share) {
      return fail(
        client, CommandError("ERR the clients of this server have too many subscriptions"))
    }
    var own = takeSubscriptions(of: client)
    var writer = ReplyWriter(version: client.session.version)
    for name in names {
      let subscription = Subscription(kind: kind, name: name)
      if own.names.insert(subscription) {
        own.bytes += Topics.bytes(of: name)
        server.topics.add(subscription, of: client.connection)
      }
      writer.confirm("subscribe", kind, name, own.names)
    }
    finish(client, own, writer)
  }

  private mutating func unsubscribe(
    _ client: RedisClient, _ kind: Subscription.Kind, _ names: [[UInt8]]
  ) {
    var own = takeSubscriptions(of: client)
    var writer = ReplyWriter(version: client.session.version)
    let ended = names.isEmpty ? own.names.names(kind) : names
    if ended.isEmpty { writer.confirm("unsubscribe", kind, nil, own.names) }
    for name in ended {
      let subscription = Subscription(kind: kind, name: name)
      if own.names.remove(subscription) {
        own.bytes -= Topics.bytes(of: name)
        server.topics.remove(subscription, of: client.connection)
      }
      writer.confirm("unsubscribe", kind, name, own.names)
    }
    finish(client, own, writer)
  }

  /// Takes them out, so that they are changed in place.
  private func takeSubscriptions(of client: RedisClient) -> ClientSubscriptions {
    defer { client.subscriptions = nil }
    return client.subscriptions ?? ClientSubscriptions()
  }

  private mutating func finish(
    _ client: RedisClient, _ own: ClientSubscriptions, _ writer: ReplyWriter
  ) {
    client.session.isSubscribed = own.names.count > 0
    client.subscriptions = client.session.isSubscribed ? own : nil
    finishTail(writer.bytes, of: client)
  }

  /// Ends all subscriptions of a client without an answer.
  mutating func endSubscriptions(of client: RedisClient) {
    guard let own = client.subscriptions else { return }
    for subscription in own.names.all {
      server.topics.remove(subscription, of: client.connection)
    }
    client.subscriptions = nil
    client.session.isSubscribed = false
  }
}

extension ReplyWriter {
  /// Confirms that a subscription has begun or ended, with the number of the client's
  /// subscriptions. Those to shard channels are counted separately.
  fileprivate mutating func confirm(
    _ action: String, _ kind: Subscription.Kind, _ name: [UInt8]?, _ names: SubscriptionSet
  ) {
    push(count: 3)
    bulk(Array((kind.letter + action).utf8))
    if let name { bulk(name) } else { null() }
    let count =
      kind == .shardChannel
      ? names.count(.shardChannel) : names.count(.channel) + names.count(.pattern)
    integer(Int64(count))
  }
}

extension ChannelMessage {
  /// The message as subscribers get it in the second version of the protocol. In the third only the
  /// first byte differs.
  fileprivate func bytes(for subscription: Subscription) -> [UInt8] {
    var writer = ReplyWriter(version: .two)
    let isPattern = subscription.kind == .pattern
    writer.array(count: isPattern ? 4 : 3)
    writer.bulk(Array((subscription.kind.letter + "message").utf8))
    if isPattern { writer.bulk(subscription.name) }
    writer.bulk(channel.name)
    writer.bulk(text)
    return writer.bytes
  }
}
