import KVBasics

package typealias MachineBugs = CaseSet<MachineBug>

/// A fault of the supervisor or the planner that only the simulator switches on, to prove that it
/// finds it. See ``PlantedBug``.
package enum MachineBug: UInt8, CaseIterable, Sendable {
  /// A replica may go to a machine that has one of its group.
  case targetHasGroup
  /// Groups carry out orders that were made for another membership.
  case ordersUnfenced
  /// Replicas on their way to a machine do not count against its capacity.
  case changesNotCounted
  /// Replicas move although that gains nothing.
  case equalCostMoves
  /// Leaders go to replicas that have only just returned.
  case leaderToUnsteady
  /// No replica moves to make room for another.
  case noSecondMove
  /// A replica is not replaced if the new one would share a zone.
  case zonesBlockRepair
  /// Any report of a machine restarts the delay after which it is lost.
  case reportRestartsDelay
  case zonesIgnored
  /// `auto` leaves no room for the loss of a machine.
  case noSpareRoom
  /// The delay stays the same when many machines are absent.
  case noLongerDelay
  /// `auto` lets groups leave because machines are lost.
  case lossesLowerGroups
  /// A folder is retired because of a membership from before it was created.
  case retiresByOldMembership
  /// A majority of the listed machines founds a cluster.
  case majorityFounds
  /// The id of a cluster follows from the addresses of its founders.
  case idFromAddresses
  /// A folder that is missing is created again.
  case createsTwice
  /// A supervisor starts its replicas only when the controllers have answered.
  case waitsForControllers
  /// Groups are created while an upgrade is not confirmed.
  case growsDuringUpgrade
  /// A replica that is heard counts as healthy, whatever its disk does.
  case heardIsHealthy
  /// Replicas go to machines whose disks have no room for them.
  case disksIgnored
  /// A repair stays with a target that has failed, although there is another.
  case repairWaitsForTarget
  /// A machine that was lost gets the longer delay when a second one fails.
  case lossIsForgotten
  /// Every retired folder is deleted in the end.
  case deletesAllRetired
  /// Greetings tell nothing about recoveries.
  case recoveriesUntold
  /// A machine starts its replicas before members that know of a recovery can greet it.
  case startsAtOnce
  /// A machine runs its replicas although its address leads elsewhere.
  case cloneRuns
  /// A replica stays down after any error of its folder.
  case noSecondStart
  /// A recovered group gets no replicas before an operator has said so.
  case recoveryUnnoticed
  /// A machine goes on with its own recovery although the cluster has had another.
  case rivalNeverYields
  /// Members do not greet the machines that a recovery has given up.
  case formerMachinesForgotten
  /// Controllers give way to every recovery, even to one from a copy of a machine that runs.
  case everyRecoveryWins
  /// A voter that is being replaced in place stays down, even if its group needs it.
  case replacedStaysDown
  /// New controllers do not retire the replicas of a group that was lost with the old ones.
  case givenUpGroupStays
  /// Members without controllers do not greet the machines that were removed while they were down.
  case removedMachinesForgotten

  /// For example, `no-second-move`.
  package var name: String {
    "\(self)".map { $0.isUppercase ? "-" + $0.lowercased() : String($0) }.joined()
  }
}
