import KVBasics
import KVJournal
import KVLinks
import KVRaftMessages
import KVReplicaRecovery
import KVServices
import KVShardMap
import Raft

/// The members of a replica's group: by the membership in force, committed or not, and by what the
/// replicas say about themselves.
struct Roster: Sendable {
  private let identity: ReplicaIdentity
  private(set) var membership = Membership(voters: [])
  private var revision: UInt64?
  /// The members at their present addresses, in ascending order.
  private(set) var members: [Member] = []
  /// The feature level of this group.
  private(set) var level = FeatureLevel.zero
  /// The highest level at which this group may start, if it is new.
  var firstLevelMax = FeatureLevel.newest

  /// The folders of other replicas, from their hellos.
  private var incarnations: [ReplicaID: Incarnation] = [:]
  /// The highest levels that the other replicas' programs support, from their hellos.
  private var levels: [ReplicaID: FeatureLevel] = [:]
  /// The new addresses of this replica or its whole group; `nil`: they are where the group knows
  /// them.
  var relocation: Relocation?
  /// How the group was recovered from this replica; `nil`: it was not.
  var survivor: Survivor?
  var copyCheck = CopyCheck()
  var search = GroupSearch()
  var neighbors = Neighbors(replicas: [], machines: [])
  /// Whether the controllers have said that no replica of the group can continue.
  var isDissolved = false
  /// The entry that this leader proposed when the controllers first said that the group was created
  /// again.
  var leadershipProof: EntryID?
  /// Replicas with new addresses that the membership does not contain yet.
  var claims: [ReplicaID: Claim] = [:]

  init(_ identity: ReplicaIdentity, relocation: Relocation?, survivor: Survivor?) {
    self.identity = identity
    self.relocation = relocation
    self.survivor = survivor
  }

  /// What is known about a member; `nil` for others.
  func member(_ replica: ReplicaID) -> Member? { members.first { $0.address.id == replica } }

  /// When the group last continued from copies, according to the membership.
  var copied: CopiedGroup? { members.compactMap(\.copied).max { $0.since < $1.since } }

  /// The address of this replica.
  var ownAddress: ReplicaAddress {
    member(identity.replica)?.address ?? identity.members.first { $0.id == identity.replica }
      ?? ReplicaAddress(id: identity.replica, peer: "")
  }

  /// Applies the membership in force.
  /// - Returns: whether it has changed.
  mutating func follow(_ present: @autoclosure () -> Membership, revision: UInt64) -> Bool {
    guard revision != self.revision else { return false }
    self.revision = revision
    let next = present()
    guard next != membership else { return false }
    membership = next
    level = next.level
    members = next.everyone.compactMap { replica in
      next.contexts[replica].flatMap { Member(replica, encoded: $0) }
        ?? identity.members.first { $0.id == replica }.map { Member(address: $0) }
    }
    for place in members.indices { members[place] = placed(members[place]) }
    return true
  }

  /// The member at its new address, if the membership does not contain that yet.
  private func placed(_ member: Member) -> Member {
    guard let relocation,
      relocation.previous == .unknown || member.incarnation != relocation.incarnation,
      let move = relocation.moved.first(where: {
        $0.now.id == member.address.id && $0.before == member.address.peer
      })
    else { return member }
    var placed = member
    placed.address = move.now
    return placed
  }

  /// The folder by which the group knows this replica, until the membership contains the present
  /// one.
  var claimedIncarnation: Incarnation {
    guard let previous = relocation?.previous, previous != .unknown,
      member(identity.replica)?.incarnation != identity.incarnation
    else { return .unknown }
    return previous
  }

  // What replicas say about themselves.

  /// - Returns: whether this is new.
  mutating func heard(_ incarnation: Incarnation, of replica: ReplicaID) -> Bool {
    incarnation != .unknown
      && incarnations.updateValue(incarnation, forKey: replica) != incarnation
  }

  /// - Returns: whether this is new.
  mutating func heard(_ level: FeatureLevel, of replica: ReplicaID) -> Bool {
    levels.updateValue(level, forKey: replica) != level
  }

  /// The folder that a replica's hello named.
  func incarnation(of replica: ReplicaID) -> Incarnation {
    replica == identity.replica ? identity.incarnation : incarnations[replica] ?? .unknown
  }

  // Levels. `own` is the level that this program supports.

  /// The highest level that all members support; `nil` while one has not answered.
  func leastKnownLevel(own: FeatureLevel) -> FeatureLevel? {
    var least = own
    for member in members where member.address.id != identity.replica {
      guard let known = levels[member.address.id] else { return nil }
      least = min(least, known)
    }
    return least
  }

  /// Why the group cannot change to this level now; `nil`: it can.
  func obstacle(to next: FeatureLevel, own: FeatureLevel) -> String? {
    if next > own { return "the leader's program supports only level \(own)" }
    for member in members where member.address.id != identity.replica {
      let place = "\(member.address.id) at \(member.address.peer)"
      guard let known = levels[member.address.id] else {
        return "replica \(place) has not answered since this leader started"
      }
      if known < next {
        return "replica \(place) supports only level \(known): upgrade it first"
      }
    }
    return nil
  }

  func raising(to next: FeatureLevel) -> MembershipChange {
    MembershipChange(
      contexts: Dictionary(
        uniqueKeysWithValues: members.map { member in
          var raised = member
          raised.level = next
          return (member.address.id, raised.encoded())
        }))
  }
}
