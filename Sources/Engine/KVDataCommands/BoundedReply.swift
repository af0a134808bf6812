import KVKeyspace
import KVRESP

/// A reply with many parts, which stops to grow when it becomes too long.
struct BoundedReply {
  private(set) var parts: [RESPReply] = []
  private var room: Int
  /// Gets the size of the parts instead of ``parts``; see ``CommandCall/meter``.
  private let meter: UnsafeMutablePointer<Weight>?

  init(_ call: CommandCall) {
    room = call.replyBytesMax - MachineLimits.replyUpkeepBytes
    meter = call.meter
  }

  var isExcessive: Bool { room < 0 }

  /// Takes the room of another part. Returns whether there was enough.
  mutating func take(bytes: Int) -> Bool {
    room -= bytes + MachineLimits.replyUpkeepBytes
    return !isExcessive
  }

  /// Returns whether there is room for more.
  @discardableResult
  mutating func add(_ text: some Collection<UInt8>) -> Bool {
    room -= text.count + MachineLimits.replyUpkeepBytes
    if let meter {
      meter.pointee += Weight(elements: 1, bytes: text.count)
    } else if !isExcessive {
      parts.append(.bulk(Array(text)))
    }
    return !isExcessive
  }

  @discardableResult
  mutating func add(_ reply: RESPReply, bytes: Int = 0) -> Bool {
    room -= bytes + MachineLimits.replyUpkeepBytes
    if let meter { meter.pointee += Weight(reply) } else if !isExcessive { parts.append(reply) }
    return !isExcessive
  }

  /// Two parts after each other as a pair.
  var pairs: [RESPReply.Pair] {
    stride(from: 0, to: parts.count - 1, by: 2).map { .init(parts[$0], parts[$0 + 1]) }
  }
}

extension CommandCall {
  /// Whether so many parts cannot fit into the reply, however short they are.
  func isTooMany(_ parts: Int) -> Bool { parts > replyBytesMax / MachineLimits.replyUpkeepBytes }

  /// An element was not taken, because the earlier replies of a transaction leave no room for it.
  /// - Parameter reply: what lower feature levels answer.
  mutating func refuseElement(instead reply: RESPReply) -> RESPReply {
    rules.undoesLongReplies ? refuseReply() : reply
  }

  /// The reply, unless it is too long.
  /// - Parameter form: how the parts become one reply.
  mutating func finish(
    _ reply: BoundedReply, as form: ([RESPReply]) -> RESPReply = { .array($0) }
  ) -> RESPReply {
    reply.isExcessive ? refuseReply() : form(reply.parts)
  }
}

/// The bytes that are left for entries of streams in a reply.
struct EntryRoom {
  private var left: Int
  private let meter: UnsafeMutablePointer<Weight>?

  /// - Parameter meter: see ``CommandCall/meter``.
  init(_ bytes: Int, meter: UnsafeMutablePointer<Weight>? = nil) {
    (left, self.meter) = (bytes, meter)
  }

  var isExceeded: Bool { left < 0 }

  /// Adds an entry, even if it does not fit. Returns whether there is room for more.
  @discardableResult
  mutating func add(
    _ id: StreamID, _ fields: RunBytes, to replies: inout [RESPReply]
  ) -> Bool {
    let entry = CommandFunction.entry(id, fields)
    left -= ReplyBudget.bytes(of: entry)
    if let meter { meter.pointee += Weight(entry) } else { replies.append(entry) }
    return !isExceeded
  }
}
