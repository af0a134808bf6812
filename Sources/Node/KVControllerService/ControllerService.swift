import KVBasics
import KVClerk
import KVJournal
import KVMachines
import KVMetrics
import KVMigration
import KVPorts
import KVRaftMessages
import KVServices
import KVSessions
import KVShardMap
import KVStoreRequests
import KVWire
import ShardCtrler

/// The state machine of the controllers, as a node replicates it.
package struct ControllerService: NodeService {
  package var machine: ControllerMachine
  private var level = FeatureLevel.zero
  private let layout: ShardLayout
  private let bugs: PlantedBugs
  /// The leader's knowledge about the groups.
  private var reports = GroupReports()
  /// The newest configuration at the last check, with its fingerprint.
  private var newest: (configuration: Configuration, fingerprint: UInt64)?
  private var lost = LostConfigurations()
  private var fence = RecoveryFence()
  private let found: Configuration?
  private var machines: MachineKeeper

  package init(identity: ReplicaIdentity, settings: NodeSettings) {
    layout = identity.layout
    (bugs, found) = (settings.bugs, settings.foundConfiguration)
    machine = ControllerMachine(layout: identity.layout)
    machines = MachineKeeper(controllers: identity.groupIdentity)
    if settings.places != nil { lost.origin = .automatic }
  }

  package var isBehind: Bool {
    get { lost.isBehind }
    set { lost.isBehind = newValue }
  }

  package mutating func handle(_ event: ServiceEvent) -> ServiceAction? {
    switch event {
    case .levelChanged(let new): (level, machines.level) = (new, new)
    case .replacesLostControllers: lost.origin = .rebuilt
    case .endedLeading:
      lost.endLeading()
      fence = RecoveryFence()
      machines.endLeading()
    default: break
    }
    return nil
  }

  package mutating func beginTurn(_ now: Moment) { machines.now = now }

  package mutating func apply(_ entry: Entry, for _: Requester?, _: [CommandShare]) -> Applied {
    let old = machine.current
    switch machine.apply(stamp: entry.stamp, payload: entry.payload) {
    case .done(let number):
      let change = describeChange(since: old).map { AppliedChange([$0]) }
      return .reply(.done(number), change: machines.follow(machine) ?? change)
    case .expired: return .reply(.refused(.sessionExpired))
    case .stale: return .again
    case .refused(let reason): return .reply(.refused(.invalid(Reason(reason))))
    case .unreadable(let reason): return .unreadable(reason)
    }
  }

  private func describeChange(since old: Configuration) -> String? {
    let new = machine.current
    if old.number != new.number {
      return "configuration \(new.number): \(new.reason)"
    }
    if old.goal.balancesLoad != new.goal.balancesLoad {
      return new.goal.balancesLoad
        ? "shards move by the load of the groups" : "shards move only by their number"
    }
    let databases = Set(old.goal.eviction.keys).union(new.goal.eviction.keys)
    if let database = databases.first(where: { old.goal.eviction[$0] != new.goal.eviction[$0] }) {
      let policy = new.goal.eviction[database]?.name ?? EvictionPolicy.none
      return "database \(database) has the eviction policy \(policy)"
    }
    if old.goal.moveRate == new.goal.moveRate { return nil }
    return new.goal.moveRate == 0
      ? "groups copy shards at the speed of their own settings"
      : "groups copy at most \(new.goal.moveRate) bytes of shards per second"
  }

  package mutating func advanceClock(to stamp: UInt64) { machine.advanceClock(to: stamp) }

  package mutating func admit(
    _ request: ServiceRequest, of _: Requester, _: AdmissionContext, _ random: inout SeededGenerator
  ) -> Admission {
    let nonce = random.next()
    guard case .native(let body) = request else { return Self.noKeys }
    switch body {
    case .query, .plan: return .read
    case .report(let wanted, let report):
      reports.note(report)
      machines.hear(report, machine)
      fence.hear(report, machine, now: machines.now.monotonic)
      lost.hear(fence.excludes(report, machine) ? nil : wanted, from: report.group, machine)
      if report.isRecovering {
        fence.isAboutToLearn = lost.isAboutToLearn(machine)
        fence.unknownReplica = machines.unknownReplica(besides: fence.waiting, machine)
      }
      let current = machine.configuration(nil)
      if newest?.configuration != current { newest = (current, current.fingerprint) }
      return .read
    // A leader that was replaced without knowing it must not refuse a request because of its old
    // state, so confirm leadership first.
    case .control where lost.obstacle(machine) != nil: return .read
    case .control(_, let command, _) where machines.refusal(of: command, machine) != nil:
      return .read
    case .machines(let document): return isUnsure ? .read : machines.admit(document, machine)
    case .control(let id, let command, let expected):
      return admit(
        machine.plan(
          id, command, expected: bugs.contains(.changesUnfenced) ? nil : expected,
          context: reports.context(level)))
    case .register(let group, let record): return admit(group, record)
    case .openSession(nil): return .reply(.session(machine.issueSession(nonce: nonce)))
    default: return Self.noKeys
    }
  }

  /// Whether these controllers may not know all groups yet.
  private var isUnsure: Bool { lost.obstacle(machine) != nil || lost.isLearning(machine) }

  private func obstacle(to command: ControlCommand) -> Reply.Body? {
    lost.obstacle(machine)
      ?? machines.refusal(of: command, machine).map { .refused(.invalid(Reason($0))) }
  }

  private static let noKeys = Admission.reply(
    .refused(
      .invalid(
        Reason(
          "this is a controller, which has configurations but no keys: send this request to a "
            + "shard group"))))

  private func admit(_ plan: ControlPlan) -> Admission {
    switch plan {
    case .propose(let command): .propose(ControllerMachine.encode(command))
    case .answered(let number): .reply(.done(number))
    // A leader that was replaced without knowing it must not refuse a request because of its old
    // state, so confirm leadership first.
    case .refused: .read
    case .expired: .reply(.refused(.sessionExpired))
    }
  }

  private func admit(_ group: GroupID, _ record: GroupRecord) -> Admission {
    switch machine.planRegistration(group, record) {
    case .propose(let command): .propose(ControllerMachine.encode(command))
    case .unchanged: .reply(.done(machine.current.number))
    case .refused: .read
    }
  }

  package func read(_ request: ServiceRequest?, of _: Requester, _: ReadContext) -> ReadResult {
    guard case .native(let body)? = request else { return .reply(.refused(.notReady)) }
    return .reply(answer(body))
  }

  private func answer(_ body: Request.Body) -> Reply.Body {
    switch body {
    case .report(_, let report) where fence.holds(report, machine): return .refused(.notReady)
    case .report(let number, let report)
    where machine.isMadeAgain(report) || fence.dismisses(report, machine):
      var answer = machine.configuration(number)
      answer.givenUp.insert(report.identity)
      return .configuration(answer, controllers: [])
    // Usually groups know the newest configuration already, so in a large cluster most answers
    // would repeat it.
    case .report(let number?, let report)
    where number > machine.current.number && report.known != nil
      && report.known == newest?.fingerprint
      && newest?.configuration == machine.configuration(nil):
      return .done(machine.current.number)
    case .query where lost.isLearning(machine): return .refused(.notReady)
    case .query(nil):
      return .configuration(machine.configuration(nil), controllers: [], leaders: machines.leaders)
    case .query(let number), .report(let number, _):
      return .configuration(machine.configuration(number), controllers: [])
    case .control(let id, let command, let expected):
      if let obstacle = obstacle(to: command) { return obstacle }
      if case .refused(let reason) = machine.plan(
        id, command, expected: expected, context: reports.context(level))
      {
        return .refused(.invalid(Reason(reason)))
      }
    case .plan(let command):
      if let obstacle = obstacle(to: command) { return obstacle }
      switch machine.preview(command, context: reports.context(level)) {
      case .change(let configuration): return .planned(configuration)
      case .unchanged: return .done(machine.current.number)
      case .refused(let reason): return .refused(.invalid(Reason(reason)))
      }
    case .machines(let document) where !isUnsure: return machines.answer(document, machine)
    case .register(let group, let record):
      if case .refused(let reason) = machine.planRegistration(group, record) {
        return .refused(.invalid(Reason(reason)))
      }
    default: break
    }
    // The request had to be refused when it arrived, but not any more.
    return .refused(.notReady)
  }

  package var nextBackgroundRequests: UInt64 {
    isBehind ? 1 : min(min(reports.nextTurn, lost.nextLook), machines.nextTurn)
  }

  package mutating func backgroundRequests(_ leader: LeaderContext) -> [BackgroundRequest] {
    fence.mayLackConfigurations =
      leader.term.recoveries > 0 || lost.origin == .rebuilt || machines.knowsRecoveredControllers
    return lost.backgroundRequests(machine, leader) + machines.takeRequests(machine, leader)
  }

  package mutating func finished(
    _ request: BackgroundRequest, _ outcome: ClerkOutcome, now: UInt64, clock: UInt64
  ) -> [[UInt8]] {
    lost.finished(request, outcome)
    return []
  }

  package mutating func leaderProposals(_ leader: LeaderContext) -> [[UInt8]] {
    if isBehind {
      let command = lost.command(machine, leader, level: level, found: found)
      return command.map { [ControllerMachine.encode($0)] } ?? []
    }
    guard lost.obstacle(machine) == nil else { return [] }
    var commands = reports.turn(
      machine, level: level, now: leader.now.monotonic, term: leader.term.rawValue)
    if !isUnsure, let command = machines.turn(machine, leader) { commands.append(command) }
    return commands.map { ControllerMachine.encode($0) }
  }

  package mutating func takeFindings() -> [GroupFinding] {
    defer { lost.findings = [] }
    return lost.findings
  }

  package func capture() -> any SnapshotCapture { machine.capture() }

  package func makeRestorer() -> any SnapshotRestorer { ControllerMachine.Restorer(layout: layout) }

  package mutating func install(_ restored: any Sendable) -> any Sendable {
    defer { machines.follow(machine) }
    return exchange(&machine, for: restored)
  }

  package func pieces() -> (format: Int, any DigestCapture) {
    (ControllerMachine.piecesFormat, machine.pieces())
  }

  package func pieces(from cursor: [UInt8], bytesMax: Int) -> (format: Int, any DigestCapture)? {
    nil
  }

  package mutating func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool {
    machine.flipBit(bit)
  }

  package func name(ofPart part: Int) -> String { "the configurations" }

  package var clock: UInt64 { machine.clock }

  package func stateHash() -> UInt64 { machine.stateHash() }

  package var configuration: Configuration { machine.current }
  package var configurationNumber: ConfigNumber { machine.current.number }

  package func report(to status: inout NodeStatus) {
    if let overview = machines.overview(machine) { status.machines = overview.encoded() }
    if let text = fence.notice(machine) { status.notices.append(NodeStatus.Notice("fence", text)) }
    if case .refused(.invalid(let reason))? = lost.obstacle(machine) {
      status.notices.append(NodeStatus.Notice("controllers", "\(reason)."))
    } else if lost.isLearning(machine), lost.origin == .rebuilt || lost.obstacle(machine) != nil {
      status.notices.append(
        NodeStatus.Notice(
          "controllers",
          "These controllers replace lost ones, and get the configurations from the groups. This "
            + "takes some seconds after the groups have reached them."))
    }
  }
}
