import KVBasics
import KVJournal
import KVRaftMessages
import KVServices
import KVShardMap
import KVWire
import Raft

/// Whether a group may be recovered from one replica, judged by its folder and by what runs at the
/// addresses of the other replicas.
package struct SurvivorCheck {
  private let recovery: Recovery
  private let membership: Membership
  /// The other replicas of the group, with the status of each; `nil`: it does not answer.
  private var others: [(replica: ReplicaAddress, status: NodeStatus?)] = []
  /// Whether the operator has chosen this folder although its replica has left the group.
  private let isRetired: Bool
  /// A retired folder on another machine that may have newer data, in words.
  private var retiredElsewhere: String?

  package init(_ recovery: Recovery, isRetired: Bool = false) {
    (self.recovery, self.isRetired) = (recovery, isRetired)
    membership =
      recovery.membership
      ?? Membership(first: recovery.identity.members, isJoiner: recovery.identity.isJoiner)
  }

  /// The replicas to ask, in ascending order of ids.
  package var replicas: [ReplicaAddress] {
    recovery.boundAddresses.filter { $0.id != own }.map(recovery.present).sorted { $0.id < $1.id }
  }

  package mutating func hear(_ status: NodeStatus?, from replica: ReplicaAddress) {
    others.append((replica, status))
  }

  /// Adds the replicas of the group that joined after this folder was last written.
  /// - Parameter nodes: the statuses of any nodes, by their addresses.
  package mutating func hear(ofFurther nodes: [String: NodeStatus]) {
    for (address, status) in nodes.sorted(by: { $0.key < $1.key })
    where status.cluster == recovery.identity.cluster && status.group == group
      && status.replica != own && !others.contains(where: { $0.replica.id == status.replica })
    {
      others.append((ReplicaAddress(id: status.replica, peer: address), status))
    }
  }

  /// Notes the folder of a replica that has left the group. Nothing runs there that could tell its
  /// last entry, but it is older than this one if this one has seen it leave.
  /// - Parameters:
  ///   - number: that of a membership which had the replica.
  ///   - place: the folder and its machine, in words.
  package mutating func hear(ofRetired replica: ReplicaID, number: UInt64, place: String) {
    guard membership.includes(replica) || recovery.membershipNumber < number else { return }
    retiredElsewhere = retiredElsewhere ?? place
  }

  /// The addresses of the replicas that have not answered.
  package var silent: [String] { others.filter { $0.status == nil }.map(\.replica.peer) }

  private var own: ReplicaID { recovery.identity.replica }
  private var group: GroupID { recovery.identity.group }
  private var party: String { group == .none ? "the controllers" : "group \(group)" }

  /// The feature level of the group, as far as the folder has heard.
  package var level: FeatureLevel { membership.level }

  /// The term and index of the folder's last entry.
  package var position: (Term, LogIndex) { (recovery.last.term, recovery.last.index) }

  /// The time of the folder's last entry, in milliseconds since 1970.
  package var lastStamp: UInt64 {
    max(recovery.state.entries.last?.stamp ?? 0, recovery.state.snapshot?.stamp ?? 0)
  }

  package var isOnlyReplica: Bool { membership.everyone == [own] }

  /// Why this folder cannot be used for a recovery, whatever the others say; `nil`: it can.
  package var problem: String? {
    if recovery.discarded != nil {
      return "its state differed from that of its group, so its data must be replaced"
    }
    if recovery.last == .zero {
      return "it has no data of \(party) yet: recover the replica that has the most data"
    }
    if isOnlyReplica {
      let before = recovery.survivor.map { " since entry \($0.last)" } ?? ""
      return "this replica is the only one of \(party)\(before), so no recovery is needed: start it"
    }
    if !membership.includes(own), !isRetired {
      return "\(party) had removed this replica: recover one of "
        + membership.voters.map { "\($0)" }.joined(separator: ", ")
    }
    return nil
  }

  /// Why the group needs no recovery from this replica, judged by the other replicas' answers;
  /// `nil`: it does.
  package var obstacle: String? {
    let alive = others.compactMap(\.status).filter { $0.group == group }
    if let other = alive.first(where: { $0.term.recoveries > recovery.last.term.recoveries }) {
      return "replica \(other.replica) was already used to recover \(party). This folder cannot "
        + "return, but keep it: up to entry \(recovery.last.index), it may have writes that the "
        + "cluster lacks"
    }
    if let leader = alive.first(where: { $0.role == .leader && !$0.voters.contains(own) }) {
      return "replica \(leader.replica) leads \(party) without this replica"
    }
    let present = storing.map(\.replica)
    guard hasMajority else {
      return (better?.replica).map {
        "replica \($0.id) at \($0.peer) has newer data of \(party): recover that one instead"
      }
        ?? retiredElsewhere.map {
          "\($0) may have newer data of \(party) than entry \(recovery.last.index) here. Stop that "
            + "machine, and run this command with that folder. If it shows an older entry, repeat "
            + "it here with --force"
        }
    }
    return "a majority of \(party) still exists: "
      + present.map { "\($0.id) at \($0.peer)" }.joined(separator: ", ")
      + " \(present.count == 1 ? "runs" : "run"). Start this replica, too, and nothing is lost"
  }

  /// Why a recovery would throw away writes that only the memory of another replica has; `nil`: it
  /// would not.
  package var unsavedData: String? {
    let holder = others.first { replica, status in
      status.map {
        $0.replica == replica.id && !$0.hasFolder && $0.commitIndex > recovery.last.index
      } ?? false
    }
    return holder.map {
      "the replica at \($0.replica.peer) has lost its folder, but has newer data of \(party) in "
        + "its memory. Start this replica first, so that a leader sends it that data. If it stays "
        + "behind, run 'shardkv-cli backup DIR --available', repeat this command with --force, "
        + "and restore that backup with --overwrite"
    }
  }

  /// Whether another machine has newer data, and the group has no majority with this replica.
  package var isOutdated: Bool { !hasMajority && (better != nil || retiredElsewhere != nil) }

  /// A majority of a membership that the group has left behind elects nobody, and neither does one
  /// that needs damaged replicas.
  private var hasMajority: Bool {
    let present = storing.filter { $0.status.doubt != .damage }.map(\.replica.id)
    return Quorum.holds(membership, agrees: { $0 == own || present.contains($0) })
      && better?.status.members.contains(own) != false
  }

  /// The others that answer with data. A new folder has none that could be lost, and a replica
  /// without a folder cannot vote.
  private var storing: [(replica: ReplicaAddress, status: NodeStatus)] {
    others.compactMap { replica, status in
      guard let status, status.group == group, status.replica == replica.id,
        status.lastIndex > .zero, status.hasFolder
      else { return nil }
      return (replica, status)
    }
  }

  /// The replica with the newest log, if that is newer than this one and can be recovered.
  private var better: (replica: ReplicaAddress, status: NodeStatus)? {
    storing.filter { replica, status in
      // Older programs do not tell the term of their last entry.
      let isNewer =
        status.knownLevel > .seven
        ? status.logPosition > position
        : status.lastIndex > recovery.last.index
      return isNewer && status.members.contains(replica.id)
    }.max { $0.status.logPosition < $1.status.logPosition }
  }

  /// The consequences of a recovery as lines of text: which replicas are given up, and what may be
  /// lost.
  /// - Parameter time: formats a time in milliseconds since 1970.
  package func consequences(_ time: (UInt64) -> String) -> [String] {
    let last = recovery.last
    var lines = ["These replicas are given up for good, because no majority of \(party) is left:"]
    for (replica, status) in others {
      let role = membership.isVoter(replica.id) ? "" : ", without a vote"
      let state = status.map {
        if $0.replica != replica.id || $0.group != group { return "another replica has its port" }
        return $0.hasFolder
          ? "it answers, and has entries up to \($0.lastIndex)" : "its folder is gone"
      }
      lines.append("  \(replica.id) at \(replica.peer)\(role): \(state ?? "it does not answer")")
    }
    lines += [
      "Kept: everything up to entry \(last.index) of term \(last.term), "
        + "written at \(time(lastStamp)).",
      "Lost: what was acknowledged after that: "
        + (group == .none
          ? "changes of the configuration that no group knows."
          : "writes, also this group's part of transactions, and shards from other groups.")
        + " This replica cannot tell whether there was any.",
    ]
    if isRetired {
      lines.append("This replica had left its group, so it lacks all that was written since.")
    } else if !membership.isVoter(own) {
      lines.append(
        "This replica had no vote, so its group did not wait for it, and it may lack much more.")
    }
    if recovery.state.trust.cause != nil {
      lines.append("This folder is damaged or a copy, so it may lack data that it acknowledged:")
      lines += recovery.notes.map { "  " + $0 }
    }
    lines.append(
      "If another of these folders still exists, 'shardkv-server journal inspect' shows its last "
        + "entry. Recover the replica with the highest term, and among equal terms the one with "
        + "the highest index.")
    return lines
  }
}

extension NodeStatus {
  fileprivate var hasFolder: Bool { disk?.isFolderLost != true }
  fileprivate var members: [ReplicaID] { voters + outgoing + learners }
}
