import Basics
import RedisCommands
import ShardKV
import StoreRequests
import Wire

/// Decides whether a read is answered at once, or in parts.
extension ShardGroupService {
  enum Reading {
    case result(StoreResult)
    /// The answer to the first command. Those behind it are requested again.
    case long(LongAnswer)
  }

  /// Answers a confirmed read of another node or a native client.
  mutating func answer(_ request: StoreRequest, _ form: AnswerForm, now: UInt64) -> Reply.Body {
    switch read(request, form, now: now) {
    case .result(let result):
      // A shard has moved since the read was admitted. A client that reads several keys would
      // conclude from `elsewhere` that this group is not upgraded.
      if case .values = request, case .elsewhere = result, level.allowsCrossGroupTransactions {
        return .refused(.notReady)
      }
      return .redis(result.encoded())
    case .long(let answer):
      let ticket = random.next() ^ self.now.monotonic
      orders.longAnswers.offer(answer, ticket: ticket, now: self.now.monotonic)
      return .redis(
        StoreResult.longAnswer(ticket: ticket, address: directory.ownPeerAddress).encoded())
    }
  }

  package var offersAnswers: Bool { orders.longAnswers.hasOffers }

  /// Answers an encoded ``AnswerPartRequest``.
  mutating func answerPart(_ bytes: [UInt8]) -> Reply.Body {
    guard let request = try? AnswerPartRequest(encoded: bytes) else { return Self.unreadable }
    return orders.longAnswers.part(request, now: now.monotonic).map { .redis($0) }
      ?? .refused(.invalid("this node does not have this part of a long answer"))
  }

  mutating func read(_ request: StoreRequest, _ form: AnswerForm, now: UInt64) -> Reading {
    var bytesMax = form == .released ? MachineLimits.sharedReplyBytesMax : .max
    // The other node continues KEYS as a scan.
    if form == .parts, case .keyspace = request { bytesMax = LongAnswers.shortBytesMax }
    if form == .parts, case .commands(let commands) = request, let first = commands.first,
      orders.longAnswers.hasRoom, LongAnswer.isPossible(for: first)
    {
      let short = result(of: request, now: now, bytesMax: LongAnswers.shortBytesMax)
      guard short.isTooLong else { return .result(short) }
      if let answer = machine.longAnswer(to: first, now: now) { return .long(answer) }
    }
    return .result(result(of: request, now: now, bytesMax: bytesMax))
  }

  /// Answers a question of this node's own client. Without a proxy it concerns the shards of this
  /// node.
  mutating func read(_ question: KeyspaceQuestion, inParts: Bool, now: UInt64) -> Reading {
    guard settings.redis.routing == .redirect || machine.areServed(question.shards) else {
      return .result(.elsewhere)
    }
    let result = answer(question, now: now, bytesMax: LongAnswers.shortBytesMax)
    guard result.isTooLong, inParts, orders.longAnswers.hasRoom,
      question.shards == 0..<identity.layout.shardCount
    else { return .result(result) }
    let (database, pattern): (Int, [UInt8])
    switch question.topic {
    case .matching(let text): (database, pattern) = (0, text)
    case .database(let number, .matching(let text)): (database, pattern) = (number, text)
    default: return .result(result)
    }
    return .long(
      machine.longAnswer(
        toKeysLike: pattern, database: database, before: question.shards.upperBound, now: now))
  }
}
