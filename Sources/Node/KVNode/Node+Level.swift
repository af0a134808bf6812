import KVBasics
import KVKeyspace
import KVShardMap

/// The features that a group uses while its nodes are upgraded one by one.
///
/// The level is part of the membership, which is in the log and in snapshots. So it applies to
/// exactly the entries after it, and is reverted together with them. One entry raises the level,
/// once every member supports the next one and an operator has confirmed the upgrade. Until then
/// each node can return to the old program.
extension Node {
  package var level: FeatureLevel { roster.level }

  /// Why a replica whose program supports only level `known` cannot be in this group; `nil`: it
  /// can.
  mutating func problem(of replica: ReplicaID, knowing known: FeatureLevel) -> String? {
    if known < level {
      return "replica \(replica) of group \(identity.group) runs a program that supports features "
        + "up to level \(known), but the group has used level \(level) since its upgrade was "
        + "confirmed. Run the newer program on its folder"
    }
    if roster.heard(known, of: replica) { backgroundRequests.noteNews() }
    return nil
  }

  /// The level at which a new group starts: it has no data yet that an older program must read.
  /// `nil`: the group has started, or must start without a level.
  var firstLevel: FeatureLevel? {
    guard level == .zero, service.configurationNumber == ConfigNumber(0),
      let least = roster.leastKnownLevel(own: min(settings.level, roster.firstLevelMax)),
      least > .zero
    else { return nil }
    return least
  }
}
