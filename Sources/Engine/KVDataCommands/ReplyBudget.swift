import KVRESP
import KVRedisCommands
import KVShardMap

/// Limits the bytes of replies that are in memory together, whatever clients request.
package struct ReplyBudget {
  /// The most bytes of one reply; of all together if they are not divisible.
  private let max: Int
  /// Whether commands whose replies do not fit because of earlier ones can be requested again.
  private let isDivisible: Bool
  /// The most bytes of all replies, unless one alone has more.
  private let shared: Int
  private var used = 0
  /// Whether a reply was too long for any request.
  package private(set) var hasRefused = false

  package init(_ max: Int, isDivisible: Bool) {
    self.max = max
    self.isDivisible = isDivisible
    shared = isDivisible ? min(max, MachineLimits.sharedReplyBytesMax) : max
  }

  /// The bytes that are left for the next reply, counted as in ``bytes(of:)``.
  package var left: Int { used == 0 ? max : shared - used }

  /// Whether all further commands must be requested again.
  package var isSpent: Bool { isDivisible && used >= shared }

  /// Below feature level 5: whether the reply to a write with so many arguments may not fit, and be
  /// requested again. It has at most one value, or a number for each argument.
  package func mayRefuse(_ arguments: Int) -> Bool {
    isDivisible && used > 0
      && left < Limits.valueBytesMax(at: .smallValues) + MachineLimits.replyUpkeepBytes
        * (arguments + 2)
  }

  /// Gives the next reply as much room as the first, so that its command never has to be undone.
  /// - Returns: what to pass to ``rejoin(_:)`` after the reply.
  package mutating func separate() -> Int {
    guard isDivisible else { return 0 }
    defer { used = 0 }
    return used
  }

  package mutating func rejoin(_ earlier: Int) { used += earlier }

  /// Returns the reply, or a replacement if it does not fit.
  package mutating func admit(_ reply: RESPReply) -> RESPReply? { take(reply) ? reply : excess() }

  /// Counts a reply; `false`: it does not fit.
  package mutating func take(_ reply: RESPReply) -> Bool {
    let bytes = Self.bytes(of: reply)
    guard bytes <= left else { return false }
    used += bytes
    return true
  }

  /// Counts a reply even if it does not fit.
  package mutating func force(_ reply: RESPReply) { used += Self.bytes(of: reply) }

  /// Like ``excess(_:)``, and notes an error in ``hasRefused``.
  package mutating func refuse(_ command: CommandDescription?) -> RESPReply? {
    let error = excess(command)
    if error != nil { hasRefused = true }
    return error
  }

  /// The error of a transaction whose replies do not fit.
  package var transactionExcess: CommandError { Self.transactionExcess(max) }

  /// The error of a transaction whose replies have more than `max` bytes.
  package static func transactionExcess(_ max: Int) -> CommandError {
    CommandError("\(excessText) \(max) bytes: request less at a time. Nothing was changed")
  }

  /// The replacement for a reply that does not fit: `nil` if it may fit in another request,
  /// otherwise an error, which names the command that reads such a collection in parts.
  package func excess(_ command: CommandDescription? = nil) -> RESPReply? {
    if isDivisible, used > 0 { return nil }
    let way =
      switch command?.group {
      case _ where command?.name.hasSuffix("scan") == true: "use a smaller COUNT"
      case .hash where command?.name != "hget": "use HSCAN"
      case .set: "use SSCAN"
      case .sortedSet: "use ZSCAN, or a smaller range"
      default: "request less at a time"
      }
    return .error(Array("\(Self.excessText) \(max) bytes: \(way)".utf8), .tooLong)
  }

  private static let excessText = "ERR the answer would be longer than"

  /// The reply of another node with its cause. Between nodes an error is only its text, as released
  /// programs send it.
  package static func restoringCause(of reply: RESPReply) -> RESPReply {
    guard case .error(let text, _) = reply, text.starts(with: excessText.utf8) else { return reply }
    return .error(text, .tooLong)
  }

  /// The bytes of all texts in a reply, plus ``MachineLimits/replyUpkeepBytes`` for the reply and
  /// each one in it.
  package static func bytes(of reply: RESPReply) -> Int {
    let content =
      switch reply {
      case .simple(let text), .error(let text, _), .bulk(let text), .bigNumber(let text),
        .decimal(let text):
        text.count
      case .verbatim(_, let text): text.count
      case .integer, .null, .nullArray, .double, .boolean: 0
      case .array(let elements), .set(let elements), .push(let elements):
        elements.reduce(0) { $0 + bytes(of: $1) }
      case .map(let pairs), .pairs(let pairs), .table(let pairs):
        pairs.reduce(0) { $0 + bytes(of: $1.key) + bytes(of: $1.value) }
      }
    return content + MachineLimits.replyUpkeepBytes
  }
}
