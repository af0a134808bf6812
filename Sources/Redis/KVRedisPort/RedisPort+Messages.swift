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
      clients.finishTail(server.topics.unsubscribe(client, kind, names), of: client)
      return .answered
    case .publish(let message):
      let messages = client.pipeline.messages.isEmpty ? [message] : client.pipeline.messages
      let counts = messages.map { MessageBroker.deliver($0, from: client, server, &clients) }
      return .action(.tellNodes(requester, .publish(messages), .counts(counts)))
    case .names(let kind, let pattern): request = .names(kind, matching: pattern)
    case .counts(let kind, let names): request = .counts(kind, names)
    case .patternCount: request = .names(.pattern, matching: nil)
    }
    let own = execute(request)
    // Clients of a cluster ask each node, and add the answers.
    guard settings.routing == .proxy else {
      clients.finishTail(client.reply(own, to: command), of: client)
      return .answered
    }
    return .action(.tellNodes(requester, request, own))
  }

  /// Carries out the request of another node, or this node's part of a client's request.
  package mutating func execute(_ request: MessageRequest) -> MessageAnswer {
    if case .sibling(let request) = request { return .documents([execute(request)]) }
    return MessageBroker.answer(request, bytesMax: settings.keysBytesMax, server, &clients)
  }

  /// Takes the answers of all nodes to ``PortAction/tellNodes(_:_:_:)``.
  package mutating func answered(_ requester: Requester, _ answer: MessageAnswer) {
    if case .documents(let documents) = answer { return siblingsAnswered(requester, documents) }
    guard let client = clients.takeWaiting(requester) else { return }
    guard case .messages(let command, let style)? = client.pipeline.tail else {
      return clients.putBack(client)
    }
    if case .publish = command, case .counts(let counts) = answer {
      var answers = counts.map { style.bytes(.integer(Int64($0))) }
      if !client.pipeline.messages.isEmpty {
        client.pipeline.answerMessages(answers)
        answers = [client.pipeline.takeAnswers(&clients.counters)]
      }
      clients.send(answers.flatMap(\.self), client.connection)
      clients.finishTail([UInt8](), of: client)
    } else {
      clients.finishTail(client.reply(answer, to: command), of: client)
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
  package mutating func log(_ event: LogEvent) { clients.events.append(event) }

  package var hasSubscribers: Bool { server.topics.hasSubscribers }

  /// How many clients have a subscription.
  package var subscriberCount: Int { server.topics.clientCount }

  /// Whether messages of scripts or transactions have not been passed to the owner yet.
  package var hasOutgoingMessages: Bool { broker.hasOutgoing }

  /// Sends messages that a script has published.
  package mutating func publish(_ messages: [ChannelMessage]) {
    for message in messages { broker.publish(message, from: nil, server, &clients) }
  }

  /// Sends messages to their subscribers on this node only.
  package mutating func deliver(_ messages: [ChannelMessage]) {
    for message in messages { MessageBroker.deliver(message, from: nil, server, &clients) }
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
      clients.finishTail(confirmations, of: client)
    } catch {
      fail(client, error)
    }
  }
}
