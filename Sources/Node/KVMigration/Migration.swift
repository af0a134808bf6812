import KVBasics
import KVClerk
import KVJournal
import KVRaftMessages
import KVShardCommands
import KVShardMap
import KVWire
import ShardKV

/// How a shard group follows the controllers: it registers, asks for configurations, fetches the
/// shards that it gets, and has their sources delete them. The steps that are done are in the
/// group's state; this value decides the next ones. Times are monotonic nanoseconds.
package struct Migration: Sendable {
  package typealias Command = ShardCommand

  /// See the settings of a node with the same names.
  package struct Settings: Sendable {
    let pollMilliseconds: UInt64
    let shardChunkBytes: Int
    let moveRate: UInt64
    /// Whether Redis clients send changes of the shared state to each group themselves.
    package var expectsRepeats: Bool = false

    package init(pollMilliseconds: UInt64, shardChunkBytes: Int, moveRate: UInt64) {
      self.pollMilliseconds = pollMilliseconds
      self.shardChunkBytes = shardChunkBytes
      self.moveRate = moveRate
    }
  }

  private let identity: ReplicaIdentity
  package var settings: Settings
  /// The feature level of the group.
  package var level = FeatureLevel.zero
  private var registration: Registration
  private var poll = ConfigurationPoll() { didSet { schedule() } }
  private var controllers: ControllerHistory
  private var copies: ShardCopies { didSet { schedule() } }
  private var orphans = OrphanShards()
  private var shared = SharedStateSync()
  package var recovery = RecoveryState() { didSet { isBehind = recovery.cause != nil } }
  private var activity = ClientActivity()
  /// Whether this node has time left.
  package var hasIdleTime = false
  /// The term of the latest requests.
  private var term = Term.zero
  /// What the operator or the node must learn. The owner takes it.
  package var findings: [GroupFinding] = []

  // Stored, because each turn reads them.

  /// When time alone may cause new requests.
  package private(set) var nextRequests: UInt64 = 0
  /// Whether the next requests must not wait, because no group may be serving a moving shard.
  package private(set) var isUrgent = false
  /// Whether clients must wait until the group has found out what it has forgotten.
  package private(set) var isBehind = false

  package init(_ identity: ReplicaIdentity, _ settings: Settings) {
    self.identity = identity
    self.settings = settings
    registration = Registration(group: identity.group)
    controllers = ControllerHistory(group: identity.group)
    copies = ShardCopies(group: identity.group)
  }

  private mutating func schedule() { nextRequests = min(poll.next, copies.nextAsk) }

  // Facts.

  /// How much clients need this node.
  package var load: ClientLoad { !activity.isBusy ? .none : hasIdleTime ? .light : .heavy }
  /// The groups whose data was given up.
  package var givenUp: Set<GroupIdentity> { orphans.givenUp }

  /// The eviction policies that the group must change to; `nil`: it keeps its own.
  package func nextEviction(_ machine: ShardGroupMachine) -> DatedPolicies? {
    guard let goal = copies.newest?.goal else { return nil }
    let wanted: DatedPolicies = DatedPolicies(
      goal.eviction.mapValues { $0.level <= level ? $0 : $0.substitute },
      changedAt: level.datesEviction ? goal.evictionChangedAt : 0
    ).limited(by: machine.datedEviction)
    return wanted == machine.datedEviction ? nil : wanted
  }

  /// The newest configuration that this group knows. Until this leader has heard the controllers'
  /// goal, it knows only the eviction policies of it.
  package func newestConfiguration(_ machine: ShardGroupMachine) -> Configuration {
    if let newest = copies.newest, newest.number >= machine.configuration.number { return newest }
    var applied: Configuration = machine.configuration
    applied.goal.eviction = machine.evictionPolicies
    return applied
  }

  /// Adds notices and the progress of copies to a leader's status.
  package func report(to status: inout NodeStatus, _ machine: ShardGroupMachine) {
    status.notices += controllers.notices + recovery.notices
    if status.controllers.configuration != nil {
      status.controllers.configuration = newestConfiguration(machine)
    }
    status.copies = copies.reports(machine)
  }

  // Events.

  /// An entry with a configuration or a step of a migration was applied.
  package mutating func noteStep(_ machine: ShardGroupMachine) {
    // More configurations may follow, and the controllers must learn that this one is in force.
    if controllers.notesAdoption(of: machine.configuration.number) { poll.askNow() }
    findings += recovery.takeLostShards(machine)
    poll.add(machine.finishedMoves)
    isUrgent = true
  }

  /// The shared state has changed, for which a shard may be waiting.
  package mutating func noteMerge() { isUrgent = true }

  /// Another group has a configuration that this one does not know yet, and waits for a shard.
  package mutating func hurry(to number: ConfigNumber) {
    poll.noteTaker(at: number)
    isUrgent = true
  }

  /// The group may have forgotten configurations and moves. `isCertain`: it continues from copies.
  package mutating func catchUp(isCertain: Bool, now: UInt64) {
    if recovery.begin(isCertain: isCertain, now: now) { poll.askNow() }
  }

  /// Whether the group was recovered from this replica, and has not caught up yet.
  package mutating func noteRecovery(isBehind: Bool) { recovery.cause = isBehind ? .recovery : nil }

  package mutating func endLeading() { recovery.endLeading() }

  /// Takes the number of all requests of clients so far, and the loads if they must be reported.
  package mutating func noteTraffic(operations: UInt64, loads: [ShardLoad]?, now: UInt64) {
    poll.loads = loads ?? poll.loads
    activity.note(operations, now: now)
  }

  // The leader's next steps.

  /// The commands that the leader proposes without asking anybody.
  package func proposals(_ machine: ShardGroupMachine, _ leader: LeaderContext) -> [Command] {
    copies.commands(machine, nonce: leader.nonce) + orphans.endedMigrations(machine)
  }

  /// The requests to the controllers and to other groups.
  package mutating func requests(
    _ machine: ShardGroupMachine, _ leader: LeaderContext, _ random: inout SeededGenerator
  ) -> [BackgroundRequest] {
    let now = leader.now.monotonic
    isUrgent = false
    recovery.expire(machine, now: now)
    if leader.health != nil || term != leader.term { poll.health = leader.health }
    if term != leader.term {
      term = leader.term
      copies.begin()
      orphans.begin()
      shared = SharedStateSync()
      registration.beginTerm(now: now)
    }
    var operations: [(BackgroundRequest.Key, ClerkOperation)] = []
    // Controllers that replace lost ones cannot tell a group what it missed before they have asked.
    if !isBehind || registration.areControllersUnaware, let request = registration.request(leader) {
      operations.append((.registration, request))
    }
    let pause = Int(settings.pollMilliseconds * nanosecondsPerMillisecond)
    if poll.begin(now: now, pause: pause, &random) {
      operations.append((.configuration, configurationRequest(machine, leader.shardRoom)))
    }
    if level.allowsShardCopies {
      operations += copies.questions(machine, leader, pace: pace).map { (.copy($0), $1) }
    }
    if level.versionsSharedState {
      operations += shared.requests(machine, givenUp: givenUp, now: now)
    }
    func request(_ key: BackgroundRequest.Key, _ operation: ClerkOperation) -> BackgroundRequest {
      BackgroundRequest(key: key, operation: operation, term: leader.term)
    }
    let leftovers = recovery.leftovers(machine, leader)
    return operations.map(request) + leftovers
      + machine.duties().compactMap { operation(for: $0, now: now) }.map(request)
  }

  private mutating func configurationRequest(_ machine: ShardGroupMachine, _ room: ShardRoom)
    -> ClerkOperation
  {
    let present = machine.configuration.number
    let wanted = controllers.wanted(present: present, next: machine.wantedConfiguration)
    // A group without any configuration has no level yet, but must say who it is.
    guard level.allowsShardCopies || present == .zero else { return .query(wanted) }
    let (moves, loads) = poll.takeNews()
    var report: GroupReport = GroupReport(
      group: identity.group, identity: identity.groupIdentity, level: level,
      ready: copies.ready(machine), finished: moves, loads: loads, known: copies.fingerprint,
      follows: present)
    (report.health, report.isRecovering) = (poll.health, recovery.cause == .recovery)
    report.addFacts(of: machine, beyond: copies.newest, room: room)
    return .report(wanted, report)
  }

  /// What to ask because of a shard that arrives here; `nil`: nothing now.
  private func operation(for duty: Duty, now: UInt64) -> (BackgroundRequest.Key, ClerkOperation)? {
    switch duty {
    case .pull(let shard, let left, _, let record, _) where orphans.isGivenUp(record):
      guard level.allowsGivingUpData else { return nil }
      return (.orphan(shard, left: left), orphans.question(shard, left: left))
    case .pull(let shard, let left, let group, let record, let cursor):
      if copies.rests(shard, now: now) { return nil }
      if level.versionsSharedState, !shared.mayPull(from: group, left: left) { return nil }
      let request = ClerkOperation.toGroup(
        group, record, .shardData(shard, left: left, cursor: cursor))
      return (.pull(shard, left: left), request)
    case .requestDeletion(let shard, let left, let group, let record):
      if orphans.isGivenUp(record) { return nil }
      return (
        .deletion(shard, left: left), .toGroup(group, record, .deleteShard(shard, left: left))
      )
    }
  }

  // Answers.

  /// Takes the outcome of a request, and returns the commands to propose. `clock` is the present
  /// time of the group's clock.
  package mutating func finished(
    _ request: BackgroundRequest, _ outcome: ClerkOutcome, _ machine: ShardGroupMachine,
    now: UInt64, clock: UInt64
  ) -> [Command] {
    switch (request.key, outcome) {
    case (.copy(let shard), _):
      return copy(shard, outcome, machine, askedAt: request.begunAt, now: now, clock: clock)
    case (.orphan(let shard, let left), _):
      guard let command = orphans.answered(shard, left: left, outcome, machine) else { return [] }
      if case .startEmpty = command {
        findings.append(
          .warning("shard \(shard) starts empty, because the group that had its data was given up"))
      }
      return [command]
    case (.sharedState, _), (.sharedComparison, _):
      guard let news = shared.finished(request, outcome, machine) else { return [] }
      return [.share(.merge(news, expectsRepeats: settings.expectsRepeats))]
    case (.configuration, .reply(let reply)):
      if case .report(_, let sent) = request.operation, sent.health == poll.health {
        poll.health = nil
      }
      return follow(reply, request, machine, now: now)
    case (.registration, .reply(.done)):
      if case .register(_, let record) = request.operation {
        registration.confirm(record, term: request.term)
      }
      return []
    case (.pull(let shard, let left), .reply(.shardChunk(let bytes))):
      return install(bytes, of: shard, left: left, machine, now: now, clock: clock)
    // A source deletes a shard only after this group has committed all of it.
    case (.pull(let shard, let left), .reply(.refused(.invalid))):
      guard case .toGroup(let source, _, .shardData(_, _, let cursor)) = request.operation,
        machine.awaits(shard, left: left, cursor: cursor)
      else { return [] }
      let bytesMax = settings.shardChunkBytes
      return [recovery.arrive(shard, left: left, without: source, machine, bytesMax: bytesMax)]
    case (.deletion(let shard, let left), .reply(.done)):
      return [.confirmDeleted(shard, left: left)]
    case (.leftover(let shard, let left), .reply(.session)):
      return [recovery.giveUp(shard, left: left, machine)]
    case (.leftover(let shard, let left), .reply(.refused(.wrongGroup(let number, let next)))):
      // That group has had the shard, and has passed it on.
      let assignment = machine.configuration.shards[shard.index]
      guard number >= assignment.since, next?.group != assignment.owner else { return [] }
      return [recovery.giveUp(shard, left: left, machine)]
    default: return []
    }
  }

  private var pace: CopyPace {
    let ordered = copies.newest?.goal.moveRate ?? 0
    return CopyPace(rate: ordered > 0 ? ordered : settings.moveRate, load: load)
  }

  /// The entries for a part of a shard that its owner still serves.
  private mutating func copy(
    _ shard: ShardID, _ outcome: ClerkOutcome, _ machine: ShardGroupMachine, askedAt: UInt64,
    now: UInt64, clock: UInt64
  ) -> [Command] {
    let readyCount = copies.ready(machine).count
    let chunks = copies.answered(
      shard, outcome, machine, pace: pace, askedAt: askedAt, now: now, clock: clock, level: level)
    if copies.ready(machine).count > readyCount { poll.askNow() }
    return chunks.map { .installChunk(shard, left: .zero, bytes: $0) }
  }

  /// The entry for a chunk of a frozen shard; none if the group cannot take it.
  private mutating func install(
    _ chunk: [UInt8], of shard: ShardID, left: ConfigNumber, _ machine: ShardGroupMachine,
    now: UInt64, clock: UInt64
  ) -> [Command] {
    let isTooNew = ShardGroupMachine.isTooNew(chunk, for: level)
    guard !isTooNew, let fitting = try? machine.fitted(chunk, of: shard, left: left, clock: clock)
    else {
      copies.rest(shard, now: now)
      findings.append(
        .warning(
          isTooNew
            ? "shard \(shard) cannot arrive: \(ShardCopies.needsUpgrade)"
            : "a part of shard \(shard) arrived damaged, and is requested again"))
      return []
    }
    return [.installChunk(shard, left: left, bytes: fitting)]
  }

  /// Takes the controllers' answer to the request for a configuration.
  private mutating func follow(
    _ reply: Reply.Body, _ request: BackgroundRequest, _ machine: ShardGroupMachine, now: UInt64
  ) -> [Command] {
    let own = machine.configuration
    var theirs: Configuration?
    var isNewest = false
    if case .configuration(let configuration, _, _) = reply {
      if let finding = GroupFinding(
        dismissing: identity, in: configuration, own: own.number, term: request.term,
        isSurvivor: recovery.cause == .recovery)
      {
        findings.append(finding)
        return []
      }
      registration.repeatIfUnknown(in: configuration, own: own, now: now)
      // Controllers that know fewer configurations are about to take them back from the groups.
      isNewest = configuration.number == own.number && request.getsNewest(configuration)
      theirs = configuration
    } else if case .done = reply {
      if own.record(of: identity.group) == nil {
        registration.repeatIfUnknown(in: own, own: own, now: now)
      }
      isNewest = true
    }
    if let commands = recovery.catchUp(
      isNewest: isNewest, hasConfiguration: theirs != nil, machine, level: level, now: now)
    {
      return commands
    }
    if let theirs {
      guard let next = successor(from: theirs, request, machine, now: now),
        let adoption = adopt(next, machine, now: now)
      else { return [] }
      guard level.versionsSharedState else { return [adoption] }
      return SharedStateSync.commands(before: next, machine) + [adoption]
    }
    if isNewest {
      controllers.confirm()
      expectReadyShards(machine, now: now)
    }
    return []
  }

  /// The configuration that follows from the controllers' answer; `nil`: none now.
  private mutating func successor(
    from given: Configuration, _ request: BackgroundRequest, _ machine: ShardGroupMachine,
    now: UInt64
  ) -> Configuration? {
    orphans.givenUp = given.givenUp
    if case .report(_, let report) = request.operation, report.level.allowsShardCopies {
      registration.hasReported = true
    }
    let isNewest = request.getsNewest(given)
    switch controllers.compare(
      given, isNewest: isNewest, with: machine.configuration, hasForgotten: recovery.hasLostData)
    {
    case .shared(let next):
      // Only the newest configuration has a goal.
      if case .report = request.operation, isNewest, next == given { copies.learn(given) }
      return next
    case .unclear: poll.askSoon(now: now)
    case .other: if let news = controllers.takeNews() { findings.append(.warning(news)) }
    }
    return nil
  }

  /// The command that adopts a configuration; `nil`: none now.
  private mutating func adopt(_ next: Configuration, _ machine: ShardGroupMachine, now: UInt64)
    -> Command?
  {
    let kept = machine.keptShards(
      returningIn: next, givenUp: level.allowsGivingUpData ? orphans.givenUp : [])
    guard machine.canAdopt(next, keeping: kept) else {
      controllers.isAskedForPresent = next.number > machine.configuration.number
      expectReadyShards(machine, now: now)
      return nil
    }
    if poll.waitsForTaker(next, machine, now: now) {
      poll.askSoon(now: now)
      return nil
    }
    return kept.isEmpty ? .adopt(next) : .adoptKeeping(next, kept)
  }

  /// The controllers are about to give this group the shards that it has reported as ready.
  private mutating func expectReadyShards(_ machine: ShardGroupMachine, now: UInt64) {
    if !copies.ready(machine).isEmpty { poll.askSoon(now: now) }
  }
}
