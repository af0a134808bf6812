import KVKeyspace
import KVRedisCommands

extension KeyedCommands {
  /// Later rounds do not count independent writes, but a group must keep memory for large ones.
  private static var independentBytesMax: Int { 1 << 20 }

  /// The positions of the commands that need to be tried only once although others take several
  /// rounds, because they share no key with those. Empty if that would save nothing.
  var independentPlaces: [Int] {
    let isPlain = facts.map {
      $0.keyPlaces.count == 1 && $0.flags.isDisjoint(with: [.blocking, .createsData])
    }
    // The random numbers of SPOP depend on the number of writes before it.
    guard !runsScript, !readsPatterns, isPlain.contains(true),
      facts.contains(where: { $0.keyPlaces.count > 1 && !$0.description.tips.contains(.manyShards) }
      ),
      argumentBytes <= Self.independentBytesMax,
      !facts.contains(where: { $0.description.name == "spop" })
    else { return [] }
    var (shared, places) = (Set<KeyHash>(), [Int]())
    forEachKey { if !isPlain[$0] { shared.insert(KeyHash($1)) } }
    forEachKey { if !shared.contains(KeyHash($1)) { places.append($0) } }
    return places
  }
}
