import KVShardMap

/// Whether the controllers are the ones whose configurations a group has followed so far.
///
/// New controllers that replace lost ones count configurations from 0 again. Once they passed the
/// group's number, their next configuration would make the group create its shards as new and empty
/// ones.
struct ControllerHistory: Sendable {
  enum Verdict: Sendable {
    /// The group can follow the controllers.
    case shared
    /// The controllers must first report the group's present configuration.
    case unclear
    /// These are other controllers, or they have lost configurations that the group knows.
    case other
  }

  /// The group's latest configuration that the controllers are known to have, too.
  private var confirmed: ConfigNumber?
  /// Why the group does not follow the controllers, in words; `nil`: it does.
  private(set) var problem: String?
  private var isProblemTold = false
  /// Whether the controllers are asked for the present configuration instead of the next one: to
  /// compare it, or because the next one waits for a shard to arrive. Only the present
  /// configuration is certain to contain the addresses of the group that has the shard.
  var isAskedForPresent = false

  /// The newest configuration that this group is known to have adopted.
  private var adopted = ConfigNumber.zero

  /// Whether the group has a later configuration than at the last call.
  mutating func notesAdoption(of number: ConfigNumber) -> Bool {
    defer { adopted = number }
    return number > adopted
  }

  /// Returns each new problem once.
  mutating func takeNews() -> String? {
    defer { isProblemTold = true }
    return isProblemTold ? nil : problem
  }

  /// The controllers have the newest configuration that this group knows.
  mutating func confirm() {
    isAskedForPresent = false
    problem = nil
    isProblemTold = false
  }

  /// - Parameters:
  ///   - given: the controllers' answer.
  ///   - present: the configuration that the group uses.
  mutating func compare(_ given: Configuration, with present: Configuration) -> Verdict {
    if given.number < present.number {
      problem =
        "this group uses configuration \(present.number), but the controllers know none after "
        + "\(given.number). The group keeps serving its shards, and follows no new configuration "
        + "until the controllers know its own. If all controllers were lost, see "
        + "docs/guides/disaster-recovery.md"
      return .other
    }
    if given.number == present.number {
      guard given.isPast(of: present) else {
        problem =
          "the controllers have a different configuration \(present.number) than this group, so "
          + "they belong to another history. The group keeps serving its shards, and follows no "
          + "new configuration. Stop these controllers, and start the right ones"
        return .other
      }
      confirmed = present.number
    } else if confirmed != present.number, !present.isContinued(by: given) {
      return .unclear
    }
    problem = nil
    isProblemTold = false
    return .shared
  }
}
