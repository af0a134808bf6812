import KVBasics
import KVClerk
import KVJournal
import KVRaftMessages
import KVShardMap

/// Keeps the controllers' record of this group up to date. Times are monotonic nanoseconds.
struct Registration: Sendable {
  /// How long a group delays its registration, after which it may get shards at any moment, until
  /// the controllers know its feature level and its configurations. Otherwise they would move
  /// shards to it in the old way, or decide without its knowledge.
  private static let introductionTimeout = 500 * nanosecondsPerMillisecond
  /// How often a group registers again while no configuration contains it: as a member, and
  /// otherwise.
  private static let memberPause = 1_000 * nanosecondsPerMillisecond
  private static let strangerPause = 10_000 * nanosecondsPerMillisecond

  private let group: GroupID
  /// The last registration and its term; a new leader registers again.
  private var registered: (term: Term, record: GroupRecord)?
  /// Whether the controllers have got a report.
  var hasReported = false
  /// Whether their last answer was a configuration from before this group joined, although
  /// they have no later one.
  private(set) var areControllersUnaware = false
  private var introducedAt: UInt64 = 0
  private var nextRepeat: UInt64 = 0

  init(group: GroupID) { self.group = group }

  mutating func beginTerm(now: UInt64) { introducedAt = now + Self.introductionTimeout }

  /// The request to send now; `nil`: none.
  func request(_ leader: LeaderContext) -> ClerkOperation? {
    guard let record = leader.record, hasReported || leader.now.monotonic >= introducedAt,
      registered?.term != leader.term || registered?.record != record
    else { return nil }
    return .register(group, record)
  }

  mutating func confirm(_ record: GroupRecord, term: Term) { registered = (term, record) }

  /// Registers again, because recovered controllers may have forgotten the registration.
  mutating func repeatIfUnknown(in theirs: Configuration, own: Configuration, now: UInt64) {
    areControllersUnaware = theirs.number < own.number && theirs.record(of: group) == nil
    guard let registered else { return }
    if let known = theirs.record(of: group) {
      if known.membershipIndex < registered.record.membershipIndex { self.registered = nil }
      return
    }
    let isMember = own.record(of: group) != nil
    guard now >= nextRepeat else { return }
    if isMember || nextRepeat > 0 { self.registered = nil }
    nextRepeat = now + (isMember ? Self.memberPause : Self.strangerPause)
  }
}

extension GroupFinding {
  /// Why a replica cannot continue after the controllers have sent `theirs`; `nil`: it can.
  /// - Parameters:
  ///   - own: the number of the configuration that the group uses.
  ///   - isSurvivor: whether the group was recovered from this replica, and has not caught up.
  init?(
    dismissing identity: ReplicaIdentity, in theirs: Configuration, own: ConfigNumber, term: Term,
    isSurvivor: Bool
  ) {
    let group = identity.group
    if let record = theirs.record(of: group), record.identity == identity.groupIdentity,
      record.recoveries > term.recoveries
        || isSurvivor && record.recoveries == term.recoveries
          && !record.replicas.contains(where: { $0.id == identity.replica })
    {
      let places = record.replicas.map(\.peer).joined(separator: ", ")
      self = .superseded(
        "group \(group) was recovered without this replica, and now consists of \(places)")
    } else if !theirs.givenUp.contains(identity.groupIdentity) {
      return nil
    } else if own == .zero {
      self = .createdAgain(
        "group \(group) was created again: the controllers know that a group with the same ids had "
          + "shards, and this folder does not contain their data. If a folder of the old group "
          + "still exists, start its replicas from it. Otherwise delete this folder, give up the "
          + "data with 'shardkv-cli leave \(group) --give-up-data', and create a new group with a "
          + "number that was not used before")
    } else {
      self = .dissolved(
        "the data of group \(group) was given up, and its shards belong to other groups now. This "
          + "folder stays as it is: delete it when you no longer need it")
    }
  }
}
