import KVACL
import KVBasics
import KVLinks
import KVRedisCommands
import KVRedisSessions
import KVShardMap
import KVStoreRequests

/// Brings messages to the subscribers of this node, and collects those that other nodes must get.
struct MessageBroker: Sendable {
  /// The messages of transactions and scripts, whose publishers do not wait for other nodes.
  private var outgoing: [ChannelMessage] = []

  var hasOutgoing: Bool { !outgoing.isEmpty }

  /// Sends a message to the subscribers of all nodes.
  mutating func publish(
    _ message: ChannelMessage, from publisher: RedisClient?, _ server: SessionServer,
    _ clients: inout RedisConnections
  ) {
    Self.deliver(message, from: publisher, server, &clients)
    outgoing.append(message)
  }

  /// The request that passes the collected messages to the other nodes.
  mutating func takeOutgoing() -> PortAction {
    defer { outgoing = [] }
    return .tellNodes(nil, .publish(outgoing), .counts(outgoing.map { _ in 0 }))
  }

  /// This node's part of the answer to a request.
  /// - Parameter bytesMax: the limit for a list of names.
  static func answer(
    _ request: MessageRequest, bytesMax: Int, _ server: SessionServer,
    _ clients: inout RedisConnections
  ) -> MessageAnswer {
    switch request {
    case .publish(let messages):
      // Nodes of version 0.2 let their clients publish to any channel.
      return .counts(
        messages.map { $0.channel.isSentinelChannel ? 0 : deliver($0, from: nil, server, &clients) }
      )
    case .names(let kind, let pattern):
      let glob = pattern.map { GlobPattern($0) }
      return .names(server.topics.names(kind, matching: glob, bytesMax: bytesMax))
    case .counts(let kind, let names):
      return .counts(
        names.map { server.topics.subscriberCount(of: Subscription(kind: kind, name: $0)) })
    case .receivers(let channels):
      return .counts(
        channels.map { channel in
          let receivers = server.topics.receivers(of: ChannelMessage(channel: channel, text: []))
          return count(receivers, of: channel, server, clients)
        })
    case .fewNames(let kind):
      guard server.topics.count(kind) <= MessageRequest.fewNamesMax else { return .names(nil) }
      return .names(server.topics.names(kind, matching: nil, bytesMax: bytesMax))
    case .sibling, .used, .lacksMemory, .traffic: return .counts([])
    }
  }

  /// Sends a message to its subscribers on this node.
  /// - Parameter publisher: the client that is taken out, if it is one of this node.
  /// - Returns: the number of subscribers.
  @discardableResult
  static func deliver(
    _ message: ChannelMessage, from publisher: RedisClient?, _ server: SessionServer,
    _ clients: inout RedisConnections
  ) -> Int {
    let receivers = server.topics.receivers(of: message)
    let count = count(receivers, of: message.channel, server, clients)
    for (subscription, subscribers) in receivers {
      let answer = message.bytes(for: subscription)
      lazy var push = [UInt8(ascii: ">")] + answer.dropFirst()
      for subscriber in subscribers {
        let client =
          subscriber == publisher?.connection ? publisher : clients.client(of: subscriber)
        guard client?.permissions?.shows(message) ?? true else { continue }
        clients.push(client?.session.version == .three ? push : answer, to: subscriber)
      }
    }
    return count
  }

  /// How many of these subscribers count for a message to the channel. The patterns of a proxy
  /// count only in the group of the channel's slot, because all groups have them.
  private static func count(
    _ receivers: [(subscription: Subscription, [ConnectionID])], of channel: Subscription,
    _ server: SessionServer, _ clients: RedisConnections
  ) -> Int {
    receivers.reduce(0) { sum, receiver in
      let (subscription, subscribers) = receiver
      guard subscription.kind == .pattern, server.routing == .redirect,
        !server.map.isOwn(slot: ShardLayout.slot(of: channel.name))
      else { return sum + subscribers.count }
      return sum
        + subscribers.count {
          clients.client(of: $0)?.session.clientName != Subscription.nameOfProxyClients
        }
    }
  }
}
