import Basics
import Clerk
import Raft
import ShardKV
import ShardMap
import Wire

/// Something that a service has learned about its group, and that its replica must report or cannot
/// continue with.
package enum GroupFinding: Hashable, Sendable {
  case warning(String)
  /// The group continues without this replica, for this reason.
  case superseded(String)
  /// No replica of the group can continue, for this reason.
  case dissolved(String)
  /// Like `dissolved`, because the group had shards and this leader knows of none. That holds only
  /// if no other replica has led the group in the meantime.
  case createdAgain(String)
}

/// What a group does not know that was recovered from one replica or continues from copies of its
/// folders: configurations, and steps of migrations that only the lost data contained.
struct Aftermath: Sendable {
  /// What released versions have left behind in the data.
  var mixedKeys = MixedKeys()
  var orphans = OrphanShards()
  /// The time between two searches for shards that no other group may ever ask for again.
  static let pause = 1_000 * nanosecondsPerMillisecond
  /// How long this group may keep a shard for its new owner before the first search. The owner
  /// usually asks for the deletion long before.
  static let frozenPause = 10_000 * nanosecondsPerMillisecond
  /// How long a group that has only restarted waits for the controllers before it serves clients,
  /// and how long for shards of other groups, if it cannot adopt later configurations before.
  static let restartPatience = 3_000 * nanosecondsPerMillisecond
  static let followingPatience = 5_000 * nanosecondsPerMillisecond
  /// How often a group registers again while no configuration contains it.
  static let registrationPause = 10_000 * nanosecondsPerMillisecond

  /// Why the replica must first find out what the group did after its last entry.
  enum Cause: Hashable, Sendable {
    /// The group was recovered from this replica.
    case recovery
    /// The group continues from copies of its folders.
    case copies
    /// The group has restarted. Its disks may have been restored as a whole, which leaves no trace.
    /// It waits until this time, in monotonic nanoseconds; `hasAnswer`: it knows that there are
    /// later configurations.
    case restart(until: UInt64, hasAnswer: Bool)
  }

  /// `nil`: the group may serve clients.
  var cause: Cause?
  var findings: [GroupFinding] = []
  /// Reports about shards that nobody has any more, until the group has committed to go on without
  /// them.
  var lostShards: [ShardID: GroupFinding] = [:]
  /// What this group had of each shard, in case the source has no data any more.
  var kept: [ShardID: KeptShard] = [:]
  /// The revision above which those of this group continue; `nil`: not chosen yet.
  var leastRevision: UInt64?
  /// When to search again, in monotonic nanoseconds.
  var nextLook: UInt64 = 0
  var nextRegistration: UInt64 = 0
}

extension ShardGroupService {
  package var isBehind: Bool {
    get { aftermath.cause != nil }
    set { aftermath.cause = newValue ? .recovery : nil }
  }

  package mutating func catchUp(isCertain: Bool, now: UInt64) {
    guard aftermath.cause == nil else { return }
    let end = now + Aftermath.restartPatience
    aftermath.cause = isCertain ? .copies : .restart(until: end, hasAnswer: false)
    nextPoll = 0
  }

  /// The controllers may be down, too, and a group that has only restarted does not depend on them.
  mutating func endPatience(now: UInt64) {
    if case .restart(let until, _) = aftermath.cause, now >= until { endCatchingUp() }
  }

  private mutating func endCatchingUp() {
    aftermath.cause = nil
    aftermath.kept = aftermath.kept.filter { machine.awaitsData($0.key) }
  }

  package var isRebuilt: Bool {
    get { false }
    set {}
  }

  package mutating func takeFindings() -> [GroupFinding] {
    if aftermath.findings.isEmpty { return [] }
    defer { aftermath.findings = [] }
    return aftermath.findings
  }

  /// Asks the owners of the shards that this group still keeps for them whether they have all data.
  /// They may have asked for the deletion before, and do not repeat that.
  mutating func leftovers(_ leader: LeaderContext) -> [BackgroundRequest] {
    let frozen = machine.frozen
    guard !frozen.isEmpty else {
      aftermath.nextLook = leader.now.monotonic + Aftermath.frozenPause
      return []
    }
    guard isBehind || leader.now.monotonic >= aftermath.nextLook else { return [] }
    aftermath.nextLook = leader.now.monotonic + Aftermath.pause
    let configuration = machine.configuration
    return frozen.compactMap { shard, left in
      let owner = configuration.owner(of: shard)
      guard let record = configuration.groups[owner], owner != identity.group else { return nil }
      return BackgroundRequest(
        key: .leftover(shard, left: left), operation: .toGroup(owner, record, .openSession(shard)),
        term: leader.term)
    }
  }

  /// Applies what other groups and the controllers know better than a group that has forgotten it.
  ///
  /// - Returns: commands to propose; `nil`: the answer has its usual meaning.
  mutating func learn(
    _ request: BackgroundRequest, _ outcome: ClerkOutcome
  ) -> [ShardGroupMachine.Command]? {
    guard case .reply(let reply) = outcome else { return nil }
    switch (request.key, reply) {
    case (.configuration, _): return learn(of: request, reply)
    case (.leftover(let shard, let left), .session): return giveUp(shard, left)
    case (.leftover(let shard, let left), .refused(.wrongGroup(let number, let next))):
      // This group has had the shard, and has passed it on.
      let assignment = machine.configuration.shards[shard.index]
      guard number >= assignment.since, next?.group != assignment.owner else { return [] }
      return giveUp(shard, left)
    // A source deletes a shard only after this group has committed all of it.
    case (.pull(let shard, let left), .refused(.invalid)):
      guard case .toGroup(let source, _, .shardData(_, _, let cursor)) = request.operation,
        machine.awaits(shard, left: left, cursor: cursor)
      else { return [] }
      return [arrive(shard, left, without: source)]
    default: return nil
    }
  }

  private mutating func giveUp(_ shard: ShardID, _ left: ConfigNumber)
    -> [ShardGroupMachine.Command]
  {
    // Unless it is known that the shard did not come back.
    if isBehind { aftermath.kept[shard] = machine.keep(shard) }
    return [.deleteShard(shard, left: left)]
  }

  /// The source has deleted the shard, because this group had all of it before it lost data.
  private mutating func arrive(
    _ shard: ShardID, _ left: ConfigNumber, without source: GroupID
  ) -> ShardGroupMachine.Command {
    if aftermath.kept[shard] == nil {
      aftermath.kept[shard] = machine.keep(shard)
    }
    guard let kept = aftermath.kept[shard] else {
      fatalError("invariant broken: shard \(shard) is awaited, but the layout does not contain it")
    }
    aftermath.lostShards[shard] = .warning(
      "shard \(shard) had arrived from group \(source) before this group was recovered or "
        + "restored from copies, and group \(source) has deleted it since. \(kept.keys) of its "
        + "keys are still here; the others are lost")
    return .installChunk(
      shard, left: left,
      bytes: machine.chunk(of: shard, left: left, from: kept, bytesMax: settings.shardChunkBytes))
  }

  /// Reports the shards that the group has committed to serve without their lost data. A leader
  /// that was replaced without knowing it may be wrong about them, but can commit nothing.
  mutating func tellLostShards() {
    for shard in aftermath.lostShards.keys.sorted() where !machine.awaitsData(shard) {
      if let finding = aftermath.lostShards.removeValue(forKey: shard) {
        aftermath.findings.append(finding)
      }
      aftermath.kept[shard] = nil
    }
  }

  /// Applies an answer of the controllers: whether the group was recovered without this replica,
  /// and which configurations exist.
  private mutating func learn(
    of request: BackgroundRequest, _ reply: Reply.Body
  ) -> [ShardGroupMachine.Command]? {
    var isNewest = false
    if case .configuration(let configuration, _) = reply {
      if let reason = successor(request.term, in: configuration) {
        aftermath.findings.append(.superseded(reason))
        return []
      }
      if let reason = rejection(in: configuration) {
        let isEmpty = machine.configuration.number == .zero
        aftermath.findings.append(isEmpty ? .createdAgain(reason) : .dissolved(reason))
        return []
      }
      registerAgain(ifUnknownIn: configuration)
      // Controllers that know fewer configurations are about to take them back from the groups.
      isNewest =
        configuration.number == machine.configuration.number
        && request.asksForNewest(than: configuration.number)
    } else if case .done = reply {
      if machine.configuration.record(of: identity.group) == nil {
        registerAgain(ifUnknownIn: machine.configuration)
      }
      isNewest = true
    }
    guard let cause = aftermath.cause else { return nil }
    if case .restart(_, let hasAnswer) = cause {
      if isNewest {
        endCatchingUp()
      } else if !hasAnswer, case .configuration = reply {
        let end = now.monotonic + Aftermath.followingPatience
        aftermath.cause = .restart(until: end, hasAnswer: true)
      }
      return nil
    }
    // The group that copies a shard may have changes that are missing here. It would then skip new
    // changes that get the same numbers.
    let lent = machine.lent
    if !lent.isEmpty { return lent.map { .endLending($0.shard, ticket: $0.ticket) } }
    if isNewest {
      if level.hasUniqueRevisions, let command = raiseRevisions() { return [command] }
      endCatchingUp()
    }
    return nil
  }

  /// Lets revisions continue above those that clients may have seen, and which are lost.
  /// - Returns: `nil` when they do.
  private mutating func raiseRevisions() -> ShardGroupMachine.Command? {
    let least =
      aftermath.leastRevision ?? machine.highestRevision + ShardGroupMachine.lostRevisionsMax
    aftermath.leastRevision = least
    guard !machine.givesRevisions(above: least) else { return nil }
    return .raiseRevisions(0..<identity.layout.shardCount, above: least)
  }

  /// Registers again, because recovered controllers may have forgotten this group's registration.
  private mutating func registerAgain(ifUnknownIn configuration: Configuration) {
    guard let registered else { return }
    if let known = configuration.record(of: identity.group) {
      if known.membershipIndex < registered.record.membershipIndex { self.registered = nil }
      return
    }
    let isMember = machine.configuration.record(of: identity.group) != nil
    guard now.monotonic >= aftermath.nextRegistration else { return }
    if isMember || aftermath.nextRegistration > 0 { self.registered = nil }
    aftermath.nextRegistration =
      now.monotonic + (isMember ? Aftermath.pause : Aftermath.registrationPause)
  }

  /// The newest configuration that this group knows.
  var newestConfiguration: Configuration {
    guard let newest = copies.newest, newest.number >= machine.configuration.number else {
      return machine.configuration
    }
    return newest
  }

  /// Why this replica does not belong to the group that the controllers know; `nil`: it does.
  private func successor(_ term: Term, in configuration: Configuration) -> String? {
    guard let record = configuration.record(of: identity.group),
      record.identity == identity.groupIdentity
    else { return nil }
    let isOther = !record.replicas.contains { $0.id == identity.replica }
    guard
      record.recoveries > term.recoveries
        || aftermath.cause == .recovery && record.recoveries == term.recoveries && isOther
    else { return nil }
    let places = record.replicas.map(\.peer).joined(separator: ", ")
    return "group \(identity.group) was recovered without this replica, and now consists of "
      + "\(places). Delete this folder, and create one for a new replica with 'shardkv-server init "
      + "--join'"
  }
}

extension BackgroundRequest {
  /// Whether a request for the configuration after this one must be answered with the newest one.
  fileprivate func asksForNewest(than number: ConfigNumber) -> Bool {
    switch operation {
    case .query(let asked), .report(let asked, _): asked.map { number < $0 } ?? true
    default: false
    }
  }
}
