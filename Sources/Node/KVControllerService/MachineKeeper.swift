import KVBasics
import KVClerk
import KVMachines
import KVMigration
import KVPlanner
import KVServices
import KVShardMap
import KVWire
import ShardCtrler

/// Connects the ``MachineManager`` of a leader to the controllers' log and to their requests.
struct MachineKeeper: Sendable {
  private static let turnPause = 1_000 * nanosecondsPerMillisecond

  private let identity: GroupIdentity
  var level = FeatureLevel.zero { didSet { schedule() } }
  var now = Moment(monotonic: 0, wall: 0)
  /// The applied document, and its table; `nil`: there is none, or this program cannot read it.
  private var version: UInt64 = 0
  private var table: MachineTable? { didSet { schedule() } }
  /// `nil` unless this replica leads.
  private var manager: MachineManager?
  private var orders: [Order] = []
  /// When the manager has its next turn, in monotonic nanoseconds.
  private var turnAt: UInt64 = 1 { didSet { schedule() } }
  /// The same, or `UInt64.max` without a manager. Stored, because each turn of the node reads it.
  private(set) var nextTurn = UInt64.max

  init(controllers identity: GroupIdentity) { self.identity = identity }

  private mutating func schedule() { nextTurn = isActive ? turnAt : .max }

  /// A table that a newer program has written must not be replaced.
  private var isActive: Bool { level.managesMachines && (table != nil || version == 0) }

  var knowsRecoveredControllers: Bool { table?.recoveries.controllers != nil }

  private func facts(_ machine: ControllerMachine) -> ControllerFacts {
    ControllerFacts(table: table, configuration: machine.configuration(nil), level: level, now: now)
  }

  /// Call this whenever the state may have changed.
  /// - Returns: what a new document has changed.
  @discardableResult
  mutating func follow(_ machine: ControllerMachine) -> AppliedChange? {
    guard machine.machines.version != version else { return nil }
    (version, table) = (
      machine.machines.version, try? MachineTable(encoded: machine.machines.bytes)
    )
    turnAt = 1
    return AppliedChange(table?.news.map { "machines: \($0)" } ?? [], isAudited: true)
  }

  mutating func endLeading() { (manager, orders, turnAt) = (nil, [], 1) }

  private mutating func lead() {
    if manager == nil { manager = MachineManager(now: now.monotonic) }
  }

  // The leader's own work.

  mutating func hear(_ report: GroupReport, _ machine: ControllerMachine) {
    guard isActive, let health = report.health, report.group != .none else { return }
    // Of two recoveries of one group, only the one that has registered counts.
    if GroupRecord.recoveries(before: health.membership) > 0,
      machine.registered(report.group)?.replicas.contains(where: { health.member($0.id) != nil })
        != true
    {
      return
    }
    lead()
    let facts = facts(machine)
    manager?.hear(health, of: report.group, report.identity, level: report.level, facts)
    if isFounding(machine) { turnAt = 1 }
  }

  /// The first write waits for the next steps.
  private func isFounding(_ machine: ControllerMachine) -> Bool { machine.current.number == .zero }

  /// Gives the manager its turn if that is due.
  /// - Returns: the command to propose.
  mutating func turn(_ machine: ControllerMachine, _ leader: LeaderContext)
    -> ControllerMachine.Command?
  {
    guard now.monotonic >= nextTurn else { return nil }
    lead()
    turnAt = now.monotonic + Self.turnPause / (table != nil && isFounding(machine) ? 10 : 1)
    let facts = facts(machine)
    if let health = leader.health {
      manager?.hear(health, of: .none, identity, level: level, facts)
    }
    var random = SeededGenerator(seed: leader.nonce)
    let decisions = manager?.turn(facts, &random)
    orders = decisions?.orders ?? []
    return decisions?.table.flatMap(command)
  }

  /// `nil`: the table is too long.
  private func command(for next: MachineTable) -> ControllerMachine.Command? {
    let bytes = next.encoded()
    guard bytes.count <= MachineDocument.bytesMax else { return nil }
    return .machines(MachineDocument(version: version + 1, bytes: bytes))
  }

  /// The orders of the last turn.
  mutating func takeRequests(_ machine: ControllerMachine, _ leader: LeaderContext)
    -> [BackgroundRequest]
  {
    let facts = facts(machine)
    if let health = leader.health {
      manager?.hear(health, of: .none, identity, level: level, facts)
    }
    // A turn that is due without being given must not make the node spin.
    if now.monotonic >= turnAt { turnAt = now.monotonic + Self.turnPause / 20 }
    defer { orders = [] }
    return orders.map { order in
      switch order {
      case .members(let group, let record, let command):
        BackgroundRequest(
          key: .order(group), operation: .membership(group, record, command), term: leader.term)
      case .control(let command, let expected):
        BackgroundRequest(
          key: .control, operation: .control(command, expected: expected), term: leader.term)
      }
    }
  }

  // Requests.

  /// All answers wait for a confirmation of the leadership, except those to committed commands.
  mutating func admit(_ document: [UInt8], _ machine: ControllerMachine) -> Admission {
    guard isActive else { return .read }
    lead()
    let facts = facts(machine)
    switch try? MachineRequest(encoded: document) {
    case .report(let report):
      manager?.hear(report, facts)
      if table?.machine(report.machine.id) == nil, isFounding(machine) { turnAt = 1 }
    case .command(let command):
      if case .accepted(let next, _) = manager?.decide(command, facts),
        let command = self.command(for: next)
      {
        return .propose(ControllerMachine.encode(command))
      }
    case .preview, nil: break
    }
    return .read
  }

  func answer(_ document: [UInt8], _ machine: ControllerMachine) -> Reply.Body {
    func refusal(_ text: String, _ code: Reason.Code? = nil) -> Reply.Body {
      .refused(.invalid(Reason(text, code)))
    }
    guard level.managesMachines else {
      return machine.current.number == .zero
        ? .refused(.notReady)
        : refusal(
          "machines need a confirmed upgrade: 'shardkv-cli upgrade' shows what to do",
          .upgradeNeeded)
    }
    guard isActive else { return refusal("a newer version has written the table of machines") }
    let request: MachineRequest
    do {
      request = try MachineRequest(encoded: document)
    } catch {
      return refusal("the request about machines cannot be read: \(error)", .unreadable)
    }
    switch request {
    case .report(let report):
      if let reply = manager?.answer(report, facts(machine)) { return .machines(reply.encoded()) }
    case .preview(let command), .command(let command):
      switch (manager?.decide(command, facts(machine)), request) {
      case (.refused(let reason), _): return refusal(reason)
      case (.accepted(_, let plan), .preview): return .machines(MachineReply.plan(plan).encoded())
      default: break
      }
    }
    return .refused(.notReady)
  }

  /// Why the command would begin a change that cannot end; `nil`: no reason is known.
  func refusal(of command: ControlCommand, _ machine: ControllerMachine) -> String? {
    guard isActive, case .leave(let groups, force: false) = command else { return nil }
    return manager?.refusal(ofLeaving: groups, facts(machine))
  }

  /// See ``MachineManager/unknownReplica(besides:_:)``.
  func unknownReplica(besides recovered: Set<GroupID>, _ machine: ControllerMachine)
    -> PlacedReplica?
  {
    manager?.unknownReplica(besides: recovered, facts(machine))
  }

  /// The peer addresses of the shard groups' leaders that have reported lately.
  var leaders: [String] { manager?.leaders(now: now.monotonic) ?? [] }

  func overview(_ machine: ControllerMachine) -> MachineOverview? {
    guard isActive else { return nil }
    return (manager ?? MachineManager(now: now.monotonic)).overview(facts(machine))
  }
}
