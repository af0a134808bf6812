import KVShardMap
import KVWire

/// Whether the controllers are the ones whose configurations a group has followed so far.
///
/// New controllers that replace lost ones count configurations from 0 again. Once they passed the
/// group's number, their next configuration would make the group create its shards as new and empty
/// ones.
///
/// Controllers that were recovered make up the configurations that no group knew any more, so a
/// group that returns late may have the real ones. It then makes up its own steps to their newest
/// configuration, which is real.
struct ControllerHistory: Sendable {
  enum Verdict: Sendable {
    /// The group can follow the controllers, with this configuration.
    case shared(Configuration)
    /// The controllers must first report another configuration.
    case unclear
    /// These are other controllers, or they have lost configurations that the group knows.
    case other
  }

  private let group: GroupID
  /// The group's latest configuration that the controllers are known to have, too.
  private var confirmed: ConfigNumber?
  /// Why the group does not follow the controllers, in words; `nil`: it does.
  private var problem: String?
  private var isProblemTold = false
  /// Whether the controllers are asked for the present configuration instead of the next one: to
  /// compare it, or because the next one waits for a shard to arrive. Only the present
  /// configuration is certain to contain the addresses of the group that has the shard.
  var isAskedForPresent = false
  /// Whether the group makes up its own steps.
  private var isBridging = false

  /// The newest configuration that this group is known to have adopted.
  private var adopted = ConfigNumber.zero

  init(group: GroupID) { self.group = group }

  /// What `status` tells the operator.
  var notices: [NodeStatus.Notice] { problem.map { [NodeStatus.Notice("controllers", $0)] } ?? [] }

  /// The configuration to ask for; `nil`: the newest.
  func wanted(present: ConfigNumber, next: ConfigNumber?) -> ConfigNumber? {
    isBridging ? nil : isAskedForPresent ? present : next
  }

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
    (isAskedForPresent, isBridging) = (false, false)
    (problem, isProblemTold) = (nil, false)
  }

  /// - Parameters:
  ///   - given: the controllers' answer.
  ///   - isNewest: whether they have no later configuration.
  ///   - present: the configuration that the group uses.
  ///   - hasForgotten: whether the group has lost data, and with it moves of its own shards.
  mutating func compare(
    _ given: Configuration, isNewest: Bool, with present: Configuration, hasForgotten: Bool
  ) -> Verdict {
    if given.number < present.number {
      return refuse(
        "this group uses configuration \(present.number), but the controllers know none after "
          + "\(given.number). The group follows no new configuration until the controllers know "
          + "its own. If all controllers were lost, see docs/guides/disaster-recovery.md")
    }
    if given.number == present.number {
      guard given.isPast(of: present) else {
        if isNewest || !given.isReconstructed && !present.isReconstructed {
          return refuseOtherHistory(present)
        }
        isBridging = true
        return .unclear
      }
      confirmed = present.number
    } else if isBridging || hasForgotten && given.isReconstructed {
      isBridging = true
      guard isNewest, !given.isReconstructed else { return .unclear }
      guard present.isPast(of: given), hasForgotten || present.showsAllMoves(of: group, in: given)
      else { return refuseOtherHistory(present) }
      (problem, isProblemTold) = (nil, false)
      return .shared(present.step(towards: given, for: group))
    } else if confirmed != present.number, !present.isContinued(by: given) {
      isAskedForPresent = true
      return .unclear
    }
    (isBridging, problem, isProblemTold) = (false, nil, false)
    return .shared(given)
  }

  private mutating func refuseOtherHistory(_ present: Configuration) -> Verdict {
    refuse(
      "the controllers have a different configuration \(present.number) than this group, so they "
        + "belong to another history. The group keeps serving its shards, and follows no new "
        + "configuration. Stop these controllers, and start the right ones")
  }

  private mutating func refuse(_ reason: String) -> Verdict {
    (problem, isAskedForPresent, isBridging) = (reason, false, false)
    return .other
  }
}
