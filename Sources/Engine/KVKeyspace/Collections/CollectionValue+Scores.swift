/// Members of a sorted set. They are stored by score and then by member; those of a large one also
/// by member, with the score as value.
extension CollectionValue {
  /// How many members, and how long ones, Redis stores in its compact encoding.
  private static let (membersMax, memberBytesMax) = (128, 64)

  /// `nil`: the set does not have the member.
  package func score(of member: UnsafeRawBufferPointer) -> Double? {
    let (spot, element) = findMember(member)
    return element.map { Score.value(isLarge ? spot.run.value($0) : spot.run.name($0)) }
  }

  /// The same as ``set(_:to:)`` in the run of a small sorted set, unless the member has another
  /// score: then `isNew` is `nil`, and nothing may be done.
  /// - Parameter scored: the score as bytes, followed by the member.
  package static func planToSet(
    _ scored: UnsafeRawBufferPointer, in run: UnsafeRawBufferPointer
  ) -> (RunEdit?, isNew: Bool?) {
    let member = UnsafeRawBufferPointer(rebasing: scored.dropFirst(Score.byteCount))
    let old = Run.element(named: member, after: Score.byteCount, in: run, hasValues: false)
    if let old { return (nil, run[old.name].elementsEqual(scored) ? false : nil) }
    let converts = member.count > memberBytesMax || Run.count(run) + 1 > membersMax
    let place = Run.lowerBound(scored, in: run, hasValues: false).place
    return (RunEdit(run, at: place, by: scored, converts: converts), true)
  }

  private func findMember(
    _ member: UnsafeRawBufferPointer
  ) -> (spot: Spot, element: Run.Element?) {
    isLarge ? find(member, .fields) : find(member, .scores, after: Score.byteCount)
  }

  /// Adds a member, or changes its score.
  package mutating func set(_ member: UnsafeRawBufferPointer, to score: Double) {
    let (spot, element) = findMember(member)
    if let element {
      if isLarge {
        let old = Array(spot.run.value(element))
        replace(spot, .fields, removing: 1)
        removeScored(old + member)
      } else {
        replace(consume spot, .scores, removing: 1)
      }
    }
    let wasLarge = isLarge
    Score.withBytes(score, before: member) { name in
      replace(lowerBound(name, .scores), .scores, removing: 0, with: Run.element(name), count: 1)
      // A set that has only just become large has all its members in both orders.
      guard wasLarge else { return }
      let element = Run.element(member, value: name.prefix(Score.byteCount))
      replace(find(member, .fields).spot, .fields, removing: 0, with: element, count: 1)
    }
    if member.count > Self.memberBytesMax || count > Self.membersMax { isConverted = true }
  }

  private mutating func removeScored(_ name: [UInt8]) {
    replace(lowerBound(name, .scores), .scores, removing: 1)
  }

  /// Returns whether the set had the member.
  @discardableResult
  package mutating func removeMember(_ member: UnsafeRawBufferPointer) -> Bool {
    let (spot, element) = findMember(member)
    guard let element else { return false }
    if isLarge {
      let score = Array(spot.run.value(element))
      replace(spot, .fields, removing: 1)
      removeScored(score + member)
    } else {
      replace(spot, .scores, removing: 1)
    }
    return true
  }

  /// The rank of a member with this score, counted from the lowest.
  package func rank(of member: UnsafeRawBufferPointer, _ score: Double) -> Int {
    rank(atLeast: Score.bytes(score) + member)
  }

  /// How many members are before these bytes: a score, and perhaps a member.
  package func rank(atLeast bytes: [UInt8]) -> Int {
    number(of: lowerBound(bytes, .scores), .scores)
  }

  /// Visits the members with these ranks until `body` returns `false`.
  package func forEachMember(
    _ range: Range<Int>, isReversed: Bool = false,
    _ body: (_ member: RunBytes, _ score: Double) -> Bool
  ) {
    forEach(range, .scores, isReversed: isReversed) { name, _ in
      body(name.dropFirst(Score.byteCount), Score.value(name))
    }
  }

  /// The member with this rank.
  package func member(_ rank: Int) -> (member: RunBytes, score: Double)? {
    var found: (member: RunBytes, score: Double)?
    forEachMember(rank..<rank + 1) { member, score in
      found = (member, score)
      return false
    }
    return found
  }
}
