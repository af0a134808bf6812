import KVKeyspace
import KVRESP
import KVRedisCommands

/// A part of a sorted set, as the arguments of a command give it.
enum MemberRange {
  enum Kind {
    case ranks, scores, names
  }

  /// Negative ones count from the end.
  case ranks(Int64, Int64)
  case scores(Bound<Double>, Bound<Double>)
  case names(Bound<NameBound>, Bound<NameBound>)

  struct Bound<Value> {
    var value: Value
    var isExclusive: Bool
  }

  enum NameBound {
    case least, most
    case name([UInt8])
  }

  /// The ranks of the members in the range, without the first `skipped` ones.
  /// - Parameter isReversed: whether these are counted from the end.
  func ranks(
    in set: CollectionValue, isReversed: Bool = false, skipping skipped: Int = 0
  ) -> Range<Int> {
    if case .names(let low, let high) = self, set.rules.correctsCommands,
      let first = set.member(0), let last = set.member(set.count - 1), first.score != last.score
    {
      guard low.admits(last.member, isLow: true), high.admits(first.member, isLow: false) else {
        return 0..<0
      }
      if !set.isConverted {
        return Self.scan(set, from: low, to: high, isReversed: isReversed, skipping: skipped)
      }
    }
    let ranks = orderedRanks(in: set)
    let left = ranks.count - min(skipped, ranks.count)
    return isReversed
      ? ranks.lowerBound..<ranks.lowerBound + left : ranks.upperBound - left..<ranks.upperBound
  }

  /// A range of names means something only if all scores are equal. Otherwise the answer is that of
  /// Redis, which looks at the members of a small set one by one.
  private static func scan(
    _ set: CollectionValue, from low: Bound<NameBound>, to high: Bound<NameBound>, isReversed: Bool,
    skipping skipped: Int
  ) -> Range<Int> {
    var names: [[UInt8]] = []
    set.forEachMember(0..<set.count) { name, _ in
      names.append(Array(name))
      return true
    }
    func isAfterLow(_ name: [UInt8]) -> Bool { low.admits(name, isLow: true) }
    func isBeforeHigh(_ name: [UInt8]) -> Bool { high.admits(name, isLow: false) }
    if isReversed { names.reverse() }
    let (begins, goesOn) = isReversed ? (isBeforeHigh, isAfterLow) : (isAfterLow, isBeforeHigh)
    guard let start = names.firstIndex(where: begins), goesOn(names[start]) else { return 0..<0 }
    let found = min(names.count, start + skipped)
    let end = names[found...].firstIndex { !goesOn($0) } ?? names.count
    return isReversed ? names.count - end..<names.count - found : found..<end
  }

  private func orderedRanks(in set: CollectionValue) -> Range<Int> {
    switch self {
    case .ranks(let start, let end):
      return positions(start, end, set.count)
    case .scores(let low, let high):
      guard low.value <= high.value else { return 0..<0 }
      let first = set.rank(atLeast: Self.bytes(low.value, isBehind: low.isExclusive))
      let end = set.rank(atLeast: Self.bytes(high.value, isBehind: !high.isExclusive))
      return first..<max(first, end)
    case .names(let low, let high):
      // All members have the same score, or the result means nothing, as in Redis.
      guard let score = set.member(0)?.score else { return 0..<0 }
      func rank(_ bound: Bound<NameBound>, isEnd: Bool) -> Int {
        switch bound.value {
        case .least: return 0
        case .most: return set.count
        case .name(let name):
          // The next bytes after a name are the name with a zero.
          let isBehind = bound.isExclusive != isEnd
          return set.rank(atLeast: Score.bytes(score) + name + (isBehind ? [0] : []))
        }
      }
      let first = rank(low, isEnd: false)
      return first..<max(first, rank(high, isEnd: true))
    }
  }

  private static func bytes(_ score: Double, isBehind: Bool) -> [UInt8] {
    guard isBehind else { return Score.bytes(score) }
    // Behind all members with this score.
    let number = Score.bytes(score).withUnsafeBytes { keyWord($0, at: 0) }
    return withUnsafeBytes(of: (number + 1).bigEndian) { Array($0) }
  }
}

extension MemberRange.Bound<MemberRange.NameBound> {
  /// Whether a name is on the right side of this end of a range.
  fileprivate func admits(_ name: some Collection<UInt8>, isLow: Bool) -> Bool {
    switch value {
    case .least: isLow
    case .most: !isLow
    case .name(let bound):
      bound.elementsEqual(name)
        ? !isExclusive
        : isLow ? bound.lexicographicallyPrecedes(name) : name.lexicographicallyPrecedes(bound)
    }
  }
}

extension CommandCall {
  /// Reads both ends of a range.
  func memberRange(
    _ kind: MemberRange.Kind, _ low: Int, _ high: Int
  ) throws(CommandError) -> MemberRange {
    switch kind {
    case .ranks: return .ranks(try integer(low), try integer(high))
    case .scores: return .scores(try scoreBound(low), try scoreBound(high))
    case .names: return .names(try nameBound(low), try nameBound(high))
    }
  }

  private func scoreBound(_ place: Int) throws(CommandError) -> MemberRange.Bound<Double> {
    let isExclusive = self[place].first == UInt8(ascii: "(")
    let text = UnsafeRawBufferPointer(rebasing: self[place].dropFirst(isExclusive ? 1 : 0))
    guard let value = boundDouble(text) else {
      throw CommandError("ERR min or max is not a float")
    }
    return .init(value: value, isExclusive: isExclusive)
  }

  /// Unlike a score, a bound may be empty or out of range, and may begin with white space.
  private func boundDouble(_ text: UnsafeRawBufferPointer) -> Double? {
    if text.isEmpty { return 0 }
    let isSpace: (UInt8) -> Bool = { $0 == 0x20 || 0x09...0x0D ~= $0 }
    let digits = rules.correctsCommands ? text.drop(while: isSpace) : text[...]
    guard let value = Double(String(decoding: digits, as: UTF8.self)), !value.isNaN else {
      return nil
    }
    return value
  }

  private func nameBound(
    _ place: Int
  ) throws(CommandError) -> MemberRange.Bound<MemberRange.NameBound> {
    let text = self[place]
    switch text.first {
    case UInt8(ascii: "-") where text.count == 1: return .init(value: .least, isExclusive: false)
    case UInt8(ascii: "+") where text.count == 1: return .init(value: .most, isExclusive: false)
    case UInt8(ascii: "["): return .init(value: .name(Array(text.dropFirst())), isExclusive: false)
    case UInt8(ascii: "("): return .init(value: .name(Array(text.dropFirst())), isExclusive: true)
    default: throw CommandError("ERR min or max not valid string range item")
    }
  }
}
