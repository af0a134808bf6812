import Basics
import Clerk
import Journal
import Raft
import Sessions
import ShardCtrler
import ShardMap
import Wire

extension ControllerMachine.Capture: SnapshotCapture {}
extension ControllerMachine.Restorer: SnapshotRestorer {}
extension ControllerMachine.Pieces: DigestCapture {}

/// The state machine of the controllers, as a node replicates it.
package struct ControllerService: NodeService {
  package var machine: ControllerMachine
  package var level = FeatureLevel.zero
  private let layout: ShardLayout
  private let bugs: PlantedBugs
  /// What the last entry has changed, in words.
  private var change: String?
  /// The leader's knowledge about the groups.
  private var reports = GroupReports()
  /// The newest configuration at the last check, with its fingerprint.
  private var newest: (configuration: Configuration, fingerprint: UInt64)?
  var lost = LostConfigurations()

  package init(identity: ReplicaIdentity, settings: NodeSettings) {
    layout = identity.layout
    bugs = settings.bugs
    machine = ControllerMachine(layout: identity.layout)
  }

  package mutating func apply(_ entry: Entry) -> Applied<Never> {
    let old = machine.current
    let outcome = machine.apply(stamp: entry.stamp, payload: entry.payload)
    change = describeChange(since: old)
    switch outcome {
    case .done(let number): return .reply(.done(number))
    case .expired: return .reply(.refused(.sessionExpired))
    case .stale: return .again
    case .refused(let reason): return .reply(.refused(.invalid(Reason(reason))))
    case .unreadable(let reason): return .unreadable(reason)
    }
  }

  package mutating func takeChange() -> String? {
    defer { change = nil }
    return change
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

  package mutating func admit(_ body: Request.Body, nonce: UInt64) -> Admission {
    switch body {
    case .query, .plan: return .read
    case .report(let wanted, let report):
      reports.note(report)
      lost.hear(wanted, from: report.group, machine)
      let current = machine.configuration(nil)
      if newest?.configuration != current { newest = (current, current.fingerprint) }
      return .read
    // A leader that was replaced without knowing it must not refuse a request because of its old
    // state, so confirm leadership first.
    case .control where lost.obstacle(machine) != nil: return .read
    case .control(let id, let command, let expected):
      return admit(
        machine.plan(
          id, command, expected: bugs.contains(.changesUnfenced) ? nil : expected,
          context: reports.context(level)))
    case .register(let group, let record): return admit(group, record)
    case .openSession(nil): return .reply(.session(machine.issueSession(nonce: nonce)))
    default:
      return .reply(
        .refused(
          .invalid(
            Reason(
              "this is a controller, which has configurations but no keys: send this request to a "
                + "shard group"))))
    }
  }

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

  package func read(_ body: Request.Body) -> Reply.Body {
    switch body {
    case .report(let number, let report) where machine.isMadeAgain(report):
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
    case .query(let number), .report(let number, _):
      return .configuration(machine.configuration(number), controllers: [])
    case .control(let id, let command, let expected):
      if let obstacle = lost.obstacle(machine) { return obstacle }
      if case .refused(let reason) = machine.plan(
        id, command, expected: expected, context: reports.context(level))
      {
        return .refused(.invalid(Reason(reason)))
      }
    case .plan(let command):
      if let obstacle = lost.obstacle(machine) { return obstacle }
      switch machine.preview(command, context: reports.context(level)) {
      case .change(let configuration): return .planned(configuration)
      case .unchanged: return .done(machine.current.number)
      case .refused(let reason): return .refused(.invalid(Reason(reason)))
      }
    case .register(let group, let record):
      if case .refused(let reason) = machine.planRegistration(group, record) {
        return .refused(.invalid(Reason(reason)))
      }
    default: break
    }
    // The request had to be refused when it arrived, but not any more.
    return .refused(.notReady)
  }

  package func isForAnyReplica(_ body: Request.Body) -> Bool { false }
  package func answerAnywhere(_ body: Request.Body) -> Reply.Body? { nil }
  package func answerWithoutLeader(_ body: Request.Body, applied: LogIndex) -> Reply.Body? { nil }

  package var nextBackgroundRequests: UInt64 { isBehind ? 1 : min(reports.nextTurn, lost.nextLook) }

  package mutating func backgroundRequests(_ leader: LeaderContext) -> [BackgroundRequest] {
    lost.backgroundRequests(machine, leader)
  }

  package mutating func finished(
    _ request: BackgroundRequest, _ outcome: ClerkOutcome, now: UInt64, clock: UInt64
  ) -> [[UInt8]] {
    lost.finished(request, outcome)
    return []
  }

  package mutating func hurry(to number: ConfigNumber) {}

  package mutating func initiatives(_ leader: LeaderContext) -> [[UInt8]] {
    if isBehind {
      let command = lost.command(machine, leader, level: level)
      return command.map { [ControllerMachine.encode($0)] } ?? []
    }
    guard lost.obstacle(machine) == nil else { return [] }
    return reports.turn(
      machine, level: level, now: leader.now.monotonic, term: leader.term.rawValue
    ).map { ControllerMachine.encode($0) }
  }

  package var evicts: Bool { false }
  package mutating func measured(_ space: MemorySpace, spare: Int) {}
  package mutating func memoryChanged(isShort: Bool) {}
  package mutating func takeDiscarded() -> [any Sendable] { [] }

  package func capture() -> ControllerMachine.Capture { machine.capture() }

  package func makeRestorer() -> ControllerMachine.Restorer {
    ControllerMachine.Restorer(layout: layout)
  }

  package func pieces() -> ControllerMachine.Pieces { machine.pieces() }

  package mutating func flipBit(_ bit: Int, ofValueOf key: [UInt8]) -> Bool {
    machine.flipBit(bit)
  }

  package static var piecesFormat: Int { ControllerMachine.piecesFormat }

  package static func name(ofPart part: Int) -> String { "the configurations" }

  package var clock: UInt64 { machine.clock }

  package func stateHash() -> UInt64 { machine.stateHash() }

  package var configuration: Configuration { machine.current }
  package var configurationNumber: ConfigNumber { machine.current.number }

  package func shardReports() -> [ShardSummary] { [] }

  package var snapshotBytes: UInt64? { nil }

  package func complete(_ status: inout NodeStatus) {
    guard lost.isLearning(machine) else { return }
    status.notices.append(
      NodeStatus.Notice(
        "controllers",
        "These controllers replace lost ones, and get the configurations from the groups. This "
          + "takes some seconds after the groups have reached them."))
  }

  package mutating func beginLeading(now: UInt64, seed: UInt64) {}

  package mutating func catchUp(isCertain: Bool, now: UInt64) {}

  package mutating func endLeading() { lost.endLeading() }

  package mutating func count(_ body: Request.Body, answer: Reply.Body?) {}

  package var awaitedShards: Int { 0 }

  package func awaits(_ body: Request.Body) -> Bool { false }

  package var isCopyingShards: Bool { false }

  package var nextExpiry: UInt64? { nil }
}
