import KVBasics
import KVMachines
import KVPlanner
import KVShardMap
import KVSupervisor
import KVWire

/// The reason why a run has failed.
package struct BrokenRule: Error, Equatable, CustomStringConvertible {
  static let unevenLeaders = BrokenRule("leaders differ by more than one")

  package let description: String

  init(_ description: String) { self.description = description }
}

/// Machines with real supervisors, and controllers with the real planner, in steps of a second.
/// Groups are models, so that hours of many machines take a moment. Messages are lost, late and
/// repeated.
final class MachineWorld {
  /// The `replace-after` of most runs, and the time after which a machine is then steady.
  static let replaceAfter = 60
  static let steadySeconds = 6

  let bugs: MachineBugs
  let founding: FoundingOptions
  var random: SeededGenerator
  var trace: ((String) -> Void)?
  private(set) var now = 0
  var machines: [ModelMachine] = []
  /// Copies of machines that run at other addresses, where nobody looks for them.
  var clones: [ModelMachine] = []
  var groups: [ModelGroup] = []
  /// The groups and controllers that a recovery has given up. They work whenever they can.
  var former: (groups: [ModelGroup], controllers: ModelControllers?) = ([], nil)
  /// In the order in which they have elected their first leaders.
  var clusters: [(id: ClusterID, controllers: ModelControllers)] = []
  private var orders: [(at: Int, cluster: ClusterID, order: Order)] = []
  /// The replicas that run and can be reached.
  private(set) var running: [ReplicaID: ModelFolder] = [:]
  private var folderCount = 0
  /// When a table, a membership or a leader was last changed on purpose.
  private(set) var actedAt = 0
  /// The replicas that were asked to lead and have not taken over in time, and when that was.
  private(set) var missedTransfers: [ReplicaID: Int] = [:]
  /// Whether the planner has ever given up a change.
  private(set) var hasCancelledChange = false
  /// Whether an operator has asked for something that makes groups leave.
  var mayGroupsLeave = false

  init(_ founding: FoundingOptions, seed: UInt64, bugs: MachineBugs) {
    (self.founding, random, self.bugs) = (founding, SeededGenerator(seed: seed), bugs)
  }

  var moment: Moment {
    Moment(
      monotonic: UInt64(now + 1) * 1_000_000_000, wall: 1_700_000_000_000 + UInt64(now) * 1_000)
  }

  func controllers(of cluster: ClusterID?) -> ModelControllers? {
    clusters.first { $0.id == cluster }?.controllers
  }

  func note(_ text: @autoclosure () -> String) { trace?("\(now) s: \(text())") }

  func tick() throws {
    now += 1
    for machine in machines + clones { power(machine) }
    noteOverdueMachines()
    try advanceGroups()
    for (id, controllers) in clusters {
      try lead(controllers, groups.filter { $0.cluster == id && !$0.isGivenUp })
    }
    if let controllers = former.controllers { try lead(controllers, former.groups) }
    for machine in machines + clones where machine.supervisor != nil { try supervise(machine) }
    try deliverOrders()
    try checkRestarts()
    try checkStop(of: machines[now % machines.count])
  }

  private func power(_ machine: ModelMachine) {
    let isUp = now >= machine.backAt && !(machine.flaps && now % 20 > 2)
    if isUp, machine.supervisor == nil {
      machine.start(founding, bugs: bugs, seed: random.next(), now: moment)
      machine.upSince = nil
    } else if !isUp, machine.supervisor != nil {
      machine.cutPower()
    }
    guard machine.isReachable(now) else {
      if machine.upSince.take() != nil {
        machine.downSince = now
        note("\(machine.host) is down or cut off")
      }
      for folder in machine.sortedFolders where folder.runsSince != nil { folder.runsSince = now }
      return
    }
    if machine.upSince == nil {
      machine.upSince = now
      note("\(machine.host) is up: zone \(machine.zone), capacity \(machine.capacity)")
    }
    // Its reports count only some seconds after its start, or after that of the controllers'
    // leader.
    let heardSince = max(machine.upSince ?? 0, clusters.first?.controllers.electedAt ?? 0)
    if now >= heardSince + Self.steadySeconds + 15 { machine.steadyAt = now }
  }

  // Groups.

  private func advanceGroups() throws(BrokenRule) {
    running = [:]
    for machine in machines where machine.isReachable(now) {
      for folder in machine.sortedFolders where folder.runsSince != nil {
        running[folder.replica.id] = folder
        let isFull = machine.disk.isSmall && folder.replica.group != .none && folder.percent == 100
        folder.fault = machine.disk.fault(now) ?? (isFull ? .diskLow : nil)
      }
    }
    for group in former.groups { group.advance(running, &random) }
    for group in groups {
      group.advance(running, &random)
      guard group.leader != nil else { continue }
      for folder in group.members.compactMap({ running[$0.id] }) {
        guard group.incarnations[folder.replica.id] ?? folder.incarnation == folder.incarnation
        else {
          throw BrokenRule("a replica of group \(group.id) is refused, because its folder is new")
        }
        (group.incarnations[folder.replica.id], folder.group) = (folder.incarnation, group)
      }
      if group.id == .none, group.term == 1, !clusters.contains(where: { $0.id == group.cluster }) {
        clusters.append(
          (group.cluster, ModelControllers(group, Configuration(layout: founding.layout))))
        note("cluster \(group.cluster) has elected its first controller")
      }
    }
  }

  /// - Parameter own: the groups that report to them.
  private func lead(_ controllers: ModelControllers, _ own: [ModelGroup]) throws {
    let (leading, cluster) = (controllers.group, controllers.group.cluster)
    guard leading.leader != nil else { return controllers.manager = nil }
    if controllers.manager == nil || controllers.term != leading.term {
      controllers.manager = MachineManager(now: moment.monotonic, bugs: bugs)
      (controllers.term, controllers.electedAt) = (leading.term, now)
      if random.chance(0.5) { controllers.proposal = nil }
    }
    if let next = controllers.proposal { try commit(next, controllers) }
    let members = own.filter { controllers.configuration.groups[$0.id]?.identity == $0.identity }
    if members.allSatisfy({ $0.leader != nil }) { controllers.moveShards() }
    let facts = controllers.facts(moment)
    for group in own {
      guard var health = group.health(running, now: now, bugs: bugs) else { continue }
      (health.configuration, health.isMigrating) = (
        facts.configuration.number, controllers.isMigrating
      )
      if group.reports.last?.membership != health.membership { group.reports.append(health) }
      // A new leader may first hear from a former leader of the group.
      if now < controllers.electedAt + 2, group.id != .none, random.chance(0.3) {
        health = group.reports[random.next(in: 0..<group.reports.count)]
      }
      controllers.manager?.hear(health, of: group.id, group.identity, level: group.level, facts)
    }
    guard let decisions = controllers.manager?.turn(facts, &random) else { return }
    for line in decisions.table?.news ?? [] { note("controllers: \(line)") }
    if leading.isGivenUp { return controllers.proposal = decisions.table }
    // It may be committed much later, when the machines have changed.
    if let next = decisions.table { try check(next, of: controllers) }
    controllers.proposal = decisions.table
    for case .members(_, _, .fenced(.transfer(let target?), _)) in decisions.orders {
      missedTransfers[target] = now
    }
    for order in decisions.orders where !random.chance(0.05) {
      orders.append((now + (random.chance(0.1) ? random.next(in: 1...40) : 0), cluster, order))
      if random.chance(0.2) { orders.append((now + random.next(in: 1...200), cluster, order)) }
    }
  }

  func commit(_ next: MachineTable, _ controllers: ModelControllers) throws {
    if !next.news.isEmpty { actedAt = now }
    if next.groups.contains(where: { $0.change?.cancelledAt != nil }) { hasCancelledChange = true }
    try controllers.commit(next)
  }

  private func deliverOrders() throws(BrokenRule) {
    let due = orders.filter { $0.at <= now }
    orders.removeAll { $0.at <= now }
    for (_, cluster, order) in due {
      switch order {
      case .members(_, let record, let command):
        guard let group = groups.first(where: { $0.identity == record.identity }) else { continue }
        let wasSteady = group.voters.filter { running[$0.id]?.isSteady(now) == true }.map(\.id)
        guard group.carryOut(command, running, now: now, bugs: bugs) else { continue }
        note("group \(group.id): \(command)")
        actedAt = now
        if let leader = group.leader, missedTransfers[leader] ?? 0 >= now - 1 {
          missedTransfers[leader] = nil
        }
        if case .fenced(.transfer(let target?), _) = command, !wasSteady.contains(target),
          machines.contains(where: {
            $0.flaps && $0.folders.values.contains { $0.replica.id == target }
          })
        {
          throw BrokenRule("a machine that keeps failing has got a leader")
        }
        try checkMembers()
      case .control(let command, let expected):
        guard let controllers = controllers(of: cluster), controllers.manager != nil else {
          continue
        }
        controllers.carryOut(
          command, expected: expected, groups.filter { $0.cluster == cluster && $0.term > 0 })
      }
    }
  }

  // Supervisors.

  private func supervise(_ machine: ModelMachine) throws {
    var inputs = machine.inbox.filter { $0.at <= now }.map(\.input)
    machine.inbox.removeAll { $0.at <= now }
    inputs.append(.measured(machine.disk.condition(now)))
    repeat {
      for input in inputs { machine.supervisor?.take(input, now: moment) }
      inputs = []
      for action in machine.supervisor?.turn(moment) ?? [] {
        // The power can fail between any two steps.
        if case .save = action, random.chance(0.005) { return machine.cutPower() }
        inputs += try carryOut(action, on: machine)
      }
    } while !inputs.isEmpty && machine.supervisor != nil
  }

  private func carryOut(_ action: SupervisorAction, on machine: ModelMachine) throws
    -> [SupervisorInput]
  {
    switch action {
    case .greet(let address): return greet(address, from: machine)
    case .report(let report): return try send(report, from: machine)
    case .save where machine.disk.fault(now) != nil: break
    case .create(let new, _, _) where machine.disk.fault(now) != nil:
      return [.notCreated(new.replica.id, reason: "the disk takes no writes")]
    case .start(let local) where machine.disk.fault(now) == .diskFails:
      return [.ended(local.replica.id, code: ExitCode.configuration.rawValue)]
    case .save(let file):
      machine.file = try MachineFile(encoded: file.encoded())
      return [.saved(file)]
    case .create(let new, let name, let cluster):
      try create(new, as: name, in: cluster.id, on: machine)
      return [.created(new, folder: name)]
    case .start(let local):
      guard let folder = machine.folders[local.folder], !folder.isDamaged else {
        let code: ExitCode = machine.folders[local.folder] == nil ? .configuration : .damagedData
        return [.ended(local.replica.id, code: code.rawValue)]
      }
      try checkStart(of: folder, on: machine)
      folder.runsSince = now
    case .signal(let replica, let signal) where signal != .reload:
      machine.folders.values.first { $0.replica.id == replica }?.runsSince = nil
      machine.inbox.append((now + random.next(in: 1...2), .ended(replica, code: 0)))
    case .setAside(let retired):
      try checkIsNoMember(retired.id)
      if let folder = machine.folders.removeValue(forKey: retired.folder ?? "") {
        machine.retired[retired.id] = folder
      }
    case .delete(let retired):
      guard machine.retired.removeValue(forKey: retired.id)?.group?.isGivenUp != true else {
        throw BrokenRule("\(machine.host) deletes a folder that may be the last copy")
      }
      return [.deleted(retired.id)]
    case .log(let event): note("\(machine.host): \(event.message)")
    case .exit(let refusal):
      let needed = clusters.map { $0.controllers.table?.settings.replicaMemory ?? 0 }.max() ?? 0
      guard
        machine.isRemoved || clones.contains(where: { $0 === machine })
          || machine.memory < needed && machine.folders.isEmpty
          || refusal?.hasPrefix("--join names two clusters") == true
      else {
        throw BrokenRule("\(machine.host) has ended: \(refusal ?? "")")
      }
      machine.backAt = .max
      machine.cutPower()
    case .signal: break
    }
    return []
  }

  private func create(
    _ new: NewReplica, as name: String, in cluster: ClusterID, on machine: ModelMachine
  )
    throws(BrokenRule)
  {
    folderCount += 1
    machine.folders[name] = ModelFolder(
      new, incarnation: folderCount, speed: random.next(in: 10...100))
    guard !new.firstMembers.isEmpty,
      !groups.contains(where: { $0.identity == new.replica.identity })
    else { return }
    guard new.replica.group != .none || !groups.contains(where: { $0.cluster == cluster }) else {
      throw BrokenRule("two clusters have the id \(cluster)")
    }
    // A new group takes the highest level that all its replicas know.
    let levels = machines.filter { other in
      new.firstMembers.contains { $0.peer.hostPart == other.host }
    }
    let group = ModelGroup(new, cluster: cluster, level: levels.map(\.level).min() ?? .newest)
    groups.append(group)
    if new.replica.group != .none { try checkMembers() }
  }

  private func greet(_ address: String, from machine: ModelMachine) -> [SupervisorInput] {
    let other = machines.first { $0.address == address }
    other?.callers?.insert(machine.address)
    guard let other, other === machine || areConnected(machine, other),
      let own = machine.supervisor?.introduction, var answer = other.supervisor?.introduction
    else { return [.unreachable(address: address, reason: "no answer", isDenied: false)] }
    other.supervisor?.take(.greeted(by: own), now: moment)
    answer.callerHost = machine.host
    guard other !== machine, random.chance(0.2) else {
      return [.answered(address: address, answer)]
    }
    machine.inbox.append((now + 1, .answered(address: address, answer)))
    return []
  }

  func areConnected(_ one: ModelMachine, _ other: ModelMachine) -> Bool {
    one.isReachable(now) && other.isReachable(now) && one.isApart == other.isApart
  }

  private func send(_ report: MachineReport, from machine: ModelMachine) throws(BrokenRule)
    -> [SupervisorInput]
  {
    let known = machine.supervisor?.cluster
    let reached = [former.controllers, controllers(of: known?.id)].compactMap { $0 }.filter {
      $0.manager != nil
        && $0.group.members.contains { member in
          running[member.id] != nil && known?.controllers.contains(member.peer) == true
            && self.machine(of: member).map { areConnected(machine, $0) } == true
        }
    }
    guard let controllers = reached.first, !random.chance(0.01) else {
      return [.notReported(reason: "no answer")]
    }
    let facts = controllers.facts(moment)
    controllers.manager?.hear(report, facts)
    guard let reply = controllers.manager?.answer(report, facts) else {
      return [.notReported(reason: "not ready")]
    }
    if controllers.group.isGivenUp, !machine.isRemoved {
      throw BrokenRule("\(machine.host) follows controllers that were given up")
    }
    guard random.chance(0.02) else { return [.reported(reply)] }
    machine.inbox.append((now + 2, .reported(reply)))
    return []
  }
}
