import KVRESP
import KVRedisCommands

/// Changes the subscriptions of a client together with those of its port. The confirmations that
/// these functions return are sent even if replies are switched off.
extension Topics {
  /// Throws if the names of this client would have more than `bytesMax`, or those of all clients
  /// more than `totalMax`.
  mutating func subscribe(
    _ client: RedisClient, _ kind: Subscription.Kind, _ names: [[UInt8]], bytesMax: Int,
    totalMax: Int
  ) throws(CommandError) -> [UInt8] {
    let cost: Int = names.reduce(0) { $0 + Self.bytes(of: $1) }
    if (client.subscriptions?.bytes ?? 0) + cost > bytesMax {
      throw CommandError("ERR this client has too many subscriptions")
    }
    if bytes + cost > totalMax {
      throw CommandError("ERR the clients of this server have too many subscriptions")
    }
    var own: ClientSubscriptions = takeSubscriptions(of: client)
    var writer: ReplyWriter = ReplyWriter(version: client.session.version)
    for name in names {
      let subscription: Subscription = Subscription(kind: kind, name: name)
      if own.names.insert(subscription) {
        own.bytes += Self.bytes(of: name)
        add(subscription, of: client.connection)
      }
      writer.confirm("subscribe", kind, name, own.names)
    }
    keep(own, for: client)
    return writer.bytes
  }

  /// - Parameter names: none stands for all of this kind.
  mutating func unsubscribe(_ client: RedisClient, _ kind: Subscription.Kind, _ names: [[UInt8]])
    -> [UInt8]
  {
    var own: ClientSubscriptions = takeSubscriptions(of: client)
    var writer: ReplyWriter = ReplyWriter(version: client.session.version)
    let ended: [[UInt8]] = names.isEmpty ? own.names.names(kind) : names
    if ended.isEmpty { writer.confirm("unsubscribe", kind, nil, own.names) }
    for name in ended {
      let subscription: Subscription = Subscription(kind: kind, name: name)
      if own.names.remove(subscription) {
        own.bytes -= Self.bytes(of: name)
        remove(subscription, of: client.connection)
      }
      writer.confirm("unsubscribe", kind, name, own.names)
    }
    keep(own, for: client)
    return writer.bytes
  }

  /// Ends all subscriptions of a client without an answer.
  mutating func remove(_ client: RedisClient) {
    guard client.subscriptions != nil else { return }
    let own: ClientSubscriptions = takeSubscriptions(of: client)
    for subscription in own.names.all { remove(subscription, of: client.connection) }
    keep(ClientSubscriptions(), for: client)
  }

  /// Takes them out, so that they are changed in place.
  private mutating func takeSubscriptions(of client: RedisClient) -> ClientSubscriptions {
    guard let own = client.subscriptions.take() else { return ClientSubscriptions() }
    clientCount -= 1
    return own
  }

  private mutating func keep(_ own: ClientSubscriptions, for client: RedisClient) {
    client.session.isSubscribed = own.names.count > 0
    guard client.session.isSubscribed else { return }
    client.subscriptions = own
    clientCount += 1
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
  func bytes(for subscription: Subscription) -> [UInt8] {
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
