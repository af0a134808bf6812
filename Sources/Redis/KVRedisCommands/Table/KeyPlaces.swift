import KVCommandList
import KVRESP

/// The positions of a request's keys: perhaps one alone, and then others in equal steps.
package struct KeyPlaces: RandomAccessCollection, Hashable, Sendable {
  // Small numbers, because each command of an entry has them.
  /// 0: there is no key before the others.
  private let lead: UInt32
  private let first: UInt32
  private let step: UInt32
  private let restCount: UInt32

  package static let none = KeyPlaces((first: 0, last: 0, step: 0), of: 0)

  init(lead: Int? = nil, _ rest: StrideTo<Int>) {
    self.lead = UInt32(clamping: lead ?? 0)
    var places = rest.makeIterator()
    let first = places.next() ?? 0
    self.first = UInt32(clamping: first)
    step = places.next().map { UInt32(clamping: $0 - first) } ?? 1
    restCount = UInt32(clamping: rest.underestimatedCount)
  }

  /// - Parameters:
  ///   - range: the first key, the last one, counted from the end if it is negative, and the
  ///     distance between two; 0: there are none.
  ///   - count: the number of arguments.
  @inline(__always)
  init(_ range: (first: Int, last: Int, step: Int), of count: Int) {
    let (first, last, step) = range
    let end = last < 0 ? count + last + 1 : Swift.min(last + 1, count)
    lead = 0
    self.first = UInt32(truncatingIfNeeded: first)
    self.step = UInt32(truncatingIfNeeded: step)
    restCount =
      step > 0 && end > first ? UInt32(truncatingIfNeeded: (end - first - 1) / step + 1) : 0
  }

  @inline(__always)
  package var startIndex: Int { 0 }
  @inline(__always)
  package var endIndex: Int { Int(restCount) + (lead == 0 ? 0 : 1) }
  package subscript(index: Int) -> Int {
    if lead == 0 { return Int(first) + index * Int(step) }
    return index == 0 ? Int(lead) : Int(first) + (index - 1) * Int(step)
  }

  /// The distance between two keys that follow each other, or to the end after the last one.
  package func next(after index: Int, end: Int) -> Int { index + 1 < count ? self[index + 1] : end }
}

extension CommandDescription {
  /// Whether only the content of the arguments shows which of them are keys.
  package var hasMovableKeys: Bool { !movableRules.isEmpty }

  /// The positions of the keys in a request whose number of arguments is valid. If a number of keys
  /// is invalid, they are none.
  @inline(__always)
  package func keyPlaces(in request: RESPRequest) -> KeyPlaces {
    hasMovableKeys ? movableKeyPlaces(in: request) : KeyPlaces(keyRange, of: request.count)
  }

  private func movableKeyPlaces(in request: RESPRequest) -> KeyPlaces {
    // Of several words that name a key, the last one counts.
    var found = KeyRule.none
    for rule in movableRules {
      let places = rule.movablePlaces(in: request, ignoring: runsScript ? KeyedCommand.rulesBit : 0)
      if places.first(where: { _ in true }) ?? -1 > found.first(where: { _ in true }) ?? -1 {
        found = places
      }
    }
    return KeyPlaces(lead: fixedKey, found)
  }
}

extension KeyRule {
  fileprivate static let none = stride(from: 0, to: 0, by: 1)

  /// The positions of the keys, which depend on the content of the arguments.
  /// - Parameter bits: those of a number of keys that have another meaning.
  fileprivate func movablePlaces(in request: RESPRequest, ignoring bits: Int64) -> StrideTo<Int> {
    let count = request.count
    var first = 0
    switch begin {
    case .place(let place): first = place
    case .word(let word, let from):
      // The keys of a stream end the options; any other word can be an option's value before.
      let places = from..<Swift.max(from, count - 1)
      func isWord(_ place: Int) -> Bool { request.isWord(word, at: place) }
      guard let found = extent == .half ? places.first(where: isWord) : places.last(where: isWord)
      else { return Self.none }
      first = found + 1
    }
    guard first < count else { return Self.none }
    switch extent {
    case .range(let last, let step):
      let end = last < 0 ? count + last : first + last
      return stride(from: first, to: Swift.min(end + 1, count), by: Swift.max(1, step))
    case .half: return stride(from: first, to: first + (count - first) / 2, by: 1)
    case .counted(let step):
      // The upper bits can name a database: see ``ScriptCommand``.
      guard let number = strictInteger(request.bytes, in: request.range(first)),
        case let keys = number & 0xFFFF_FFFF, (number & ~bits) >> 32 < DatabaseNames.count,
        keys > 0,
        keys <= (count - first - 1) / step
      else { return Self.none }
      return stride(from: first + 1, to: first + 1 + Int(keys) * step, by: step)
    }
  }
}
