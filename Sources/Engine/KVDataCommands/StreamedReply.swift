import KVKeyspace
import KVRESP
import KVRedisCommands

/// An answer that is too long to be in memory at once. It is written part by part from a copy of
/// the state, which costs nothing at first, but keeps what is changed in the meantime.
package struct StreamedReply: Sendable {
  /// What is left to write.
  package enum Content: Sendable {
    case texts(ElementRange, LongText.Form)
    /// Members of a sorted set with their scores.
    case scores(ElementRange)
    /// Entries of a stream.
    case entries(ElementRange)
    /// One text, or an array of them.
    case list([StoredText], isArray: Bool)
    case keys(KeySearch)
  }

  /// KEYS: the keys are counted first, because the count comes first in the answer.
  package struct KeySearch: Sendable {
    /// Looks at so many keys from a place on, and returns those that match. `next` is `nil` at the
    /// end.
    package typealias Scan =
      @Sendable (ScanPlace, _ looks: Int) -> (keys: [[UInt8]], next: ScanPlace?)

    let scan: Scan
    var place = ScanPlace()
    var count = 0
    var isCounted = false

    package init(_ scan: @escaping Scan) { self.scan = scan }
  }

  /// So many keys are looked at for one part.
  private static let looksMax = 10_000

  private static let commands: Set<String> = [
    "get", "lrange", "hgetall", "hkeys", "hvals", "smembers", "zrange", "zrevrange",
    "zrangebyscore", "zrevrangebyscore", "zrangebylex", "zrevrangebylex", "xrange", "xrevrange",
    "mget", "getrange", "substr", "hget", "hmget", "lindex",
  ]

  /// Whether the answer to this command can be written in parts.
  package static func isPossible(for command: KeyedCommand) -> Bool {
    commands.contains(command.description.name)
  }

  private var content: Content
  /// Texts that come before the rest of the content; the next one last.
  private var pending: [StoredText] = []
  private var hasBegun = false
  private var isContentDone = false
  package var isDone: Bool { isContentDone && pending.isEmpty }

  package init(_ content: Content) { self.content = content }

  /// The next bytes for the client: about `bytesMax`, unless an entry of a stream or a member with
  /// a score has more; perhaps none yet. All parts must have the same version.
  package mutating func next(_ version: RESPVersion, bytesMax: Int) -> [UInt8] {
    var writer = ReplyWriter(version: version)
    writer.bytes.reserveCapacity(bytesMax + bytesMax / 8)
    if pending.isEmpty { writeContent(bytesMax: bytesMax, into: &writer) }
    while writer.bytes.count < bytesMax, let text = pending.popLast() {
      let rest = text.write(bytesMax: bytesMax - writer.bytes.count, into: &writer)
      if let rest { pending.append(rest) }
    }
    return writer.bytes
  }

  private mutating func writeContent(bytesMax: Int, into writer: inout ReplyWriter) {
    let version = writer.version
    switch content {
    case .texts(var elements, let form):
      if !hasBegun { writer.begin(form, count: elements.numbers.count) }
      var long: [Range<Int>] = []
      elements.take { text in
        guard long.isEmpty, text.count <= bytesMax else {
          long.append(text.indices)
          return false
        }
        text.withUnsafeBytes { writer.bulk($0) }
        return writer.bytes.count < bytesMax
      }
      if !long.isEmpty { pending = elements.texts(ofLastTaken: long).reversed() }
      (content, isContentDone) = (.texts(elements, form), elements.numbers.isEmpty)
    case .scores(var members):
      if !hasBegun { writer.array(count: members.numbers.count * (version == .two ? 2 : 1)) }
      members.takeElements { name, _ in
        if version == .three { writer.array(count: 2) }
        name.dropFirst(Score.byteCount).withUnsafeBytes { writer.bulk($0) }
        writer.double(name.withUnsafeBytes { Score.value($0) })
        return writer.bytes.count < bytesMax
      }
      (content, isContentDone) = (.scores(members), members.numbers.isEmpty)
    case .entries(var entries):
      if !hasBegun { writer.array(count: entries.numbers.count) }
      entries.takeElements { id, fields in
        writer.write(CommandFunction.entry(StreamID(id), fields))
        return writer.bytes.count < bytesMax
      }
      (content, isContentDone) = (.entries(entries), entries.numbers.isEmpty)
    case .list(let texts, let isArray):
      if isArray { writer.array(count: texts.count) }
      (content, pending, isContentDone) = (.list([], isArray: false), texts.reversed(), true)
    case .keys(let search): content = .keys(next(of: search, into: &writer))
    }
    hasBegun = true
  }

  private mutating func next(of search: KeySearch, into writer: inout ReplyWriter) -> KeySearch {
    var search = search
    let (keys, next) = search.scan(search.place, Self.looksMax)
    if search.isCounted {
      for key in keys { writer.bulk(key) }
      isContentDone = next == nil
    } else {
      search.count += keys.count
      search.isCounted = next == nil
      if search.isCounted { writer.array(count: search.count) }
    }
    search.place = next ?? ScanPlace()
    return search
  }
}
