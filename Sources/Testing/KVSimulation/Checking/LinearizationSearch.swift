/// One run of the search of Wing and Gong, which, as Lowe proposed, remembers the configurations
/// that led nowhere.
///
/// These rules shorten the search without changing its result:
/// - An operation that does not write is placed as soon as possible: no later place is better.
/// - Of several operations with the same effect on every state, the one that returns first is
///   placed first.
/// - Operations with an unknown outcome are tried last. Of two configurations that differ only in
///   these, the one that has used fewer is at least as good.
/// - A value that must still be read is not overwritten if no remaining operation can write it
///   again. A version that a client must still see is not passed if no remaining delete can lower
///   it.
struct LinearizationSearch {
  enum Outcome {
    case found
    /// The longest order that was found, as positions in the history.
    case none(longestOrder: [Int])
    case exhausted(steps: Int)
  }

  private typealias Item = SearchPlan.Item
  private typealias State = SearchPlan.State

  /// An operation that was placed, and the candidates that may follow it.
  private struct Frame {
    /// The placed operation. A negative number is `~group` of an unknown outcome; `nil` is the
    /// start.
    var placed: Int?
    var before: State
    /// The first candidate that was not tried yet.
    var next: Int
    let firstCandidate: Int
  }

  private let plan: SearchPlan
  private let stepsMax: Int
  private var state: State
  /// The operations with a known outcome that are not placed yet, as a linked ring by their calls.
  /// The ring's head has the index `plan.known.count`.
  private var nextCall: [Int]
  private var previousCall: [Int]
  private var knownLeft: Int
  /// The number of placed operations in each group of unknown outcome.
  private var used: [Int32]
  private var frames: [Frame] = []
  private var candidates: [Int] = []
  private var visited: VisitedConfigurations
  private var placedHash = VisitedConfigurations.PlacedHash()
  /// For each class: the remaining known operations that must find it, and the remaining operations
  /// that write it.
  private var readersLeft: [Int32]
  /// The number of remaining readers of all classes with one origin.
  private var readersLeftByOrigin: [Int32]
  private var writersLeft: [Int32]
  /// For each effect: the last visit in which it was a candidate.
  private var effectSeen: [Int]
  private var visit = 0
  private var best: (known: Int, order: [Int]) = (-1, [])
  private var isRising = true

  init(_ plan: SearchPlan, stepsMax: Int) {
    self.plan = plan
    self.stepsMax = stepsMax
    let count = plan.known.count
    state = plan.start
    nextCall = (0...count).map { $0 == count ? 0 : $0 + 1 }
    previousCall = (0...count).map { $0 == 0 ? count : $0 - 1 }
    knownLeft = count
    used = Array(repeating: 0, count: plan.unknown.count)
    visited = VisitedConfigurations(groups: plan.unknown.count)
    readersLeft = Array(repeating: 0, count: plan.classes.count)
    readersLeftByOrigin = readersLeft
    writersLeft = readersLeft
    effectSeen = Array(repeating: 0, count: plan.effectCount)
    for item in plan.known {
      countReader(item, by: 1)
      if let written = Self.written(item) { writersLeft[written] += 1 }
    }
    for group in plan.unknown {
      if let written = Self.written(group[0]) { writersLeft[written] += Int32(group.count) }
    }
  }

  /// The class that the operation must find.
  private static func read(_ item: Item) -> Int? {
    switch item.action {
    case .find, .swap: item.needs >= 0 ? Int(item.needs) : nil
    case .miss, .put, .append, .remove: nil
    }
  }

  /// The class that the operation writes regardless of the old value.
  private static func written(_ item: Item) -> Int? {
    switch item.action {
    case .put, .swap, .remove: Int(item.writes)
    case .find, .miss, .append: nil
    }
  }

  mutating func run() -> Outcome {
    var steps = 0
    open(placed: nil, before: state)
    while knownLeft > 0 {
      guard let top = frames.last else { return .none(longestOrder: best.order) }
      guard top.next < candidates.count else {
        noteBest()
        close()
        continue
      }
      frames[frames.count - 1].next += 1
      steps += 1
      if steps > stepsMax { return .exhausted(steps: steps) }
      tryToPlace(candidates[top.next])
    }
    return .found
  }

  /// Finds the operations that may come next.
  private mutating func open(placed: Int?, before: State) {
    let first = candidates.count
    frames.append(Frame(placed: placed, before: before, next: first, firstCandidate: first))
    visit += 1
    var firstReturn = UInt64.max
    var index = nextCall[plan.known.count]
    while index < plan.known.count, plan.known[index].call <= firstReturn {
      let item = plan.known[index]
      firstReturn = min(firstReturn, item.return)
      if isTooLate(item) {
        candidates.removeSubrange(first...)
        return
      }
      if item.effect >= 0 {
        candidates.append(index)
      } else if plan.step(item, from: state) != nil {
        candidates.removeSubrange(first...)
        candidates.append(index)
        return
      }
      index = nextCall[index]
    }
    keepFirstOfEachEffect(from: first)
    for group in plan.unknown.indices {
      let count = Int(used[group])
      if count < plan.unknown[group].count, plan.unknown[group][count].call <= firstReturn {
        candidates.append(~group)
      }
    }
  }

  /// Whether the operation reports a version that can no longer occur: only deletes lower the
  /// version.
  private func isTooLate(_ item: Item) -> Bool {
    guard let version = item.version, writersLeft[Int(ValueClasses.absent)] == 0 else {
      return false
    }
    return item.effect >= 0 ? version <= state.version : version < state.version
  }

  /// Sorts the candidates by their returns, and keeps only the first one of each effect.
  private mutating func keepFirstOfEachEffect(from first: Int) {
    for place in first..<candidates.count {
      let index = candidates[place]
      var target = place
      while target > first, plan.known[candidates[target - 1]].return > plan.known[index].return {
        candidates[target] = candidates[target - 1]
        target -= 1
      }
      candidates[target] = index
    }
    var kept = first
    for place in first..<candidates.count {
      let effect = plan.known[candidates[place]].effect
      if effectSeen[effect] == visit { continue }
      effectSeen[effect] = visit
      candidates[kept] = candidates[place]
      kept += 1
    }
    candidates.removeSubrange(kept...)
  }

  private mutating func tryToPlace(_ candidate: Int) {
    let item =
      candidate < 0 ? plan.unknown[~candidate][Int(used[~candidate])] : plan.known[candidate]
    guard let after = plan.step(item, from: state) else { return }
    if item.effect >= 0, losesAValue(item, isKnown: candidate >= 0, after: after) { return }
    if candidate < 0 { used[~candidate] += 1 } else { placedHash.flip(candidate) }
    // An operation that does not write is the only candidate, so its configuration is always new.
    guard item.effect < 0 || visited.insert(placedHash, after, used) else {
      if candidate < 0 { used[~candidate] -= 1 } else { placedHash.flip(candidate) }
      return
    }
    let before = state
    state = after
    if candidate >= 0 {
      nextCall[previousCall[candidate]] = nextCall[candidate]
      previousCall[nextCall[candidate]] = previousCall[candidate]
      knownLeft -= 1
      countReader(item, by: -1)
    }
    if let written = Self.written(item) { writersLeft[written] -= 1 }
    isRising = true
    open(placed: candidate, before: before)
  }

  /// Removes the operation that was placed last.
  private mutating func close() {
    guard let frame = frames.popLast() else { return }
    candidates.removeSubrange(frame.firstCandidate...)
    guard let placed = frame.placed else { return }
    state = frame.before
    let item: Item
    if placed < 0 {
      used[~placed] -= 1
      item = plan.unknown[~placed][Int(used[~placed])]
    } else {
      item = plan.known[placed]
      placedHash.flip(placed)
      nextCall[previousCall[placed]] = placed
      previousCall[nextCall[placed]] = placed
      knownLeft += 1
      countReader(item, by: 1)
    }
    if let written = Self.written(item) { writersLeft[written] += 1 }
  }

  /// Whether placing the operation would lose a value that cannot be written again and that a
  /// remaining operation must still find, directly or after appends.
  private func losesAValue(_ item: Item, isKnown: Bool, after: State) -> Bool {
    let held = state.value
    guard held != after.value, held != ValueClasses.other else { return false }
    let origin = plan.classes.origins[Int(held)]
    guard origin >= 0, after.value != origin else { return false }
    let ownWrite: Int32 = Self.written(item) == Int(origin) ? 1 : 0
    guard writersLeft[Int(origin)] <= ownWrite else { return false }
    let own: Int32 = isKnown && Self.read(item) == Int(held) ? 1 : 0
    if readersLeft[Int(held)] > own { return true }
    let originAfter = plan.classes.origins[Int(after.value)]
    if after.value != ValueClasses.other, originAfter == origin || originAfter < 0 { return false }
    return readersLeftByOrigin[Int(origin)] > own
  }

  /// Updates the number of remaining readers when a known operation is placed or removed.
  private mutating func countReader(_ item: Item, by change: Int32) {
    guard let read = Self.read(item) else { return }
    readersLeft[read] += change
    let origin = plan.classes.origins[read]
    if origin >= 0 { readersLeftByOrigin[Int(origin)] += change }
  }

  /// Notes the longest order so far. It is copied only when the search turns back, not at each
  /// step.
  private mutating func noteBest() {
    guard isRising else { return }
    isRising = false
    let known = plan.known.count - knownLeft
    guard known > best.known else { return }
    var counts = [Int](repeating: 0, count: plan.unknown.count)
    best.known = known
    best.order = frames.compactMap { frame in
      guard let placed = frame.placed else { return nil }
      guard placed < 0 else { return plan.known[placed].position }
      counts[~placed] += 1
      return plan.unknown[~placed][counts[~placed] - 1].position
    }
  }
}

/// The configurations that were tried: the set of placed known operations, the state after them,
/// and the number of used operations of unknown outcome in each group.
private struct VisitedConfigurations {
  /// A hash of a set of operations: the exclusive or of 128 mixed bits for each. Two different
  /// sets have the same hash with a probability of about 2⁻¹²⁸.
  struct PlacedHash: Hashable {
    private var first: UInt64 = 0
    private var second: UInt64 = 0

    mutating func flip(_ index: Int) {
      first ^= Self.mixed(UInt64(index) &* 2 &+ 1)
      second ^= Self.mixed(UInt64(index) &* 2 &+ 2)
    }

    private static func mixed(_ number: UInt64) -> UInt64 {
      var mixed = number &* 0x9E37_79B9_7F4A_7C15
      mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
      mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
      return mixed ^ (mixed >> 31)
    }
  }

  private struct Key: Hashable {
    var placed: PlacedHash
    var state: SearchPlan.State
  }

  /// The most entries and counts that are remembered: about 700 MB. Later ones are forgotten, which
  /// costs steps but does not change the result.
  private static let (entriesMax, usesMax) = (4 << 20, 64 << 20)

  private let groups: Int
  /// The newest entry of each key; `older` links to the entries before it.
  private var newest: [Key: Int] = [:]
  private var older: [Int] = []
  private var uses: [Int32] = []

  init(groups: Int) { self.groups = groups }

  /// Returns false if the configuration is known, or one that has used no more operations of
  /// unknown outcome.
  mutating func insert(_ placed: PlacedHash, _ state: SearchPlan.State, _ used: [Int32]) -> Bool {
    let key = Key(placed: placed, state: state)
    var entry = newest[key] ?? -1
    while entry >= 0 {
      if (0..<groups).allSatisfy({ uses[entry * groups + $0] <= used[$0] }) { return false }
      entry = older[entry]
    }
    guard older.count < Self.entriesMax, uses.count + groups <= Self.usesMax else { return true }
    older.append(newest.updateValue(older.count, forKey: key) ?? -1)
    uses += used
    return true
  }
}
