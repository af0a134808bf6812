import KVDataCommands
import KVRESP
import KVRedisCommands

/// Commands that concern few members of their sources. Only these members travel between groups.
extension TransactionPlanner {
  /// Intersections and differences. The other sources are asked for the members of the smallest or
  /// the first one.
  mutating func combine(_ command: KeyedCommand) -> RESPReply? {
    let (name, takesSorted) = (command.description.name, command.description.group == .sortedSet)
    if name == "sintercard", case let nothing = Self.withoutKeys(command), nothing.isError {
      return nothing
    }
    let sources = Array(command.keys.dropFirst(command.isWrite ? 1 : 0))
    if sources.isEmpty { return Self.withoutKeys(command) }
    let plain = need("SCARD", ofEach: sources)
    guard let sorted = takesSorted ? need("ZCARD", ofEach: sources) : plain, let plain else {
      return nil
    }
    var (excerpts, counts): ([Excerpt], [Int64]) = ([], [])
    for (key, (asSet, asSorted)) in zip(sources, zip(plain, sorted)) {
      guard case .integer(let count) = asSet.isError ? asSorted : asSet else { return asSet }
      excerpts.append(Excerpt(key: key, isSorted: asSet.isError))
      counts.append(count)
    }
    let intersects = name.dropFirst().hasPrefix("inter")
    let base = intersects ? counts.indices.min { counts[$0] < counts[$1] } ?? 0 : 0
    guard counts[base] <= Excerpt.membersMax else { return carryOutOnCopies(command) }
    let found: RESPReply? =
      counts[base] == 0
      ? .set([])
      : excerpts[base].isSorted
        ? need("ZRANGE", sources[base], Array("0".utf8), Array("-1".utf8))
        : need("SMEMBERS", sources[base])
    guard let members = found?.members else { return found }
    let probes = excerpts.indices.map { place in
      place == base && !excerpts[place].isSorted
        ? .array(members.map { _ in .integer(1) }) : probe(excerpts[place], for: members)
    }
    for (place, probe) in probes.enumerated() {
      guard let scores = probe?.scores(count: members.count) else { return probe }
      excerpts[place].scores = scores
    }
    let additions =
      intersects
      ? Self.intersection(excerpts, of: members, counts: counts)
      : excerpts.compactMap { $0.addition(of: members) }
    return carryOut(command, after: additions, target: command.isWrite ? command.keys[0] : nil)
  }

  /// Scores are added up in the order of the sources' sizes, which can change the sum. So each
  /// excerpt has the common members, and one more for each smaller source.
  private static func intersection(_ excerpts: [Excerpt], of members: [[UInt8]], counts: [Int64])
    -> [[[UInt8]]]
  {
    let isCommon = members.indices.map { place in excerpts.allSatisfy { $0.scores[place] != nil } }
    let (names, sizes) = (Set(members), Set(counts).sorted())
    let extras = Array(
      (0...).lazy.map { Array("\($0)".utf8) }.filter { !names.contains($0) }.prefix(sizes.count))
    return zip(excerpts, counts).compactMap { excerpt, count in
      var common = excerpt
      common.scores = zip(excerpt.scores, isCommon).map { $1 ? $0 : nil }
      let rank = sizes.firstIndex(of: count) ?? 0
      return common.addition(of: members, extras: Array(extras.prefix(rank)))
    }
  }

  /// ZRANGESTORE.
  mutating func storeRange(_ command: KeyedCommand) -> RESPReply? {
    let (nothing, keys) = (Self.withoutKeys(command), Array(command.keys))
    if nothing.isError { return nothing }
    let size = need("ZCARD", keys[1])
    guard case .integer(let count)? = size else { return size }
    let all = [command.arguments[0]] + keys + [Array("0".utf8), Array("-1".utf8)]
    guard let query = MemberQuery(range: command.arguments, count: count),
      let storing = KeyedCommand(all)
    else { return carryOutOnCopies(command) }
    return store(query, of: command, by: storing)
  }

  /// The geospatial searches that store their result.
  mutating func storeSearch(_ command: KeyedCommand) -> RESPReply? {
    guard command.keys.count == 2, !Self.withoutKeys(command).isError,
      let query = MemberQuery(search: command)
    else { return carryOutOnCopies(command) }
    return store(query, of: command, by: command)
  }

  /// - Parameter storing: what has the effect of `command` on the members that the query finds.
  private mutating func store(
    _ query: MemberQuery, of command: KeyedCommand, by storing: KeyedCommand
  ) -> RESPReply? {
    guard let read = KeyedCommand(query.words) else { return carryOutOnCopies(command) }
    let reply = need(read)
    guard let found = reply?.members else { return reply }
    guard found.count <= Excerpt.membersMax else { return carryOutOnCopies(command) }
    let members = found + (query.center.map { [$0] } ?? [])
    var excerpt = Excerpt(key: query.source, isSorted: true)
    let probe = probe(excerpt, for: members)
    guard let scores = probe?.scores(count: members.count) else { return probe }
    excerpt.scores = scores
    return carryOut(
      storing, after: excerpt.addition(of: members).map { [$0] } ?? [],
      target: command.keys.first { $0 != query.source })
  }

  private mutating func probe(_ excerpt: Excerpt, for members: [[UInt8]]) -> RESPReply? {
    let name = Array((excerpt.isSorted ? "ZMSCORE" : "SMISMEMBER").utf8)
    return members.isEmpty
      ? .array([]) : KeyedCommand([name, excerpt.key] + members).flatMap { need($0) }
  }

  /// Carries a command out on the keys that `additions` make, and sends the result to its target.
  private mutating func carryOut(
    _ command: KeyedCommand, after additions: [[[UInt8]]], target: [UInt8]?
  ) -> RESPReply {
    var store = ScratchStore()
    func run(_ words: [[UInt8]]) -> RESPReply {
      KeyedCommand(words).map { store.run($0, now: 1) } ?? .null
    }
    for words in additions { _ = run(words) }
    let reply = store.run(command, now: 1)
    guard let target, !reply.isError else { return reply }
    switch run([Array("DUMP".utf8), target]) {
    case .bulk(let bytes):
      tell([Array("RESTORE".utf8), target, Array("0".utf8), bytes] + Self.options)
    case .null: tell("DEL", target)
    case let error: return error
    }
    return reply
  }
}

extension RESPReply {
  /// The names in the answer to SMEMBERS, ZRANGE or a search; `nil`: this is an error.
  fileprivate var members: [[UInt8]]? {
    switch self {
    case .array(let parts), .set(let parts):
      parts.compactMap { if case .bulk(let name) = $0 { name } else { nil } }
    default: nil
    }
  }

  /// The ``Excerpt/scores`` in the answer to SMISMEMBER or ZMSCORE; `nil`: this is an error. A
  /// guessed answer may have another length than `count`.
  fileprivate func scores(count: Int) -> [Double?]? {
    guard case .array(let parts) = self else { return nil }
    return (0..<count).map { place in
      guard place < parts.count else { return nil }
      if case .double(let score) = parts[place] { return score }
      return parts[place] == .integer(1) ? 1 : nil
    }
  }
}
