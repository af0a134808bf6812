import Basics
import Clerk
import Fronts
import Journal
import Metrics
import Raft
import RedisCommands
import RedisFront
import Sessions
import ShardKV
import ShardMap
import StoreRequests
import Wire

extension ShardGroupMachine.Capture: SnapshotCapture {}
extension ShardGroupMachine.Restorer: SnapshotRestorer {}
extension ShardGroupMachine.Pieces: DigestCapture {}

/// A shard group as a node replicates it: its state machine, and the leader's background requests
/// to the controllers and to the groups from which shards arrive.
package struct ShardGroupService: NodeService {
  package var machine: ShardGroupMachine
  package var level = FeatureLevel.zero {
    didSet {
      // Leaders of released versions may have mixed up more keys until now.
      if level > oldValue { aftermath.mixedKeys = MixedKeys() }
    }
  }
  let identity: ReplicaIdentity
  private(set) var settings: NodeSettings
  var now = Moment(monotonic: 0, wall: 0)
  /// The last registration and its term; a new leader registers again.
  var registered: (term: Term, record: GroupRecord)?
  /// When to ask for a newer configuration, in monotonic nanoseconds.
  var nextPoll: UInt64 = 0
  package var nextBackgroundRequests: UInt64 {
    isHurried ? 0 : max(1, min(nextPoll, copies.nextAsk))
  }
  /// Whether a step of a migration was applied. The next one must not wait, since no group may be
  /// serving the shard.
  var isHurried = false
  var copies: ShardCopies
  private var activity = ClientActivity()
  /// Whether the controllers have got a report, and how long the registration waits for that, in
  /// monotonic nanoseconds.
  private var introduction = (hasReported: false, until: UInt64(0))
  /// The newest configuration in which another group waits for a shard of this one.
  private var awaitedAt = ConfigNumber.zero
  /// A configuration that waits for such a group, and the time at which this began.
  private var postponed: (number: ConfigNumber, since: UInt64)?
  /// The term to which ``copies`` belongs.
  private var copyTerm = Term.zero
  /// The loads to report to the controllers next.
  private var loads: [ShardLoad]?
  /// Measurements of a leader since it began to lead.
  var traffic: ShardTraffic?
  /// The counters at the end of this replica's last leadership.
  var measures: ShardMeasures
  /// Finished moves, and how often each will still be reported to the controllers.
  private var finishedMoves: [(move: FinishedMove, tellings: Int)] = []
  var aftermath = Aftermath()
  var controllers = ControllerHistory()
  /// Distributes the requests of many groups over time, which would otherwise coincide after a
  /// common pause.
  var random: SeededGenerator

  var redis: RedisFront
  var directory: ClusterDirectory
  var reading: ReadingInParts
  var orders = ClientOrders()
  /// The value of ``awaitedShards`` when waiting clients were last continued.
  var awaitedShardsSeen = 0

  package init(identity: ReplicaIdentity, settings: NodeSettings) {
    self.identity = identity
    self.settings = settings
    reading = ReadingInParts(settings)
    random = SeededGenerator(seed: identity.replica.rawValue)
    measures = ShardMeasures(shardCount: identity.layout.shardCount)
    copies = ShardCopies(group: identity.group)
    directory = ClusterDirectory(
      identity,
      pause: settings.redis.leaderQuestionMilliseconds * nanosecondsPerMillisecond)
    redis = RedisFront(
      settings.redis, address: directory.ownAddress, replica: identity.replica,
      group: identity.group, identity: identity.groupIdentity, layout: identity.layout)
    machine = ShardGroupMachine(
      group: identity.group, identity: identity.groupIdentity, layout: identity.layout,
      limits: settings.machineLimits, bugs: settings.bugs)
    orders.notifications.inForce = settings.redis.notifications
  }

  package mutating func change(_ settings: NodeSettings) {
    self.settings = settings
    redis.change(settings.redis)
  }

  package mutating func apply(_ entry: Entry) -> Applied<StoreResult> {
    reading.appliedCount &+= 1
    let output = machine.apply(
      index: entry.index.rawValue, stamp: entry.stamp, payload: entry.payload)
    machine.rules = level
    tellEvents()
    if case .done = output {
      isHurried = true
      // More configurations may follow, and the controllers must learn that this one is in force.
      if controllers.notesAdoption(of: machine.configuration.number) { nextPoll = 0 }
      if !aftermath.lostShards.isEmpty { tellLostShards() }
      finishedMoves += machine.finishedMoves.map { ($0, Self.tellingsOfAMove) }
      for move in machine.finishedMoves { traffic?.measures.record(move) }
    }
    return result(of: output, entry)
  }

  /// The leader of the controllers may change, and forget what it has not proposed.
  private static let tellingsOfAMove = 20

  package mutating func advanceClock(to stamp: UInt64) {
    machine.advanceClock(to: stamp)
    tellEvents()
  }

  package mutating func admit(_ body: Request.Body, nonce: UInt64) -> Admission {
    switch body {
    case .get, .getAnywhere: .read
    case .write(let id, let key, let operation): admit(id, key, operation)
    case .openSession(let shard?):
      if let session = machine.issueSession(shard: shard, nonce: nonce) {
        .reply(.session(session))
      } else {
        .reply(wrongGroup(shard))
      }
    case .deleteShard(let shard, let left):
      switch machine.deletion(shard, left: left) {
      case .alreadyDone: .reply(.done(machine.configuration.number))
      case .notReady: .reply(.refused(.notReady))
      case .propose: .propose(ShardGroupMachine.encode(.deleteShard(shard, left: left)))
      }
    case .copyShard(let shard, let cursor): copy(shard, cursor)
    case .query(nil): .reply(.configuration(newestConfiguration, controllers: []))
    case .redis(let shard, let bytes): admit(bytes, at: shard)
    default:
      .reply(
        .refused(
          .invalid("this is shard group \(identity.group): send this request to a controller")))
    }
  }

  /// Answers a group that will own the shard.
  private func copy(_ shard: ShardID, _ cursor: [UInt8]) -> Admission {
    guard level.allowsShardCopies else {
      return .reply(.refused(.invalid("group \(identity.group) cannot lend shards yet")))
    }
    // The whole shard would be frozen until the lock is gone.
    if orders.transactions.participant.overdueShards.contains(shard) {
      return .reply(.refused(.notReady))
    }
    let answer = machine.copy(
      of: shard, cursor: cursor, bytesMax: settings.copyChunkBytes,
      chunksMax: activity.isBusy ? settings.busyCopyChunksMax : settings.copyChunksMax, level: level
    )
    switch answer {
    case .part(var part):
      part.isBusy = activity.isBusy
      return .reply(.shardChunk(part.encoded()))
    case .lend(let ticket): return .propose(ShardGroupMachine.encode(.lend(shard, ticket: ticket)))
    case .elsewhere: return .reply(wrongGroup(shard))
    case .notReady: return .reply(.refused(.notReady))
    case .gone: return .reply(.refused(.invalid("shard \(shard) is not lent for this copy")))
    }
  }

  /// Another group has a configuration that this one does not know yet, so this one asks for it at
  /// once.
  package mutating func hurry(to number: ConfigNumber) {
    isHurried = true
    nextPoll = 0
    awaitedAt = max(awaitedAt, number)
  }

  /// Whether to stay in the present configuration for a moment. The next one moves a shard to a
  /// group that has a copy but does not know that configuration yet, so no group would serve the
  /// shard until then.
  private mutating func waitsForTaker(_ next: Configuration, now: UInt64) -> Bool {
    guard awaitedAt < next.number,
      machine.lent.contains(where: { next.owner(of: $0.shard) != identity.group })
    else { return false }
    if postponed?.number != next.number { postponed = (next.number, now) }
    return now < (postponed?.since ?? 0) + Self.postponementNanoseconds
  }

  /// How long a group delays its registration, after which it may get shards at any moment, until
  /// the controllers know its feature level and its configurations. Otherwise they would move
  /// shards to it in the old way, or decide without its knowledge.
  private static let introductionNanoseconds = 500 * nanosecondsPerMillisecond
  private static let postponementNanoseconds = 300 * nanosecondsPerMillisecond
  /// The time between two requests for a configuration that is expected soon.
  private static let shortPollNanoseconds = 5 * nanosecondsPerMillisecond

  package func read(_ body: Request.Body) -> Reply.Body {
    let key: [UInt8]
    switch body {
    case .get(let wanted), .getAnywhere(let wanted): key = wanted
    default: return .refused(.invalid("this request is not a read"))
    }
    switch machine.read(key: key) {
    case .value(let value, let version, let revision):
      return .value(value, version: version, revision: revision)
    case .otherKind(let kind):
      return .refused(
        .invalid("the key does not contain a string, but a value of the type \(kind.name)"))
    case .noKey: return .noKey
    case .wrongGroup: return wrongGroup(key)
    case .notReady: return .refused(.notReady)
    }
  }

  package mutating func answerAnywhere(_ body: Request.Body) -> Reply.Body? {
    if case .redis(let shard, let bytes) = body {
      if AnswerPartRequest.begins(bytes) { return answerPart(bytes) }
      guard MessageRequest.begins(bytes) else { return continueBackup(bytes, of: shard) }
      guard let request = try? MessageRequest(encoded: bytes) else { return Self.unreadable }
      if case .used(let keys) = request { machine.noteUse(of: keys) }
      return .redis(redis.carryOut(request).encoded())
    }
    guard case .shardData(let shard, let left, let cursor) = body else { return nil }
    let chunk = machine.shardChunk(
      shard, left: left, cursor: cursor, bytesMax: settings.shardChunkBytes, level: level)
    switch chunk {
    case .chunk(let bytes): return .shardChunk(bytes)
    case .notReady: return .refused(.notReady)
    case .gone:
      return .refused(.invalid("shard \(shard) is not being moved since configuration \(left)"))
    }
  }

  package mutating func backgroundRequests(_ leader: LeaderContext) -> [BackgroundRequest] {
    isHurried = false
    endPatience(now: leader.now.monotonic)
    loads = traffic?.takeReport(now: leader.now.monotonic) ?? loads
    activity.note(traffic?.operations ?? 0, now: leader.now.monotonic)
    if copyTerm != leader.term {
      copyTerm = leader.term
      copies.begin()
      aftermath.orphans.begin()
      introduction.until = leader.now.monotonic + Self.introductionNanoseconds
    }
    var backgroundRequests: [BackgroundRequest] = []
    func add(_ key: BackgroundRequest.Key, _ operation: ClerkOperation) {
      backgroundRequests.append(
        BackgroundRequest(key: key, operation: operation, term: leader.term))
    }
    let isIntroduced = introduction.hasReported || leader.now.monotonic >= introduction.until
    if let record = leader.record, isIntroduced, !isBehind,
      registered?.term != leader.term || registered?.record != record
    {
      add(.registration, .register(identity.group, record))
    }
    if leader.now.monotonic >= nextPoll {
      let poll = Int(settings.pollMilliseconds * nanosecondsPerMillisecond)
      nextPoll = leader.now.monotonic + UInt64(random.next(in: poll * 3 / 4...poll * 5 / 4))
      let wanted =
        controllers.isAskedForPresent ? machine.configuration.number : machine.wantedConfiguration
      // A group without any configuration has no level yet, but must say who it is.
      let isSilent = !level.allowsShardCopies && machine.configuration.number > .zero
      add(.configuration, isSilent ? .query(wanted) : .report(wanted, report()))
    }
    if level.allowsShardCopies {
      for (shard, operation) in copies.questions(machine, leader) { add(.copy(shard), operation) }
    }
    backgroundRequests += leftovers(leader)
    return backgroundRequests + migrations(leader)
  }

  private mutating func report() -> GroupReport {
    defer {
      loads = nil
      for place in finishedMoves.indices { finishedMoves[place].tellings -= 1 }
      finishedMoves.removeAll { $0.tellings <= 0 }
    }
    return GroupReport(
      group: identity.group, identity: identity.groupIdentity, level: level,
      ready: copies.ready(machine), finished: finishedMoves.map(\.move), loads: loads,
      known: copies.fingerprint, follows: machine.configuration.number)
  }

  package mutating func finished(
    _ request: BackgroundRequest, _ outcome: ClerkOutcome, now: UInt64, clock: UInt64
  ) -> [[UInt8]] {
    if case .copy(let shard) = request.key {
      let wasReady = copies.ready(machine).count
      defer { if copies.ready(machine).count > wasReady { nextPoll = 0 } }
      return copies.answered(
        shard, outcome, machine, pace: CopyPace(rate: moveRate, isBusy: activity.isBusy), now: now,
        clock: clock, level: level
      )
      .map { ShardGroupMachine.encode(.installChunk(shard, left: .zero, bytes: $0)) }
    }
    if case .orphan(let shard, let left) = request.key {
      return answeredOrphan(shard, left, outcome).map { ShardGroupMachine.encode($0) }
    }
    if let commands = learn(request, outcome) {
      return commands.map { ShardGroupMachine.encode($0) }
    }
    guard case .reply(let reply) = outcome else { return [] }
    switch (request.key, reply) {
    case (.registration, .done):
      if case .register(_, let record) = request.operation {
        registered = (request.term, record)
      }
    // Its newest configuration is the one that it has.
    case (.configuration, .done):
      controllers.confirm()
      if !copies.ready(machine).isEmpty { nextPoll = now + Self.shortPollNanoseconds }
    case (.configuration, .configuration(let configuration, _)):
      return follow(configuration, request.operation, now: now)
    case (.pull(let shard, let left), .shardChunk(let bytes)):
      return install(bytes, of: shard, left: left, now: now, clock: clock)
    case (.deletion(let shard, let left), .done):
      return [ShardGroupMachine.encode(.confirmDeleted(shard, left: left))]
    default: break
    }
    return []
  }

  /// Applies a configuration from the controllers.
  private mutating func follow(
    _ configuration: Configuration, _ question: ClerkOperation, now: UInt64
  ) -> [[UInt8]] {
    aftermath.orphans.givenUp = configuration.givenUp
    if case .report(_, let report) = question, report.level.allowsShardCopies {
      introduction.hasReported = true
    }
    switch controllers.compare(configuration, with: machine.configuration) {
    case .shared: break
    case .unclear:
      controllers.isAskedForPresent = true
      nextPoll = now + Self.shortPollNanoseconds
      return []
    case .other:
      controllers.isAskedForPresent = false
      if let news = controllers.takeNews() { aftermath.findings.append(.warning(news)) }
      return []
    }
    if case .report(let asked, _) = question {
      // Only the newest configuration has a goal, and only a request for one that does not exist
      // yet is certain to be answered with the newest.
      if asked.map({ configuration.number < $0 }) ?? true { copies.learn(configuration) }
    }
    guard let adoption = adoption(of: configuration) else {
      controllers.isAskedForPresent = configuration.number > machine.configuration.number
      // The controllers are about to give this group a shard that it has reported as ready.
      if !copies.ready(machine).isEmpty { nextPoll = now + Self.shortPollNanoseconds }
      return []
    }
    if waitsForTaker(configuration, now: now) {
      nextPoll = now + Self.shortPollNanoseconds
      return []
    }
    return [ShardGroupMachine.encode(adoption)]
  }

  package mutating func initiatives(_ leader: LeaderContext) -> [[UInt8]] {
    guard level.allowsShardCopies else { return [] }
    let commands =
      copies.commands(machine, nonce: leader.nonce) + endedMigrations() + evictions()
      + machine.parts.lanes.filter { !leader.busyLanes.contains($0) }.map { .parts(.drop($0)) }
    return commands.map { ShardGroupMachine.encode($0) }
  }
}
