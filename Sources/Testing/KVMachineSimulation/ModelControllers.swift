import KVBasics
import KVMachines
import KVPlanner
import KVShardMap

/// The replicated state of a cluster's controllers, and the real ``MachineManager`` of their
/// leader. Shards move in a few seconds while all groups work. Times are seconds.
final class ModelControllers {
  private(set) var table: MachineTable?
  private(set) var configuration: Configuration
  let group: ModelGroup
  /// `nil` while they have no leader.
  var manager: MachineManager?
  var term: UInt64 = 0
  /// When the present leader began.
  var electedAt = 0
  /// The table that the leader has proposed. It is lost with the leader, or not.
  var proposal: MachineTable?
  private var movesLeft = 0

  init(_ group: ModelGroup, _ configuration: Configuration, table: MachineTable? = nil) {
    (self.group, self.configuration, self.table) = (group, configuration, table)
  }

  var level: FeatureLevel { group.level }
  var isMigrating: Bool { movesLeft > 0 }

  func facts(_ now: Moment) -> ControllerFacts {
    ControllerFacts(table: table, configuration: configuration, level: level, now: now)
  }

  /// The table goes through its bytes, as through the log.
  func commit(_ next: MachineTable) throws(DocumentError) {
    (table, proposal) = (try MachineTable(encoded: next.encoded()), nil)
  }

  /// - Parameter groups: those that have registered.
  func carryOut(_ command: ControlCommand, expected: ConfigNumber, _ groups: [ModelGroup]) {
    guard expected == configuration.number else { return }
    switch command {
    case .join(let requests):
      for group in groups where requests.contains(where: { $0.group == group.id }) {
        configuration.groups[group.id] = GroupRecord(
          identity: group.identity, membershipIndex: group.number, replicas: group.voters)
      }
    case .leave(let ids, _):
      configuration.goal.leaving = Set(configuration.goal.leaving + ids).sorted()
    default: return
    }
    (configuration.number, movesLeft) = (configuration.number.next, 4)
  }

  /// `leave --give-up-data`.
  func giveUp(_ lost: ModelGroup) {
    (configuration.groups[lost.id], configuration.number) = (nil, configuration.number.next)
    configuration.givenUp.insert(lost.identity)
    lost.isGivenUp = true
  }

  func moveShards() {
    guard movesLeft > 0 else { return }
    movesLeft -= 1
    guard movesLeft == 1, !configuration.goal.leaving.isEmpty else { return }
    for group in configuration.goal.leaving { configuration.groups[group] = nil }
    (configuration.goal.leaving, configuration.number) = ([], configuration.number.next)
  }
}
