import KVRedisCommands
import KVShardCommands
import KVShardMap
import ShardKV

/// Gives the scripts of a transaction later times than all scripts that wrote their declared keys
/// before, although the clocks of groups differ. Each group tells its latest time when it locks
/// the keys, and learns that of the transaction with its writes.
struct ScriptTimes: Sendable {
  /// The times for the scripts that are not finished.
  var clock: ScriptClock
  /// When the attempt began, in milliseconds since 1970.
  private let time: UInt64
  /// Whether the attempt has scripts, and the coordinator's log can store their times.
  private let asks: Bool
  /// The groups that have told a time, and therefore can read one.
  private var groups: Set<GroupID> = []

  /// - Parameter earlier: the latest time of a script in the coordinator's group, in microseconds.
  init(time: UInt64, after earlier: UInt64, asks: Bool) {
    (clock, self.time, self.asks) = (ScriptClock(milliseconds: time, after: earlier), time, asks)
  }

  func ask(by preparation: inout Preparation) {
    guard asks, preparation.shown.isEmpty else { return }
    (preparation.wantsScriptTime, preparation.showsValues) = (true, false)
  }

  /// - Parameter isFirstRound: whether the group has just locked the declared keys. What it tells
  ///   later comes from scripts on other keys, and following that might never end.
  mutating func handle(_ trial: Prepared.DryRun, from group: GroupID, isFirstRound: Bool) {
    guard let latest = trial.scriptTime else { return }
    groups.insert(group)
    if isFirstRound, ScriptClock.isPlausible(latest, at: time) { clock.advance(past: latest) }
  }

  /// A group's writes with the time that it must know.
  func stamped(_ commands: KeyedCommands, for group: GroupID) -> KeyedCommands {
    var commands = commands
    if groups.contains(group) { commands.scriptTime = clock.latest }
    return commands
  }
}
