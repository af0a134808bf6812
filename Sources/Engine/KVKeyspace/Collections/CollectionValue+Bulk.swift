import KVBasics

/// Changes of many members that store each run once, instead of once for each member.
extension CollectionValue {
  /// More members than any compact encoding has.
  private static let filledMin = 1_024
  /// Longer members could make the keys of runs too long, and gain little.
  private static let filledBytesMax = 200
  private static let removedMin = 8
  /// Members are copied before they are removed, at most so many and so many bytes at a time.
  private static let sliceMax = (members: 16_384, bytes: 1 << 20)

  /// Adds members to an empty set.
  package mutating func fill(members: [[UInt8]]) {
    guard let order = beginFilling(members) else {
      for member in members { _ = member.withUnsafeBytes { insert($0) } }
      return
    }
    putRuns(order, .members) { (members[$0], nil) }
  }

  /// Adds members to an empty sorted set. Of equal ones the last counts.
  package mutating func fill(members: [[UInt8]], scores: [Double]) {
    guard let order = beginFilling(members) else {
      for (member, score) in zip(members, scores) { member.withUnsafeBytes { set($0, to: score) } }
      return
    }
    let ranked = members.indices.sorted {
      scores[$0] != scores[$1]
        ? scores[$0] < scores[$1] : members[$0].lexicographicallyPrecedes(members[$1])
    }
    putRuns(order, .fields) { (members[$0], Score.bytes(scores[$0])) }
    putRuns(ranked, .scores) { (Score.bytes(scores[$0]) + members[$0], nil) }
  }

  /// Makes the collection a large one with so many members, but without runs.
  /// - Returns: their positions by their hashes; `nil`: they must be added one by one.
  private mutating func beginFilling(_ members: [[UInt8]]) -> [Int]? {
    guard rules.changesRunsInBulk, count == 0, members.count >= Self.filledMin,
      members.allSatisfy({ $0.count <= Self.filledBytesMax })
    else { return nil }
    let sorted = Self.byHash(members)
    guard zip(sorted, sorted.dropFirst()).allSatisfy({ $0.hash != $1.hash }) else { return nil }
    enlarge()
    (count, isConverted, hasChanged) = (members.count, true, true)
    return sorted.map(\.place)
  }

  private static func byHash(_ members: [[UInt8]]) -> [(hash: UInt64, place: Int)] {
    members.indices.map { (hash: members[$0].withUnsafeBytes(ElementOrder.hash), place: $0) }
      .sorted { $0.hash < $1.hash }
  }

  /// Stores sorted elements in runs that have room for more.
  private mutating func putRuns(
    _ places: [Int], _ order: ElementOrder, _ element: (Int) -> (name: [UInt8], value: [UInt8]?)
  ) {
    // In the order of the runs, each element would wait for its own miss of the processor's cache.
    var (encoded, starts) = ([UInt8](), [0])
    for place in places.indices {
      let (name, value) = element(place)
      Run.append(name, to: &encoded)
      if let value { Run.append(value, to: &encoded) }
      starts.append(encoded.count)
    }
    var (key, bytes, count) = (prefix(order), [UInt8](), 0)
    for (index, place) in places.enumerated() {
      encoded.withUnsafeBytes { bytes += $0[starts[place]..<starts[place + 1]] }
      count += 1
      let isLast = index == places.count - 1
      guard isLast || bytes.count >= Run.joinedMax else { continue }
      var run = Run(hasValues: order.hasValues)
      run.replace(at: Run.headBytes, removing: 0, with: bytes, count: count)
      store.put(key, run)
      if isLast { return }
      let last = element(place).name.withUnsafeBytes(order.sortKey)
      let next = element(places[index + 1]).name.withUnsafeBytes(order.sortKey)
      (key, count) = (prefix(order) + Self.bound(last, next), 0)
      bytes.removeAll(keepingCapacity: true)
    }
  }

  /// Removes the members with these ranks from a sorted set.
  package mutating func removeMembers(_ range: Range<Int>) {
    guard isLarge else { return remove(range, .scores) }
    var left = range.count
    while left > 0 {
      var (members, bytes) = ([[UInt8]](), 0)
      forEachMember(range.prefix(left)) { member, _ in
        members.append(Array(member))
        bytes += member.count
        return !rules.removesMembersInSlices
          || members.count < Self.sliceMax.members && bytes < Self.sliceMax.bytes
      }
      let isLast = !rules.removesMembersInSlices || members.isEmpty
      remove(members, ranks: range.prefix(isLast ? left : members.count))
      left = isLast ? 0 : left - members.count
    }
  }

  private mutating func remove(_ members: [[UInt8]], ranks range: Range<Int>) {
    guard rules.changesRunsInBulk, members.count >= Self.removedMin else {
      for member in members { _ = member.withUnsafeBytes { removeMember($0) } }
      return
    }
    remove(range, .scores)
    var rest = Self.byHash(members)[...]
    while let first = rest.popFirst() {
      var (spot, element) = members[first.place].withUnsafeBytes { find($0, .fields) }
      while let found = element {
        spot.run.replace(at: found.start, removing: 1, with: [], count: 0)
        element = rest.first.flatMap { next in
          members[next.place].withUnsafeBytes { spot.run.element(named: $0) }
        }
        if element != nil { rest.removeFirst() }
      }
      if let key = spot.key { put(spot.run, at: key, .fields, growth: .inside) }
    }
  }
}
