import Basics
import Clerk
import NodeParts
import Ports
import Raft
import Services
import ShardMap
import Wire

/// The search for the leader of this replica's group, while no leader has found the replica.
struct GroupSearch: Sendable {
  /// Between two searches, and the time limit for each answer, in nanoseconds.
  static let pause = 1_000 * nanosecondsPerMillisecond
  /// So many searches in vain are normal while a group starts.
  static let searchesMax = 10

  /// Open requests.
  private var open: Set<OperationID> = []
  private var search: LeaderSearch?
  /// Whether a replica has answered that has data.
  private var hasFoundData = false
  private var searches = 0
  /// When the next request is due, in monotonic nanoseconds; 0: no search has begun.
  private(set) var nextAt: UInt64 = 0
  /// Why this replica does not belong to its group yet, in words.
  private(set) var obstacle: String?

  /// The replica counts as a member. Most elections are over before the first request.
  mutating func end() { if nextAt > 0 { self = GroupSearch() } }

  /// - Returns: whether a request is due.
  mutating func isDue(now: UInt64) -> Bool {
    if nextAt == 0 { nextAt = now + Self.pause }
    return open.isEmpty && now >= nextAt
  }

  var isWaiting: Bool { !open.isEmpty }

  mutating func begin(_ group: GroupID, _ addresses: [String]) {
    hasFoundData = false
    searches += 1
    search = LeaderSearch(of: group, among: addresses)
  }

  /// The addresses to ask next; empty: the search has ended, and ``take(now:)`` has its result.
  mutating func next() -> [String] { search?.next() ?? [] }

  mutating func ask(_ operation: OperationID) { open.insert(operation) }

  /// Takes an answer, unless its search has ended.
  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    guard open.remove(operation) != nil else { return }
    switch outcome {
    case .reply(.status(let status)):
      search?.hear(status)
      if status.lastIndex > .zero { hasFoundData = true }
    case .reply(.configuration(let configuration, _)): search?.hear(configuration)
    default: break
    }
  }

  var isRunning: Bool { search != nil }

  /// Ends a search.
  mutating func take(now: UInt64) -> MembershipReport? {
    defer { search = nil }
    nextAt = now + Self.pause
    return search?.roster
  }

  /// - Returns: the reason if it is new.
  mutating func wait(for reason: String?) -> String? {
    defer { obstacle = reason }
    return reason == obstacle ? nil : reason
  }

  /// Why a replica without data waits although no leader was found; `nil`: it is too early to say.
  /// - Parameter exists: whether the group is known to have had data.
  func silence(_ group: GroupID, exists: Bool) -> String? {
    guard searches > Self.searchesMax else { return nil }
    let party = group == .none ? "the controllers have" : "group \(group) has"
    return exists || hasFoundData
      ? "\(party) no leader. If most of the replicas have lost their data folders, nothing is "
        + "created in their place: see docs/guides/disaster-recovery.md"
      : "\(party) no leader: a group begins when all its first replicas run"
  }
}

extension Node {
  /// Whether this replica cannot count on being found by its group.
  private var isOutside: Bool {
    raft.leader == nil || !raft.membership.isVoter(identity.replica)
  }

  /// Whether a dismissed replica can start again under another id: it may do this by itself, and
  /// has nothing that could be lost.
  package var canTakeNewID: Bool {
    settings.places != nil && !identity.isJoiner && raft.lastIndex == .zero
  }

  /// When to search the group again, in monotonic nanoseconds.
  var groupSearchDeadline: UInt64 {
    guard settings.places != nil, isOutside, !roster.search.isWaiting else { return .max }
    return roster.search.nextAt
  }

  /// Asks the other replicas which members the group has, and acts on the leader's answer.
  mutating func searchGroup() {
    guard let places = settings.places, effects.stop == nil else { return }
    guard isOutside, !succession.isDraining else { return roster.search.end() }
    guard roster.search.isDue(now: now.monotonic) else { return }
    if !roster.search.isRunning {
      let known = roster.members.map(\.address.peer) + places.members
      roster.search.begin(
        identity.group, Set(known).filter { $0 != roster.ownAddress.peer }.sorted())
      if identity.group != .none { ask(.query(nil)) }
    }
    let addresses = roster.search.next()
    if addresses.isEmpty { return finishSearch(places) }
    for address in addresses {
      ask(.status(address: address))
    }
  }

  private mutating func ask(_ operation: ClerkOperation) {
    roster.search.ask(
      clerk.submit(
        operation, for: .groupSearch, deadline: now.monotonic + GroupSearch.pause, now: now))
  }

  private mutating func finishSearch(_ places: GroupPlaces) {
    let own = identity.replica
    guard let report = roster.search.take(now: now.monotonic) else {
      return tell(
        raft.lastIndex == .zero
          ? roster.search.silence(identity.group, exists: identity.isJoiner) : nil)
    }
    // Its addition may have been cut off the log together with other entries of a former leader.
    let isNew = identity.isJoiner && !raft.membership.isVoter(own)
    guard isNew || report.isLearner(own) else {
      // An older leader may not know of a member that was added later.
      guard !report.includes(own), report.leader.isMembershipSettled,
        report.leader.membershipIndex > raft.membershipIndex
      else { return tell(nil) }
      return leave(
        because: "replica \(own) is no longer a member of group \(identity.group): this folder is "
          + "old. Delete it, and create one for a new replica with 'shardkv-server init --join'")
    }
    let replacement = SelfReplacement(
      roster.ownAddress, at: places.own, silenceMin: places.silenceMin)
    switch replacement.next(report) {
    case .done: tell(nil)
    case .wait(let reason), .impossible(let reason): tell(reason)
    case .ask(let command):
      effects.rarePaths.insert(.replacedItself)
      tell(nil)
      effects.events.append(
        LogEvent(.info, "asks the group to replace the lost replica at \(places.own) by this one"))
      let record = GroupRecord(
        identity: identity.groupIdentity, membershipIndex: report.leader.membershipNumber,
        replicas: report.leader.replicas)
      ask(.membership(identity.group, identity.group == .none ? nil : record, command))
    }
  }

  private mutating func tell(_ reason: String?) {
    guard let reason = roster.search.wait(for: reason) else { return }
    effects.events.append(LogEvent(.warning, "this replica waits: \(reason)"))
  }
}
