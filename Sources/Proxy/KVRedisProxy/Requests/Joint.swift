import KVRESP
import KVRedisCommands

/// A request that was sent to several nodes, or in several parts, and the answers so far.
final class Joint: @unchecked Sendable {
  enum Rule: Sendable {
    /// Arrays whose elements go to these places, part by part.
    case places([[Int]])
    case sum, minimum, maximum
    /// Arrays of numbers, combined element by element. Other elements must be equal in all.
    case and, or, minima
    /// Channels and their numbers of subscribers in turn. Subscribers of keyspace events are at
    /// every master.
    case subscribers
    case allSucceed, oneSucceeds
    /// Lists, which are joined.
    case lists
    /// Lists, which are joined without duplicates.
    case union
    /// Any answer that is not null; the search begins at this part.
    case any(from: Int)
    /// For FUNCTION STATS: the answer of a node on which a function runs, if there is one.
    case running
    case scan(ScanPosition)
    /// An array in which these elements are replaced.
    case replaced([Int: [UInt8]])
  }

  /// Parts whose answers become one.
  private struct Group: Sendable {
    /// The part that the combined answer is for; `nil`: the whole request.
    let part: Int?
    let rule: Rule
    let members: Range<Int>
    var left: Int
  }

  private var groups: [Group]
  private var parts: [[UInt8]?]
  /// How many more bytes all answers together may have.
  private var room: Int

  init(_ rule: Rule, parts: Int, bytesMax: Int) {
    groups = [Group(part: nil, rule: rule, members: 0..<parts, left: parts)]
    self.parts = Array(repeating: nil, count: parts)
    room = bytesMax
  }

  /// Divides a part into parts of its own.
  /// - Returns: the number of the first of these.
  func split(_ part: Int, _ rule: Rule, into count: Int) -> Int {
    let first = parts.count
    groups.append(Group(part: part, rule: rule, members: first..<first + count, left: count))
    parts += Array(repeating: nil, count: count)
    return first
  }

  /// Takes the answer of one part. Returns the combined answer with the last one.
  func take(_ part: Int, _ bytes: [UInt8], _ range: Range<Int>) -> [UInt8]? {
    guard part < parts.count, parts[part] == nil else { return nil }
    if range.count <= room { room -= range.count } else { room = -1 }
    if room < 0 {
      // The other answers are not needed any more.
      for place in parts.indices where parts[place] != nil { parts[place] = [] }
    }
    parts[part] = room < 0 ? [] : Array(bytes[range])
    return join(after: part)
  }

  private func join(after part: Int) -> [UInt8]? {
    guard let number = groups.lastIndex(where: { $0.members.contains(part) }) else { return nil }
    groups[number].left -= 1
    let group = groups[number]
    if group.left > 0 { return nil }
    let answer =
      room < 0 ? Self.tooLong : Self.joined(parts[group.members].compactMap(\.self), group.rule)
    guard let outer = group.part else { return answer }
    for place in group.members { parts[place] = [] }
    parts[outer] = answer
    return join(after: outer)
  }

  static let tooLong = Array("-ERR the answer is longer than this proxy allows\r\n".utf8)

  private static let errorMark = UInt8(ascii: "-")
  /// The answer to SCRIPT KILL of a node without a running script.
  private static let notBusy = Array("-NOTBUSY".utf8)

  private static func joined(_ replies: [[UInt8]], _ rule: Rule) -> [UInt8] {
    if case .oneSucceeds = rule {
      return replies.first { $0.first != Self.errorMark }
        ?? replies.first { !$0.starts(with: notBusy) } ?? replies.first ?? []
    }
    if let failed = replies.first(where: { $0.first == Self.errorMark }) { return failed }
    guard let first = replies.first else { return [] }
    let result: [UInt8]? =
      switch rule {
      case .allSucceed, .oneSucceeds: first
      case .sum: number(replies) { $0.addingReportingOverflow($1).partialValue }
      case .minimum: number(replies) { min($0, $1) }
      case .maximum: number(replies) { max($0, $1) }
      case .and: elementwise(replies) { $0 & $1 }
      case .or: elementwise(replies) { $0 | $1 }
      case .minima: elementwise(replies) { min($0, $1) }
      case .subscribers: subscribers(replies)
      case .lists: lists(replies)
      case .union: union(replies)
      case .places(let places): placed(replies, places)
      case .any(let start): any(replies, from: start)
      case .running:
        replies.first { reply in
          ReplyElements(reply).map { $0.places.count > 1 && !isNull(reply[$0.places[1]]) } ?? false
        } ?? first
      case .scan(let position): position.translate(first)
      // An empty answer means that nothing was done.
      case .replaced(let others): replaced(first, by: others) ?? first
      }
    return result ?? Array("-ERR the nodes' answers cannot be combined\r\n".utf8)
  }

  private static func number(
    _ replies: [[UInt8]], _ combine: (Int64, Int64) -> Int64
  ) -> [UInt8]? {
    var result: Int64?
    for reply in replies {
      guard let value = integer(reply[...]) else { return nil }
      result = result.map { combine($0, value) } ?? value
    }
    return result.map { Array(":\($0)\r\n".utf8) }
  }

  private static func integer(_ reply: ArraySlice<UInt8>) -> Int64? {
    guard reply.first == UInt8(ascii: ":"), reply.count > 3 else { return nil }
    return strictInteger(Array(reply.dropFirst().dropLast(2)))
  }

  private static func elementwise(
    _ replies: [[UInt8]], _ combine: (Int64, Int64) -> Int64
  ) -> [UInt8]? {
    pairwise(replies) { _, one, other in combine(one, other) }
  }

  private static func subscribers(_ replies: [[UInt8]]) -> [UInt8]? {
    pairwise(replies) { channel, one, other in
      // After `$12` and the end of the line.
      let name = channel.drop { $0 != 0x0A }.dropFirst()
      return Subscription.isOfKeyspace(name)
        ? max(one, other) : one.addingReportingOverflow(other).partialValue
    }
  }

  /// - Parameter combine: also gets the element before the numbers.
  private static func pairwise(
    _ replies: [[UInt8]], _ combine: ([UInt8], Int64, Int64) -> Int64
  ) -> [UInt8]? {
    var result: [[UInt8]] = []
    for reply in replies {
      guard let places = ReplyElements(reply)?.places else { return nil }
      let elements = places.map { Array(reply[$0]) }
      if result.isEmpty {
        result = elements
        continue
      }
      guard elements.count == result.count else { return nil }
      for (place, element) in elements.enumerated() {
        guard let value = integer(element[...]), let other = integer(result[place][...]) else {
          guard element == result[place] else { return nil }
          continue
        }
        let before = place > 0 ? elements[place - 1] : []
        result[place] = Array(":\(combine(before, other, value))\r\n".utf8)
      }
    }
    return Array("*\(result.count)\r\n".utf8) + result.flatMap(\.self)
  }

  private static func lists(_ replies: [[UInt8]]) -> [UInt8]? {
    var content: [UInt8] = []
    var count = 0
    var kind = UInt8(ascii: "*")
    for reply in replies {
      guard let elements = ReplyElements(reply) else { return nil }
      kind = elements.kind
      // An element of a map is a pair.
      count +=
        elements.kind == UInt8(ascii: "%") ? elements.places.count / 2 : elements.places.count
      content += reply[elements.content]
    }
    return [kind] + Array("\(count)\r\n".utf8) + content
  }

  private static func union(_ replies: [[UInt8]]) -> [UInt8]? {
    var seen: Set<[UInt8]> = []
    var content: [UInt8] = []
    for reply in replies {
      guard let elements = ReplyElements(reply) else { return nil }
      for place in elements.places where seen.insert(Array(reply[place])).inserted {
        content += reply[place]
      }
    }
    return Array("*\(seen.count)\r\n".utf8) + content
  }

  private static func placed(_ replies: [[UInt8]], _ places: [[Int]]) -> [UInt8]? {
    var sources: [(reply: Int, range: Range<Int>)] = Array(
      repeating: (0, 0..<0), count: places.reduce(0) { $0 + $1.count })
    var size = 0
    for (number, reply) in replies.enumerated() {
      guard let found = ReplyElements(reply), found.places.count == places[number].count else {
        return nil
      }
      for (range, place) in zip(found.places, places[number]) { sources[place] = (number, range) }
      size += reply.count
    }
    var result = Array("*\(sources.count)\r\n".utf8)
    result.reserveCapacity(size + result.count)
    for source in sources { result += replies[source.reply][source.range] }
    return result
  }

  private static func any(_ replies: [[UInt8]], from start: Int) -> [UInt8]? {
    for offset in replies.indices {
      let reply = replies[(start + offset) % replies.count]
      if !isNull(reply[...]) { return reply }
    }
    return replies.first
  }

  private static func replaced(_ reply: [UInt8], by others: [Int: [UInt8]]) -> [UInt8]? {
    guard let elements = ReplyElements(reply) else { return nil }
    return reply[..<elements.content.lowerBound]
      + elements.places.enumerated().flatMap { others[$0] ?? Array(reply[$1]) }
  }

  private static func isNull(_ reply: ArraySlice<UInt8>) -> Bool {
    reply.first == UInt8(ascii: "_") || nulls.contains { reply.starts(with: $0) }
  }

  private static let nulls = ["$-1", "*-1"].map { Array($0.utf8) }
}

/// The positions of the elements of an array, set or map in the bytes of a reply.
struct ReplyElements {
  let kind: UInt8
  /// For a map, keys and values in turn.
  private(set) var places: [Range<Int>] = []
  /// The range of all elements together.
  private(set) var content = 0..<0

  /// `nil` if the reply has no elements, or cannot have any.
  init?(_ reply: [UInt8]) {
    guard let kind = reply.first, "*~%>".utf8.contains(kind),
      let lineEnd = reply.firstIndex(of: 0x0D), lineEnd + 2 <= reply.count,
      let count = strictInteger(reply, in: 1..<lineEnd), count >= 0
    else { return nil }
    self.kind = kind
    let start = lineEnd + 2
    var cutter = ReplyCutter(bytesMax: .max)
    cutter.append(Array(reply[start...]))
    let wanted = kind == UInt8(ascii: "%") ? 2 * Int(count) : Int(count)
    while places.count < wanted, let cut = try? cutter.next() {
      places.append(start + cut.range.lowerBound..<start + cut.range.upperBound)
    }
    guard places.count == wanted else { return nil }
    content = start..<reply.count
  }
}
