import KVBasics
import KVRESP
import KVRedisCommands

/// A request that a node sends to others because of its clients: each node knows only what its own
/// clients subscribe to and read.
package enum MessageRequest: Hashable, Sendable {
  /// Pass these messages on. The answer has the number of subscribers for each.
  case publish([ChannelMessage])
  /// The names that have subscribers; with a pattern only those that match it.
  case names(Subscription.Kind, matching: [UInt8]?)
  /// The numbers of subscribers.
  case counts(Subscription.Kind, [[UInt8]])
  /// Clients have read these keys: for replicas of the same group. The answer is empty.
  case used([[UInt8]])
  /// A follower lacks so many bytes of memory while its keys and values take `data` bytes: for the
  /// leader of the same group. The answer is empty. Programs below feature level 6 refuse this.
  case lacksMemory(Int, data: Int)
  /// The answer is ``MessageAnswer/documents(_:)``.
  case sibling(SiblingRequest)
  /// How many clients would get a message to each channel, or have each pattern. Programs below
  /// feature level 8 refuse this and the following ones.
  case receivers([Subscription])
  /// All names that have subscribers; `nil` if there are more than ``fewNamesMax``.
  case fewNames(Subscription.Kind)
  /// For the leader of the same group. The answer is empty.
  case traffic(FollowerTraffic)

  package static let fewNamesMax = 1_024
}

/// The answer of one node, or of several together.
package enum MessageAnswer: Hashable, Sendable {
  /// In the order of the request.
  case counts([Int])
  /// Sorted; `nil`: they have too many bytes.
  case names([[UInt8]]?)
  /// One from each node that has answered.
  case documents([[UInt8]])

  /// Adds the answer of another node to the same request. One that does not fit to it is ignored.
  /// - Parameter bytesMax: the most bytes of all names.
  package mutating func add(_ other: MessageAnswer, bytesMax: Int) {
    switch (self, other) {
    case (.counts(let ours), .counts(let theirs)) where ours.count == theirs.count:
      self = .counts(zip(ours, theirs).map { $0.addingClamped($1) })
    case (.names(let ours?), .names(let theirs?)):
      let all = Self.union(ours, theirs)
      let isTooLong = all.reduce(0) { $0 + $1.count } > bytesMax
      self = .names(isTooLong ? nil : all)
    case (.names, .names): self = .names(nil)
    case (.documents(let ours), .documents(let theirs)): self = .documents(ours + theirs)
    default: break
    }
  }

  /// Merges sorted lists. Sorting again would keep the node from reading the other answers in time.
  private static func union(_ one: [[UInt8]], _ other: [[UInt8]]) -> [[UInt8]] {
    var (all, rest) = ([[UInt8]](), other[...])
    for name in one {
      while let next = rest.first, !name.lexicographicallyPrecedes(next) {
        if next != name { all.append(next) }
        rest.removeFirst()
      }
      all.append(name)
    }
    return all + rest
  }

  /// The reply to PUBSUB.
  /// - Parameter shows: whether the client may know of the channel with this name.
  package func reply(to command: MessageCommand, shows: ([UInt8]) -> Bool) -> RESPReply {
    switch (command, self) {
    case (.counts(_, let names), .counts(let counts)):
      .array(zip(names, counts).flatMap { [.bulk($0), .integer(shows($0) ? Int64($1) : 0)] })
    case (_, .counts(let counts)): .integer(Int64(counts.first ?? 0))
    case (.patternCount, .names(let names?)): .integer(Int64(names.count))
    case (_, .names(let names?)): .array(names.filter(shows).map { .bulk($0) })
    case (_, .documents): .null
    case (_, .names(nil)): .error("ERR the names are too long together: use a narrower pattern")
    }
  }
}

// The form in bytes between nodes. The numbers of kinds never change.

extension MessageRequest {
  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.kindOfWork(.message)
    switch self {
    case .publish(let messages):
      writer.u8(1)
      writer.varint(messages.count)
      for message in messages {
        writer.u8(UInt8(message.channel.kind.rawValue))
        writer.blob(message.channel.name)
        writer.blob(message.text)
      }
    case .names(let kind, let pattern):
      writer.u8(2)
      writer.u8(UInt8(kind.rawValue))
      writer.optional(pattern)
    case .counts(let kind, let names):
      writer.u8(3)
      writer.u8(UInt8(kind.rawValue))
      writer.blobs(names)
    case .used(let keys):
      writer.u8(4)
      writer.blobs(keys)
    case .lacksMemory(let bytes, let data):
      writer.u8(5)
      writer.varint(bytes)
      writer.varint(data)
    case .sibling(let request):
      writer.u8(6)
      request.write(to: &writer)
    case .receivers(let subscriptions):
      writer.u8(7)
      writer.varint(subscriptions.count)
      for subscription in subscriptions {
        writer.u8(UInt8(subscription.kind.rawValue))
        writer.blob(subscription.name)
      }
    case .fewNames(let kind):
      writer.u8(8)
      writer.u8(UInt8(kind.rawValue))
    case .traffic(let traffic):
      writer.u8(9)
      traffic.write(to: &writer)
    }
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    guard try reader.kindOfWork() == .message else { throw reader.wrongKind }
    switch try reader.u8("kind of request") {
    case 1:
      var messages: [ChannelMessage] = []
      for _ in 0..<(try reader.count("messages", limit: reader.remaining)) {
        let channel = Subscription(
          kind: try Self.kind(&reader), name: try reader.blob("channel"))
        messages.append(ChannelMessage(channel: channel, text: try reader.blob("message")))
      }
      self = .publish(messages)
    case 2:
      self = .names(try Self.kind(&reader), matching: try reader.optionalBlob("pattern"))
    case 3: self = .counts(try Self.kind(&reader), try reader.blobs("names"))
    case 4: self = .used(try reader.blobs("keys"))
    case 5:
      let bytes = try reader.count("bytes", limit: 1 << 30)
      self = .lacksMemory(bytes, data: try reader.count("bytes of data", limit: 1 << 60))
    case 6: self = .sibling(try SiblingRequest(from: &reader))
    case 7:
      var subscriptions: [Subscription] = []
      for _ in 0..<(try reader.count("names", limit: reader.remaining)) {
        subscriptions.append(
          Subscription(kind: try Self.kind(&reader), name: try reader.blob("name")))
      }
      self = .receivers(subscriptions)
    case 8: self = .fewNames(try Self.kind(&reader))
    case 9: self = .traffic(try FollowerTraffic(from: &reader))
    default: throw .malformed(field: "kind of request", offset: reader.offset)
    }
    try reader.finish("request")
  }

  private static func kind(_ reader: inout ByteReader) throws(ByteError) -> Subscription.Kind {
    guard let kind = Subscription.Kind(rawValue: Int(try reader.u8("kind of name"))) else {
      throw .malformed(field: "kind of name", offset: reader.offset)
    }
    return kind
  }
}

extension MessageAnswer {
  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    switch self {
    case .counts(let counts):
      writer.u8(1)
      writer.varint(counts.count)
      for count in counts { writer.varint(count) }
    case .names(let names?):
      writer.u8(2)
      writer.blobs(names)
    case .names(nil): writer.u8(3)
    case .documents(let documents):
      writer.u8(4)
      writer.blobs(documents)
    }
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    switch try reader.u8("kind of answer") {
    case 1:
      var counts: [Int] = []
      for _ in 0..<(try reader.count("counts", limit: reader.remaining)) {
        counts.append(try reader.count("count"))
      }
      self = .counts(counts)
    case 2: self = .names(try reader.blobs("names"))
    case 3: self = .names(nil)
    case 4: self = .documents(try reader.blobs("documents"))
    default: throw .malformed(field: "kind of answer", offset: reader.offset)
    }
    try reader.finish("answer")
  }
}
