/// Members of a sorted set. They are stored by score and then by member; those of a large one also
/// by member, with the score as value.
extension CollectionValue {
  /// How many members, and how long ones, Redis stores in its compact encoding.
  private static let (membersMax, memberBytesMax) = (128, 64)

  /// `nil`: the set does not have the member.
  package func score(of member: UnsafeRawBufferPointer) -> Double? {
    if let run = storedRun(of: member, .fields)?.value {
      return Run.element(named: member, in: run, hasValues: true).map {
        Score.value(UnsafeRawBufferPointer(rebasing: run[$0.value]))
      }
    }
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
    set(member, to: score, from: self.score(of: member))
  }

  /// The same if the present score is known; `nil`: the member is new.
  package mutating func set(_ member: UnsafeRawBufferPointer, to score: Double, from old: Double?) {
    if let old { remove(member, old, keepsField: rules.editsRunsInPlace) }
    let wasLarge = isLarge
    Score.withBytes(score, before: member) { name in
      if !insertInPlace(name, .scores) {
        replace(lowerBound(name, .scores), .scores, removing: 0, with: Run.element(name), count: 1)
      }
      // A set that has only just become large has all its members in both orders.
      guard wasLarge else { return }
      let value = UnsafeRawBufferPointer(rebasing: name.prefix(Score.byteCount))
      if rules.editsRunsInPlace {
        _ = put(field: member, value: value)
      } else {
        let element = Run.element(member, value: value)
        replace(find(member, .fields).spot, .fields, removing: 0, with: element, count: 1)
      }
    }
    if member.count > Self.memberBytesMax || count > Self.membersMax { isConverted = true }
  }

  /// Returns whether the set had the member.
  @discardableResult
  package mutating func removeMember(_ member: UnsafeRawBufferPointer) -> Bool {
    guard let score = score(of: member) else { return false }
    remove(member, score, keepsField: false)
    return true
  }

  /// - Parameter keepsField: whether a large set keeps it in the order by members.
  private mutating func remove(_ member: UnsafeRawBufferPointer, _ score: Double, keepsField: Bool)
  {
    guard isLarge else { return replace(findMember(member).spot, .scores, removing: 1) }
    guard rules.editsRunsInPlace else { return removeAsReleased(member) }
    if !keepsField { _ = remove(named: member, .fields) }
    Score.withBytes(score, before: member) { name in
      if !removeInPlace(name, .scores) { replace(lowerBound(name, .scores), .scores, removing: 1) }
    }
  }

  /// Takes the same steps as released versions. A set that one of them has mixed up with another
  /// collection can have a member twice, or a score of any length, and must still change alike on
  /// all replicas.
  private mutating func removeAsReleased(_ member: UnsafeRawBufferPointer) {
    let (spot, element) = findMember(member)
    guard let element else { return }
    let name = Array(spot.run.value(element)) + member
    replace(spot, .fields, removing: 1)
    replace(lowerBound(name, .scores), .scores, removing: 1)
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
