import KVBasics
import KVJournal
import KVRaftMessages
import KVServices
import KVShardMap
import Raft

/// What a data folder says about the members of its group.
extension Recovery {
  /// The addresses at which the group knows its members, as far as the folder has heard.
  package var boundAddresses: [ReplicaAddress] {
    let bound =
      membership.map { membership in
        membership.everyone.compactMap { replica in
          membership.contexts[replica].flatMap { Member(replica, encoded: $0)?.address }
        }
      } ?? []
    return bound.isEmpty ? identity.members : bound
  }

  /// The address of this replica. If it was added without its Redis port, it keeps the one with
  /// which it was created.
  package var ownAddress: ReplicaAddress? {
    let created: ReplicaAddress? = identity.members.first { $0.id == identity.replica }
    guard var own = boundAddresses.first(where: { $0.id == identity.replica }).map(present) else {
      return created
    }
    if own.redis.isEmpty, let created, created.peer == own.peer { own.redis = created.redis }
    return own
  }

  /// The present address of a member that the group knows at this address.
  package func present(_ bound: ReplicaAddress) -> ReplicaAddress {
    relocation?.moved.first { $0.now.id == bound.id && $0.before == bound.peer }?.now ?? bound
  }

  /// Makes this replica the only one of its group.
  ///
  /// - Parameters:
  ///   - replica: its new id, which no replica has had before.
  ///   - place: where it is to listen, if not at its present address.
  ///   - now: milliseconds since 1970.
  /// - Returns: `nil` if the group has no terms left.
  package func survivor(as replica: ReplicaID, at place: ReplicaAddress? = nil, now: UInt64)
    -> Survivor?
  {
    guard let own = place ?? ownAddress, let term = lastTerm.afterRecovery else { return nil }
    let address = ReplicaAddress(id: replica, peer: own.peer, redis: own.redis, http: own.http)
    let member = Member(
      address: address, incarnation: identity.incarnation, level: membership?.level ?? .zero)
    return Survivor(
      address: address, incarnation: identity.incarnation,
      former: [identity.replica] + (survivor?.former ?? []),
      lost: boundAddresses.filter { $0.id != identity.replica }.map(present), last: last,
      madeAt: now, term: term,
      membership: Membership(voters: [replica], contexts: [replica: member.encoded()]))
  }

  /// The last entry in the folder.
  package var last: EntryID {
    let snapshot = state.snapshot?.last ?? .zero
    guard let entry = state.entries.last?.id, entry.index > snapshot.index else { return snapshot }
    return entry
  }

  /// The number of the newest membership in the folder.
  var membershipNumber: UInt64 {
    let entry = (state.storedMemberships + state.entries).last { $0.kind == .membership }
    let index = entry?.index ?? state.snapshot?.membershipIndex ?? .zero
    return GroupRecord.number(ofMembershipAt: index.rawValue, recoveries: last.term.recoveries)
  }

  private var lastTerm: Term { max(last.term, state.hardState.term) }
}
