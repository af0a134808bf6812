import KVBasics
import KVLinks
import KVRedisCommands

/// The subscriptions of all clients of this node, by name.
struct Topics: Sendable {
  /// What each name counts besides its bytes.
  static let upkeepBytes = 128

  /// The clients in the order in which they subscribed.
  private var subscribers: [Subscription: [ConnectionID]] = [:]
  private var patterns: [[UInt8]: GlobPattern] = [:]
  private var shardChannelCount = 0
  /// The bytes of the names of all clients.
  private(set) var bytes = 0
  /// How many clients have a subscription.
  var clientCount = 0

  static func bytes(of name: [UInt8]) -> Int { name.count + upkeepBytes }

  /// Adds a subscription that the client does not have yet.
  mutating func add(_ subscription: Subscription, of client: ConnectionID) {
    bytes += Self.bytes(of: subscription.name)
    if subscribers[subscription, default: []].isEmpty {
      if subscription.kind == .shardChannel { shardChannelCount += 1 }
      if subscription.kind == .pattern {
        patterns[subscription.name] = GlobPattern(subscription.name)
      }
    }
    subscribers[subscription, default: []].append(client)
  }

  /// Removes a subscription that the client has.
  mutating func remove(_ subscription: Subscription, of client: ConnectionID) {
    bytes -= Self.bytes(of: subscription.name)
    subscribers[subscription]?.removeAll { $0 == client }
    guard subscribers[subscription]?.isEmpty ?? false else { return }
    subscribers[subscription] = nil
    if subscription.kind == .shardChannel { shardChannelCount -= 1 }
    if subscription.kind == .pattern { patterns[subscription.name] = nil }
  }

  /// The clients that get a message, by the subscription for which they get it. A client with
  /// several matching subscriptions gets it several times, as in Redis.
  func receivers(of message: ChannelMessage) -> [(subscription: Subscription, [ConnectionID])] {
    var found: [(subscription: Subscription, [ConnectionID])] = []
    if let clients = subscribers[message.channel] { found.append((message.channel, clients)) }
    guard message.channel.kind == .channel, !patterns.isEmpty else { return found }
    let matching = patterns.filter { $0.value.matches(channel: message.channel.name) }
    for name in matching.keys.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
      let subscription = Subscription(kind: .pattern, name: name)
      found.append((subscription, subscribers[subscription] ?? []))
    }
    return found
  }

  var hasSubscribers: Bool { !subscribers.isEmpty }

  func subscriberCount(of message: ChannelMessage) -> Int {
    receivers(of: message).reduce(0) { $0 + $1.1.count }
  }

  func subscriberCount(of subscription: Subscription) -> Int {
    subscribers[subscription]?.count ?? 0
  }

  /// The number of different names.
  func count(_ kind: Subscription.Kind) -> Int {
    switch kind {
    case .channel: subscribers.count - patterns.count - shardChannelCount
    case .pattern: patterns.count
    case .shardChannel: shardChannelCount
    }
  }

  /// The names that have subscribers, in any order.
  func all(_ kind: Subscription.Kind) -> [[UInt8]] {
    subscribers.keys.filter { $0.kind == kind }.map(\.name)
  }

  /// The names that have subscribers, sorted; `nil`: they have more than `bytesMax` bytes.
  func names(_ kind: Subscription.Kind, matching pattern: GlobPattern?, bytesMax: Int)
    -> [[UInt8]]?
  {
    let names = subscribers.keys
      .filter { $0.kind == kind && (pattern?.matches(channel: $0.name) ?? true) }
      .map(\.name)
    guard names.reduce(0, { $0 + $1.count }) <= bytesMax else { return nil }
    return names.sorted { $0.lexicographicallyPrecedes($1) }
  }
}

/// The subscriptions of one client.
struct ClientSubscriptions: Sendable {
  var names = SubscriptionSet()
  /// The bytes of the names, as in ``Topics/bytes(of:)``.
  var bytes = 0
}
