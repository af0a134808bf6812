import KVBasics

/// The state of the replica that a front must know before clients can start requests.
package struct ReplicaState: Sendable {
  /// The free disk space and memory of the group.
  package enum Room: Sendable {
    case enough
    /// This replica has too little, but another one may have enough and become the leader, so
    /// writes that may make the data grow wait for a moment.
    case sought
    /// Memory is about to be freed, so writes that may make the data grow wait for that.
    case awaited
    case noGrowth
    case noWrites
  }

  package var now: Moment
  package var isLeader = false
  /// `nil`: the group has no leader, as far as known.
  package var leader: ReplicaID?
  /// Changes with the members and their addresses.
  package var membershipRevision: UInt64 = 0
  package var level = FeatureLevel.zero
  /// The index of the last applied entry.
  package var applied: UInt64 = 0
  /// Whether the applied state has contained everything acknowledged at some time since this
  /// process started.
  package var isCaughtUp = false
  /// Whether it contains everything that was acknowledged half a second ago.
  package var isCurrent = true
  /// Whether it is a follower that can answer linearizable reads from its own state.
  package var readsAsFollower = false
  /// Whether the replica is no longer a member of its group.
  package var isRemoved = false
  /// Whether entries that are not applied yet must be read from the disk first.
  package var isReplaying = false
  /// Whether new requests must wait until the next leader is known.
  package var holdsRequests = false
  /// Whether the replica is about to stop.
  package var isDraining = false
  /// Whether transactions that have no locks here yet get none, because no other replica could
  /// finish them after this one has stopped.
  package var refusesLocks = false
  package var room = Room.enough
  /// With ``Room/awaited``, writes of up to so many bytes need not wait.
  package var passingWriteBytes = 0
  /// Whether the limit of active requests is reached.
  package var isOverloaded = false

  package init(now: Moment) { self.now = now }
}
