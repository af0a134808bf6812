import KVJSON
import ShardKV

/// The search for keys that a released version has mixed up. Each replica searches once after its
/// start, and again when the group has no leader any more that could mix up others.
struct MixedKeys: Sendable {
  private static let namesMax = 10
  /// The pause for each key of a step: 25,000 keys a second take about half a percent of a core.
  private static let nanosecondsPerKey: UInt64 = 40_000

  private var search = MixedKeySearch()
  /// The end of the pause after the last step, in monotonic nanoseconds.
  private var restsUntil: UInt64 = 0

  var isDone: Bool { search.isDone }

  /// Goes on with the search, one step in a turn at most.
  /// - Returns: the ``notice(_:)`` if the search has ended.
  mutating func advance(_ machine: ShardGroupMachine, now: UInt64) -> String? {
    guard now > restsUntil else { return nil }
    let before = search.lookCount
    search.advance(machine)
    restsUntil = now + UInt64(search.lookCount - before) * Self.nanosecondsPerKey
    return search.isDone ? notice(machine) : nil
  }

  /// The keys that are mixed up, and what to do; `nil`: none are known.
  func notice(_ machine: ShardGroupMachine) -> String? {
    let keys = search.keys(in: machine)
    if keys.isEmpty { return nil }
    let names = keys.prefix(Self.namesMax).map { shown($0) }.joined(separator: ", ")
    let more = keys.count > Self.namesMax ? " and \(keys.count - Self.namesMax) more" : ""
    return "An earlier version has mixed up the elements of \(names)\(more) with those of other "
      + "keys. Save what is left in them, delete these keys, and write them again, or restore them "
      + "from a backup."
  }
}
