import KVBasics
import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  static let sortedSetRanges = [
    CommandFunction(
      "zrange", "zrevrange", "zrangebyscore", "zrevrangebyscore", "zrangebylex", "zrevrangebylex"
    ) { call in
      let question = try RangeQuestion(call, first: 2)
      let set = try call.collection(1, .sortedSet)
      let ranks = set.map { question.ranks(in: $0) } ?? 0..<0
      guard question.withScores else {
        return call.answer(
          with: set.map {
            ElementRange($0, .scores, ranks, isReversed: question.isReversed, .member)
          })
      }
      if call.wantsLongAnswer, let set {
        call.longAnswer = .found(
          .scores(ElementRange(set, .scores, ranks, isReversed: question.isReversed)))
        return .null
      }
      var reply = BoundedReply(call)
      set?.forEachMember(ranks, isReversed: question.isReversed) {
        reply.add($0) && reply.add(.double($1))
      }
      return reply.isExcessive ? call.refuseReply() : .pairs(reply.pairs)
    },
    CommandFunction("zrangestore") { call in
      let question = try RangeQuestion(call, first: 3)
      var members: [([UInt8], Double)] = []
      if let set = try call.collection(2, .sortedSet) {
        set.forEachMember(question.ranks(in: set)) { member, score in
          members.append((Array(member), score))
          return true
        }
      }
      return try call.store(members)
    },
    CommandFunction("zunion", "zinter", "zdiff") { call in
      let combination = try SetCombination(call, count: 1)
      let members = try combination.members(call)
      var reply = BoundedReply(call)
      for (member, score) in members {
        guard reply.add(member), !combination.withScores || reply.add(.double(score)) else { break }
      }
      if reply.isExcessive { return call.refuseReply() }
      return combination.withScores ? .pairs(reply.pairs) : .array(reply.parts)
    },
    CommandFunction("zunionstore", "zinterstore", "zdiffstore") { call in
      try call.store(SetCombination(call, count: 2).members(call))
    },
    CommandFunction("zintercard") { call in
      let combination = try SetCombination(call, count: 1)
      return .integer(Int64(min(combination.countMax, try combination.members(call).count)))
    },
  ]
}

extension CommandCall {
  fileprivate mutating func store(
    _ members: [([UInt8], Double)]
  ) throws(CommandError) -> RESPReply {
    try store(members.count, .sortedSet, description.name) { set in
      set.fill(members: members.map(\.0), scores: members.map(\.1))
    }
  }
}

/// The arguments of ZRANGE and its variants.
struct RangeQuestion {
  private let range: MemberRange
  private(set) var isReversed: Bool
  private(set) var withScores = false
  private var offset: Int64 = 0
  private var limit: Int64 = -1

  /// - Parameter first: the position of the first end.
  init(_ call: CommandCall, first: Int) throws(CommandError) {
    let name = call.description.name
    let isOpen = name == "zrange" || name == "zrangestore"
    isReversed = name.hasPrefix("zrev")
    var kind: MemberRange.Kind =
      name.hasSuffix("byscore") ? .scores : name.hasSuffix("bylex") ? .names : .ranks
    var hasKind = !isOpen
    var hasLimit = false
    var place = first + 2
    while place < call.count {
      switch call.option(place) {
      case "withscores" where name != "zrangestore": withScores = true
      case "limit" where place + 2 < call.count:
        (offset, limit) = (try call.integer(place + 1), try call.integer(place + 2))
        hasLimit = true
        place += 2
      case "rev" where isOpen && !isReversed: isReversed = true
      case "byscore" where !hasKind: (kind, hasKind) = (.scores, true)
      case "bylex" where !hasKind: (kind, hasKind) = (.names, true)
      default: throw .syntax
      }
      place += 1
    }
    if hasLimit, limit != -1, kind == .ranks {
      throw CommandError(
        "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
    }
    if withScores, kind == .names {
      throw CommandError("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
    }
    let isSwapped = isReversed && kind != .ranks
    range = try call.memberRange(kind, isSwapped ? first + 1 : first, isSwapped ? first : first + 1)
  }

  func ranks(in set: CollectionValue) -> Range<Int> {
    if case .ranks = range {
      let ranks = range.ranks(in: set)
      return isReversed ? set.count - ranks.upperBound..<set.count - ranks.lowerBound : ranks
    }
    // A negative offset is behind everything.
    guard offset >= 0 else { return 0..<0 }
    let ranks = range.ranks(
      in: set, isReversed: isReversed, skipping: Int(min(offset, Int64(set.count))))
    let taken = limit < 0 ? ranks.count : Int(min(limit, Int64(ranks.count)))
    return isReversed
      ? ranks.upperBound - taken..<ranks.upperBound : ranks.lowerBound..<ranks.lowerBound + taken
  }
}

/// The arguments of ZUNION, ZINTER, ZDIFF and their variants.
private struct SetCombination {
  private enum Operation {
    case union, intersection, difference
  }

  private enum Aggregate: String {
    case sum, min, max

    func combined(_ one: Double, _ other: Double, rules: FeatureLevel) -> Double {
      switch self {
      case .sum:
        let sum = one + other
        return sum.isNaN ? 0 : sum
      case .min: return Swift.min(one, other)
      // Of 0 and -0, Redis keeps the first.
      case .max where one == other && rules.ordersScoresLikeRedis: return one
      case .max: return Swift.max(one, other)
      }
    }
  }

  private let operation: Operation
  private let keys: [Int]
  private var weights: [Double]
  private var aggregate = Aggregate.sum
  private(set) var withScores = false
  /// The LIMIT of ZINTERCARD.
  private(set) var countMax = Int.max

  /// - Parameter count: the position of the number of keys.
  init(_ call: CommandCall, count place: Int) throws(CommandError) {
    let name = call.description.name
    operation =
      name.hasPrefix("zunion") ? .union : name.hasPrefix("zinter") ? .intersection : .difference
    let number = try call.integer(place)
    guard number > 0 else {
      throw CommandError("ERR at least 1 input key is needed for '\(name)' command")
    }
    guard number < call.count - place else { throw .syntax }
    keys = Array(place + 1..<place + 1 + Int(number))
    weights = keys.map { _ in 1 }
    for key in keys { _ = try Self.members(key, call) }
    var index = place + 1 + Int(number)
    if name == "zintercard" {
      countMax = try call.limitOfCount(from: index)
      return
    }
    while index < call.count {
      switch call.option(index) {
      case "weights" where operation != .difference && index + keys.count < call.count:
        for (place, _) in keys.enumerated() {
          weights[place] = try call.double(
            index + 1 + place, or: CommandError("ERR weight value is not a float"))
        }
        index += keys.count
      case "aggregate" where operation != .difference && index + 1 < call.count:
        guard let named = Aggregate(rawValue: call.option(index + 1)) else { throw .syntax }
        aggregate = named
        index += 1
      case "withscores" where !name.hasSuffix("store"): withScores = true
      default: throw .syntax
      }
      index += 1
    }
  }

  /// A sorted set, or a set whose members have the score 1.
  private static func members(
    _ key: Int, _ call: CommandCall
  ) throws(CommandError) -> CollectionValue? {
    let isSet = call.read(key) { $0.marks.kind == .set } ?? false
    return try call.collection(key, isSet ? .set : .sortedSet)
  }

  /// The result in the order of scores and members.
  func members(_ call: CommandCall) throws(CommandError) -> [([UInt8], Double)] {
    var sets: [(set: CollectionValue?, weight: Double)] = []
    for (key, weight) in zip(keys, weights) {
      sets.append((try Self.members(key, call), weight))
    }
    let rules = call.rules
    // Redis begins with the smallest set, and sums of floating-point numbers depend on the order.
    if operation == .intersection || operation == .union && rules.ordersScoresLikeRedis {
      sets.sort { ($0.set?.count ?? 0) < ($1.set?.count ?? 0) }
    }
    var scores: [HashedKey: Double] = [:]
    switch operation {
    case .union:
      scores.reserveCapacity(sets.map { $0.set?.count ?? 0 }.max() ?? 0)
      for (set, weight) in sets {
        set?.forEachScored { member, score in
          let new = Self.weighted(score, weight)
          guard let old = scores.updateValue(new, forKey: HashedKey(member)) else { return }
          scores[HashedKey(member)] = aggregate.combined(old, new, rules: rules)
        }
      }
    case .intersection:
      guard sets.allSatisfy({ $0.set != nil }) else { return [] }
      sets[0].set?.forEachScored { member, score in
        var sum = Self.weighted(score, sets[0].weight)
        for (set, weight) in sets.dropFirst() {
          guard let other = set?.scored(member) else { return }
          // As in Redis, a sum with an infinite part of nothing is 0.
          let part = rules.correctsCommands ? other * weight : Self.weighted(other, weight)
          sum = aggregate.combined(sum, part, rules: rules)
        }
        scores[HashedKey(member)] = sum
      }
    case .difference:
      sets[0].set?.forEachScored { member, score in
        if !sets.dropFirst().contains(where: { $0.set?.scored(member) != nil }) {
          scores[HashedKey(member)] = score
        }
      }
    }
    return scores.sorted {
      $0.value == $1.value
        ? $0.key.bytes.lexicographicallyPrecedes($1.key.bytes) : $0.value < $1.value
    }.map { ($0.key.bytes, $0.value) }
  }

  private static func weighted(_ score: Double, _ weight: Double) -> Double {
    let product = score * weight
    return product.isNaN ? 0 : product
  }
}

extension CollectionValue {
  /// Visits the members with their scores; those of a plain set have 1.
  fileprivate func forEachScored(_ body: ([UInt8], Double) -> Void) {
    if kind == .set {
      forEach { member, _ in
        body(Array(member), 1)
        return true
      }
    } else {
      forEachMember(0..<count) { member, score in
        body(Array(member), score)
        return true
      }
    }
  }

  fileprivate func scored(_ member: [UInt8]) -> Double? {
    member.withUnsafeBytes { kind == .set ? (contains($0) ? 1 : nil) : score(of: $0) }
  }
}
