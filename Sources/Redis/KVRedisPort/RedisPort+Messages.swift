import KVACL
import KVBasics
import KVLinks
import KVPorts
import KVRESP
import KVRedisCommands
import KVRedisSessions
import KVServerReplies
import KVShardCommands
import KVShardMap
import KVStoreRequests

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
      finishTail(server.topics.unsubscribe(client, kind, names), of: client)
      return .answered
    case .publish(let message):
      let messages = [message] + takeMessages(of: client)
      let counts = messages.map { deliver($0, from: client) }
      return .action(.tellNodes(requester, .publish(messages), .counts(counts)))
    case .names(let kind, let pattern): request = .names(kind, matching: pattern)
    case .counts(let kind, let names): request = .counts(kind, names)
    case .patternCount: request = .names(.pattern, matching: nil)
    }
    let own = execute(request)
    // Clients of a cluster ask each node, and add the answers.
    guard settings.routing == .proxy else {
      finishTail(client.reply(own, to: command), of: client)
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
    case .receivers(let channels):
      return .counts(channels.map { receiverCount(of: $0) })
    case .fewNames(let kind):
      guard server.topics.count(kind) <= MessageRequest.fewNamesMax else { return .names(nil) }
      return execute(.names(kind, matching: nil))
    case .sibling(let request): return .documents([execute(request)])
    case .used, .lacksMemory: return .counts([])
    }
  }

  /// Takes the answers of all nodes to ``Action/tellNodes(_:_:_:)``.
  package mutating func answered(_ requester: Requester, _ answer: MessageAnswer) {
    if case .documents(let documents) = answer { return siblingsAnswered(requester, documents) }
    guard let client = takeWaiting(requester) else { return }
    guard case .messages(let command, let style)? = client.pipeline.tail else {
      return clients.putBack(client)
    }
    if case .publish = command, case .counts(let counts) = answer {
      finishTail(counts.flatMap { style.bytes(.integer(Int64($0))) }, of: client)
    } else {
      finishTail(client.reply(answer, to: command), of: client)
    }
    leave(client)
  }

  /// Takes the keyspace notifications in force, for CONFIG GET, unless it shows a newer version.
  package mutating func learn(_ notifications: KeyNotifications, version: SharedVersion? = nil) {
    if let version {
      guard version >= notificationsVersion else { return }
      notificationsVersion = version
    }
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
      deliver(view.switched(from: old, to: leader))
    }
    server.master = leader
  }

  /// Adds a line to the log.
  package mutating func log(_ event: LogEvent) { events.append(event) }

  package var hasSubscribers: Bool { server.topics.hasSubscribers }

  /// How many clients have a subscription.
  package var subscriberCount: Int { server.topics.clientCount }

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
    let receivers = server.topics.receivers(of: message)
    let count = count(receivers, of: message.channel)
    for (subscription, subscribers) in receivers {
      let answer = message.bytes(for: subscription)
      lazy var push = [UInt8(ascii: ">")] + answer.dropFirst()
      for subscriber in subscribers {
        let client =
          subscriber == publisher?.connection ? publisher : clients.client(of: subscriber)
        guard client?.permissions?.shows(message) ?? true else { continue }
        self.push(client?.session.version == .three ? push : answer, to: subscriber)
      }
    }
    return count
  }

  private func receiverCount(of channel: Subscription) -> Int {
    count(server.topics.receivers(of: ChannelMessage(channel: channel, text: [])), of: channel)
  }

  /// How many of these subscribers count for a message to the channel. The patterns of a proxy
  /// count only in the group of the channel's slot, because all groups have them.
  private func count(
    _ receivers: [(subscription: Subscription, [ConnectionID])], of channel: Subscription
  ) -> Int {
    receivers.reduce(0) { sum, receiver in
      let (subscription, subscribers) = receiver
      guard subscription.kind == .pattern, settings.routing == .redirect,
        !server.map.isOwn(slot: ShardLayout.slot(of: channel.name))
      else { return sum + subscribers.count }
      return sum
        + subscribers.count {
          clients.client(of: $0)?.session.clientName != Subscription.nameOfProxyClients
        }
    }
  }

  private mutating func subscribe(
    _ client: RedisClient, _ kind: Subscription.Kind, _ names: [[UInt8]]
  ) {
    let share =
      server.settings.memoryMax == 0 ? .max : Int(clamping: server.settings.memoryMax / 16)
    do throws(CommandError) {
      let confirmations = try server.topics.subscribe(
        client, kind, names, bytesMax: min(settings.subscriptionBytesMax, share / 4),
        totalMax: min(settings.subscriptionBytesTotalMax, share))
      finishTail(confirmations, of: client)
    } catch {
      fail(client, error)
    }
  }

  /// Ends all subscriptions of a client without an answer.
  mutating func endSubscriptions(of client: RedisClient) { server.topics.remove(client) }
}
