import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  static let sortedSets = [
    CommandFunction("zadd") { call in
      // The usual form has one member and no options.
      if call.count == 4, let score = strictDouble(call.arguments[2]) {
        return try call.addMember(score, at: 3)
      }
      return try call.addMembers(ScoreOptions(call))
    },
    CommandFunction("zincrby") { call in
      try call.addMembers(ScoreOptions(first: 2, isIncrement: true))
    },
    CommandFunction("zrem") { call in
      guard try call.collection(1, .sortedSet) != nil else { return .integer(0) }
      let arguments = call.arguments
      let removed = try call.change(1, .sortedSet) { set in
        (2..<arguments.count).count { set.removeMember(arguments[$0]) }
      }
      call.noteRemoval(of: removed, "zrem")
      return .integer(Int64(removed))
    },
    CommandFunction("zremrangebyscore", "zremrangebyrank", "zremrangebylex") { call in
      let range = try call.memberRange(
        call.description.name.hasSuffix("score")
          ? .scores : call.description.name.hasSuffix("lex") ? .names : .ranks, 2, 3)
      guard let set = try call.collection(1, .sortedSet) else { return .integer(0) }
      let ranks = range.ranks(in: set)
      if ranks.isEmpty { return .integer(0) }
      return try call.removeMembers(ranks, call.description.name)
    },
    CommandFunction("zpopmin", "zpopmax") { call in try call.popMembersOfOne() },
    CommandFunction("zmpop") { call in
      try call.popMembers(MultiPop(call, sides: ["min", "max"]))
    },
    CommandFunction("zcard") { call in .integer(Int64(try call.elementCount(1, .sortedSet))) },
    CommandFunction("zscore") { call in
      try call.collection(1, .sortedSet)?.score(of: call[2]).map { .double($0) } ?? .null
    },
    CommandFunction("zmscore") { call in
      let set = try call.collection(1, .sortedSet)
      return .array((2..<call.count).map { set?.score(of: call[$0]).map { .double($0) } ?? .null })
    },
    CommandFunction("zrank", "zrevrank") { call in
      guard call.count <= 4 else { throw CommandError.arity(call.description.name) }
      let withScore: Bool = call.count == 4
      if withScore, call.option(3) != "withscore" { throw CommandError.syntax }
      guard let set = try call.collection(1, .sortedSet), let score = set.score(of: call[2]) else {
        return withScore ? .nullArray : .null
      }
      let lower: Int = set.rank(of: call[2], score)
      let rank: Int64 = Int64(call.description.name == "zrank" ? lower : set.count - 1 - lower)
      return withScore ? .array([.integer(rank), .double(score)]) : .integer(rank)
    },
    CommandFunction("zcount", "zlexcount") { call in
      let range = try call.memberRange(call.description.name == "zcount" ? .scores : .names, 2, 3)
      let set = try call.collection(1, .sortedSet)
      return .integer(Int64(set.map { range.ranks(in: $0).count } ?? 0))
    },
    CommandFunction("zrandmember") { call in try call.randomElements(.sortedSet, "withscores") },
    CommandFunction("zscan") { call in try call.scanElements(.sortedSet) },
  ]
}

/// The options of ZADD.
struct ScoreOptions {
  /// The position of the first score.
  var first: Int
  var isIncrement: Bool
  var onlyIfNew = false
  var onlyIfThere = false
  var onlyIfGreater = false
  var onlyIfLess = false
  /// Whether members whose score has changed are counted, too.
  var countsChanges = false

  /// Whether there are no options.
  var isPlain: Bool {
    !isIncrement && !onlyIfNew && !onlyIfThere && !onlyIfGreater && !onlyIfLess && !countsChanges
  }

  init(first: Int, isIncrement: Bool) {
    self.first = first
    self.isIncrement = isIncrement
  }

  init(_ call: CommandCall) throws(CommandError) {
    self.init(first: 2, isIncrement: false)
    loop: while first < call.count {
      switch call.option(first) {
      case "nx": onlyIfNew = true
      case "xx": onlyIfThere = true
      case "gt": onlyIfGreater = true
      case "lt": onlyIfLess = true
      case "ch": countsChanges = true
      case "incr": isIncrement = true
      default: break loop
      }
      first += 1
    }
    let left = call.count - first
    guard left > 0, left % 2 == 0 else { throw .syntax }
    if onlyIfNew && onlyIfThere {
      throw CommandError("ERR XX and NX options at the same time are not compatible")
    }
    if onlyIfNew && (onlyIfGreater || onlyIfLess) || onlyIfGreater && onlyIfLess {
      throw CommandError(
        "ERR GT, LT, and/or NX options at the same time are not compatible")
    }
    if isIncrement && left > 2 {
      throw CommandError("ERR INCR option supports a single increment-element pair")
    }
  }

  /// The new score of a member; `nil`: it does not change.
  func score(_ given: Double, after old: Double?) throws(CommandError) -> Double? {
    guard let old else { return onlyIfThere ? nil : given }
    if onlyIfNew { return nil }
    let new = isIncrement ? old + given : given
    if new.isNaN { throw CommandError("ERR resulting score is not a number (NaN)") }
    if onlyIfGreater && new <= old || onlyIfLess && new >= old { return nil }
    return new
  }
}

/// A score for the member at a position among the arguments.
struct ScoredMember {
  let score: Double
  let place: Int
}

extension CommandCall {
  /// A floating-point number as Redis reads it.
  func double(_ place: Int, or error: CommandError = .notAFloat) throws(CommandError) -> Double {
    guard let value = strictDouble(self[place]) else { throw error }
    return value
  }

  fileprivate mutating func addMembers(_ options: ScoreOptions) throws(CommandError) -> RESPReply {
    var members: [ScoredMember] = []
    for place in stride(from: options.first, to: count, by: 2) {
      members.append(ScoredMember(score: try double(place), place: place + 1))
    }
    return try add(members, options)
  }

  mutating func add(
    _ members: [ScoredMember], _ options: ScoreOptions
  ) throws(CommandError) -> RESPReply {
    if options.onlyIfThere || options.isIncrement {
      let found = try collection(1, .sortedSet)
      if found == nil, options.onlyIfThere { return options.isIncrement ? .null : .integer(0) }
      if options.isIncrement, let first = members.first {
        // Nothing may be created for an increment that fails.
        _ = try options.score(first.score, after: found?.score(of: self[first.place]))
      }
    }
    if members.count == 1, options.isPlain {
      return try addMember(members[0].score, at: members[0].place)
    }
    let arguments = arguments
    var (added, changed) = (0, 0)
    var last: Double?
    try change(1, .sortedSet) { set throws(CommandError) in
      for given in members {
        let member = arguments[given.place]
        let old = set.score(of: member)
        last = try options.score(given.score, after: old)
        guard let new = last else { continue }
        if old == nil { added += 1 } else if old != new { changed += 1 }
        if old != new { set.set(member, to: new, from: old) }
      }
    }
    if added + changed > 0 { note(.sortedSet, options.isIncrement ? "zincr" : "zadd", 1) }
    // Both zeros are equal.
    if options.isIncrement { return last.map { .double($0 == 0 ? 0 : $0) } ?? .null }
    return .integer(Int64(options.countsChanges ? added + changed : added))
  }

  /// Adds the member at this position among the arguments, or changes its score.
  fileprivate mutating func addMember(_ score: Double, at place: Int) throws(CommandError)
    -> RESPReply
  {
    let member = arguments[place]
    // `nil` if more must change than one element of a small set.
    let isNew = try Score.withBytes(score, before: member) { scored throws(CommandError) in
      try edit(.sortedSet) { CollectionValue.planToSet(scored, in: $0) }
    }
    if let isNew = isNew ?? nil {
      if isNew { note(.sortedSet, "zadd", 1) }
      return .integer(isNew ? 1 : 0)
    }
    let old = try change(1, .sortedSet) { set in
      let old = set.score(of: member)
      if old != score { set.set(member, to: score, from: old) }
      return old
    }
    if old != score { note(.sortedSet, "zadd", 1) }
    return .integer(old == nil ? 1 : 0)
  }

  fileprivate mutating func removeMembers(
    _ ranks: Range<Int>, _ event: String
  ) throws(CommandError) -> RESPReply {
    try change(1, .sortedSet) { $0.removeMembers(ranks) }
    noteRemoval(of: ranks.count, event)
    return .integer(Int64(ranks.count))
  }

  fileprivate mutating func popMembersOfOne() throws(CommandError) -> RESPReply {
    guard count < 4 else { throw .syntax }
    var wanted: Int?
    if count == 3 {
      guard let number = strictInteger(self[2]), number >= 0 else {
        throw CommandError("ERR value is out of range, must be positive")
      }
      wanted = Int(number)
    }
    guard try elementCount(1, .sortedSet) > 0, wanted != 0 else { return .array([]) }
    let members = try pop(wanted ?? 1, from: 1, isHighest: description.name == "zpopmax")
    if members.isExcessive { return refuseReply() }
    return wanted == nil ? .array(members.parts) : .pairs(members.pairs)
  }

  /// ZMPOP and BZMPOP.
  mutating func popMembers(_ pop: MultiPop) throws(CommandError) -> RESPReply {
    for key in keys where try elementCount(key, .sortedSet) > 0 {
      let members = try self.pop(pop.count, from: key, isHighest: pop.side == "max")
      if members.isExcessive { return refuseReply() }
      return .array([
        .bulk(name(key)), .array(members.pairs.map { .array([$0.key, $0.value]) }),
      ])
    }
    return .nullArray
  }

  /// Removes the members with the lowest or the highest scores. They are not removed if the reply
  /// is too long.
  mutating func pop(
    _ wanted: Int, from key: Int, isHighest: Bool
  ) throws(CommandError) -> BoundedReply {
    var reply = BoundedReply(self)
    let size = try elementCount(key, .sortedSet)
    let number = min(wanted, size)
    let ranks = isHighest ? size - number..<size : 0..<number
    try collection(key, .sortedSet)?.forEachMember(ranks, isReversed: isHighest) {
      reply.add($0) && reply.add(.double($1))
    }
    if reply.isExcessive { return reply }
    try change(key, .sortedSet) { $0.removeMembers(ranks) }
    noteRemoval(of: number, isHighest ? "zpopmax" : "zpopmin", key)
    return reply
  }
}

/// The arguments of LMPOP and ZMPOP behind the number of keys.
struct MultiPop {
  let side: String
  private(set) var count = 1

  /// - Parameter first: the position of the number of keys.
  init(_ call: CommandCall, sides: [String], first: Int = 1) throws(CommandError) {
    guard let number = strictInteger(call[first]), number > 0 else {
      throw CommandError("ERR numkeys should be greater than 0")
    }
    guard number < call.count - first - 1 else { throw .syntax }
    var place = first + 1 + Int(number)
    side = call.option(place)
    guard sides.contains(side) else { throw .syntax }
    place += 1
    guard place < call.count else { return }
    guard call.option(place) == "count", place + 1 < call.count else { throw .syntax }
    guard let wanted = strictInteger(call[place + 1]), wanted > 0 else {
      throw CommandError("ERR count should be greater than 0")
    }
    count = Int(wanted)
    if place + 2 < call.count { throw .syntax }
  }
}

/// A floating-point number as C's `strtod` reads it; `nil`: this is none, or not within the range.
func strictDouble(_ text: UnsafeRawBufferPointer) -> Double? {
  if text.count < 16, let number = strictInteger(text) { return Double(number) }
  let string = String(decoding: text, as: UTF8.self)
  guard let value = Double(string), !value.isNaN else { return nil }
  let digits = string.lowercased().prefix { $0 != "e" && $0 != "p" }
  if value.isInfinite { return digits.contains("i") ? value : nil }
  let isTooSmall =
    value == 0
    && digits.dropFirst(digits.hasPrefix("0x") ? 2 : 0).contains {
      $0.isHexDigit && $0 != "0"
    }
  return isTooSmall ? nil : value
}
