import KVRESP
import KVRedisCommands

/// The subscriptions of a client, and the connections that serve them.
struct Subscriptions: Sendable {
  /// SUBSCRIBE or a similar request, until the nodes have confirmed it.
  struct Request: Sendable {
    /// The request's number among those of the client.
    let number: UInt32
    let kind: Subscription.Kind
    let begins: Bool
    /// `nil`: ends all subscriptions, when there are none.
    let names: [[UInt8]?]
    /// The error of a node that refused the request.
    var error: [UInt8]?
  }

  /// The subscriptions after all requests of the client are carried out.
  private(set) var wanted = SubscriptionSet()
  /// The subscriptions that were confirmed to the client.
  private(set) var told = SubscriptionSet()
  private var requests = Line<Request>()
  /// One connection for each node that has subscriptions of this client.
  var upstreams: [Upstream] = []
  /// Whether every subscription was requested at its node.
  var isSettled = true

  /// Whether no subscription is left, and the client knows it.
  var isOver: Bool { wanted.count == 0 && requests.isEmpty }

  mutating func add(_ request: Request) {
    for case let name? in request.names {
      let subscription = Subscription(kind: request.kind, name: name)
      if request.begins { wanted.insert(subscription) } else { wanted.remove(subscription) }
    }
    requests.append(request)
  }

  /// Returns the answer of the oldest request, if it has this number and all its parts are
  /// confirmed.
  mutating func takeConfirmed(_ number: UInt32) -> [RESPReply]? {
    guard !requests.isEmpty, requests[0].number == number, isConfirmed(requests[0]) else {
      return nil
    }
    let request = requests[0]
    requests.removeFirst()
    if let error = request.error { return [.error(error)] }
    let word = request.kind.letter + (request.begins ? "subscribe" : "unsubscribe")
    return request.names.map { name in
      if let name {
        let subscription = Subscription(kind: request.kind, name: name)
        if request.begins { told.insert(subscription) } else { told.remove(subscription) }
      }
      // Subscriptions to sharded channels are counted separately.
      let count =
        request.kind == .shardChannel
        ? told.count(.shardChannel) : told.count(.channel) + told.count(.pattern)
      return .push([.bulk(word), name.map { .bulk($0) } ?? .null, .integer(Int64(count))])
    }
  }

  private func isConfirmed(_ request: Request) -> Bool {
    if request.error != nil { return true }
    return request.names.allSatisfy { name in
      guard let name else { return true }
      let subscription = Subscription(kind: request.kind, name: name)
      let question = Feed.Question(subscription: subscription, begins: request.begins)
      if upstreams.contains(where: { $0.feed?.awaits(question) ?? false }) { return false }
      return !request.begins || !wanted.contains(subscription) || hasConfirmed(subscription)
    }
  }

  func hasConfirmed(_ subscription: Subscription) -> Bool {
    upstreams.contains { $0.feed?.confirmed.contains(subscription) ?? false }
  }

  /// A node refused a subscription, so the client's whole request fails.
  /// - Returns: the subscriptions that must be ended again.
  mutating func fail(_ subscription: Subscription, _ error: [UInt8]) -> [Subscription] {
    for place in 0..<requests.count {
      let request = requests[place]
      guard request.begins, request.kind == subscription.kind, request.error == nil,
        request.names.contains(subscription.name)
      else { continue }
      requests[place].error = error
      let gone = request.names.compactMap { name in
        name.map { Subscription(kind: request.kind, name: $0) }
      }.filter { !told.contains($0) }
      for subscription in gone { wanted.remove(subscription) }
      return gone
    }
    return []
  }
}
