import KVBasics
import KVMachines
import KVShardMap
import KVSupervisor

/// The life of one cluster, from one seed: machines found it, fail, flap, return, join and are
/// removed, and their disks go bad; then it must come to rest in a good layout. In the end its
/// founders lose their disks, or it is recovered from one machine.
package final class MachineRun {
  /// Without a change for so many seconds, a cluster in which machines are absent is at rest: the
  /// longest delay, and then the rest of a target.
  private static let restSeconds = 7 * MachineWorld.replaceAfter

  private let seed: UInt64
  private let world: MachineWorld
  private let zoneCount: Int
  /// `nil`: the machines differ.
  private let capacity: Int?
  private let firstCount: Int

  /// - Parameter trace: gets a line for each event.
  package init(seed: UInt64, bugs: MachineBugs = [], trace: ((String) -> Void)? = nil) {
    var random = SeededGenerator(seed: seed)
    zoneCount = [1, 1, 2, 3, 3, 4][random.next(in: 0..<6)]
    capacity = [1, 2, 4, 4, nil][random.next(in: 0..<5)]
    let isDirected =
      Self.losesTarget(seed) || Self.needsReplacedVoter(seed) || Self.outdatesSurvivor(seed)
    firstCount = seed % 50 == 0 ? 30 : isDirected ? 3 : random.next(in: 3...9)
    guard let layout = ShardLayout(mapping: .slots, shardCount: 32) else { fatalError("no layout") }
    let founding = FoundingOptions(
      join: (0..<3).map { "m\($0):7100" }, replicas: 3, groups: seed % 5 == 3 ? 1 : nil,
      layout: layout)
    (self.seed, world) = (seed, MachineWorld(founding, seed: random.next(), bugs: bugs))
    world.trace = trace
  }

  private static func losesTarget(_ seed: UInt64) -> Bool { seed % 25 == 8 }
  private static func needsReplacedVoter(_ seed: UInt64) -> Bool { seed % 50 == 19 }
  private static func outdatesSurvivor(_ seed: UInt64) -> Bool { seed % 50 == 37 }

  /// Throws the rule that was broken.
  package func run() throws {
    if Self.losesTarget(seed) { return try loseTargetOfRepair() }
    if Self.needsReplacedVoter(seed) { return try needReplacedVoter() }
    if Self.outdatesSurvivor(seed) { return try outdateSurvivor() }
    try found(replaceAfter: MachineWorld.replaceAfter)
    if seed % 4 == 0, capacity != nil, firstCount > 3, world.founding.groups == nil {
      pick().backAt = .max
      try rest()
      guard try judge() else {
        throw BrokenRule("there is no room for one lost machine")
      }
    }
    for _ in 0..<400 {
      if world.random.chance(0.04) { try disturb() }
      try world.tick()
    }
    try rest()
    try judge()
    if seed % 7 == 5 { try RecoveryRun(world).recoverByMistake() }
    guard seed % 3 == 0 else { return try emptyFounders() }
    try RecoveryRun(world).run()
  }

  /// With the default delays, a repair must go on at once when its target dies.
  private func loseTargetOfRepair() throws {
    try found(replaceAfter: PlannerSettings().replaceAfter)
    let (lost, group) = (pick(), world.liveGroups.first { $0.id != .none })
    lost.backAt = .max
    try run(seconds: 700)
    world.machines += (3...4).map { ModelMachine(number: $0, zone: $0, capacity: 6) }
    for _ in 0..<100 {
      try world.tick()
      for folder in world.machines.flatMap(\.sortedFolders) where folder.replica.group != .none {
        folder.speed = 0
      }
    }
    guard let target = group?.learners.first.flatMap(world.machine) else {
      throw BrokenRule("no repair begins")
    }
    target.backAt = .max
    try run(seconds: 100)
    guard group?.voters.contains(where: { world.machine(of: $0) === lost }) == false else {
      throw BrokenRule("a repair waits for a target that has died")
    }
  }

  /// While a voter is being replaced in place, its folder becomes readable again and another voter
  /// dies. The group must go on.
  private func needReplacedVoter() throws {
    try found(replaceAfter: MachineWorld.replaceAfter)
    let (machine, other) = (world.machines[0], world.machines[1])
    guard let old = machine.sortedFolders.last(where: { $0.replica.group != .none }) else {
      throw BrokenRule("\(machine.host) has no replica")
    }
    (old.isDamaged, machine.disk.trouble) = (true, (.diskFails, world.now))
    machine.cutPower()
    let end = world.now + 600
    while machine.sortedFolders.count(where: { $0.replica.group == old.replica.group }) < 2 {
      guard world.now < end else { throw BrokenRule("no repair begins") }
      try world.tick()
    }
    (old.isDamaged, other.backAt) = (false, .max)
    try run(seconds: 100)
    guard old.group?.leader != nil else {
      throw BrokenRule("a group stays down although two of its voters could run")
    }
  }

  /// A machine is down while others join, and may be removed. Then a majority is lost, and somebody
  /// recovers that machine. It must hear of all that are left.
  private func outdateSurvivor() throws {
    try found(replaceAfter: MachineWorld.replaceAfter)
    let survivor = world.machines[0]
    survivor.backAt = .max
    for number in 3..<world.random.next(in: 8...14) {
      world.machines.append(ModelMachine(number: number, zone: number, capacity: 6))
      world.machines.last?.join = [world.machines[1].address]
    }
    try rest()
    world.mayGroupsLeave = true
    if world.random.chance(0.7) { survivor.isRemoved = try order(.remove([survivor.host])) }
    try rest(quiet: 30)
    let lost = world.liveGroups[world.random.next(in: 0..<world.liveGroups.count)]
    for voter in lost.voters.dropFirst() { world.machine(of: voter)?.backAt = .max }
    try run(seconds: 20)
    if world.random.chance(0.5) { for machine in world.machines { machine.cutPower() } }
    try run(seconds: 10)
    survivor.callers = []
    try run(seconds: Int(RollCall.duration / 1_000_000_000))
    for machine in world.machines
    where machine.supervisor != nil && survivor.callers?.contains(machine.address) != true {
      throw BrokenRule("a recovery of \(survivor.host) would overlook \(machine.host)")
    }
  }

  /// With the default delays, nothing may move in a quiet day, or for a reboot of each machine.
  package func runQuietDay() throws {
    try found(replaceAfter: PlannerSettings().replaceAfter)
    let voters = world.liveGroups.map(\.members)
    let since = world.now
    try run(seconds: 86_400)
    guard world.actedAt <= since else { throw BrokenRule("something has changed in a quiet day") }
    for machine in world.machines {
      machine.backAt = world.now + 180
      try run(seconds: 300)
    }
    guard world.liveGroups.map(\.members) == voters else {
      throw BrokenRule("a reboot has moved a replica")
    }
  }

  private func run(seconds: Int) throws { for _ in 0..<seconds { try world.tick() } }

  private func pick() -> ModelMachine {
    world.machines[world.random.next(in: 0..<world.machines.count)]
  }

  private func addMachine() {
    let number = world.machines.count
    let machine = ModelMachine(
      number: number, zone: number % zoneCount, capacity: capacity ?? world.random.next(in: 1...6))
    (machine.backAt, machine.steadyAt) = (world.now + world.random.next(in: 0...10), world.now)
    machine.disk.isShort = world.random.chance(0.3)
    machine.level = world.machines.map(\.level).max() ?? .newest
    world.machines.append(machine)
  }

  private func found(replaceAfter: Int) throws {
    for _ in 0..<firstCount { addMachine() }
    if world.random.chance(0.3) { pick().cutUntil = 30 }
    while try !order(.setReplaceAfter(seconds: replaceAfter)) || world.liveGroups.count < 2 {
      guard world.now < 120 else { throw BrokenRule("no cluster is founded") }
      try world.tick()
    }
    try rest(quiet: replaceAfter + 30)
    // The power can fail while a machine creates a replica. It then gets none for some time.
    if world.hasCancelledChange { try rest(quiet: 7 * replaceAfter) }
    try judge()
  }

  /// - Returns: whether the controllers have accepted the command.
  private func order(_ command: MachineCommand) throws -> Bool {
    guard let controllers = world.clusters.first?.controllers, controllers.table?.founders == 0,
      case .accepted(let table, _)? = controllers.manager?.decide(
        command, controllers.facts(world.moment))
    else { return false }
    try world.commit(table, controllers)
    return true
  }

  private func rest(quiet: Int = restSeconds) throws {
    let begin = world.now
    func lastFault() -> Int {
      world.machines.map { max($0.cutUntil, $0.isGone ? 0 : max($0.backAt, $0.disk.trouble.until)) }
        .max() ?? 0
    }
    while world.now < max(begin, world.actedAt, lastFault()) + quiet {
      guard world.now < begin + 3_000 + 20 * world.machines.count + quiet else {
        throw BrokenRule("the cluster does not come to rest")
      }
      try world.tick()
    }
  }

  /// Checks a cluster at rest. A replica that has not taken over when it was asked is left alone
  /// for ten minutes, so leaders must only be even after that.
  /// - Returns: whether the machines that are left have room for all groups.
  @discardableResult
  private func judge() throws -> Bool {
    for _ in 0..<3 {
      do {
        return try world.checkAtRest()
      } catch {
        guard error == .unevenLeaders, let missedAt = world.missedTransfers.values.max(),
          world.now < missedAt + 610
        else { throw error }
        try run(seconds: missedAt + 610 - world.now)
        try rest(quiet: 30)
      }
    }
    return try world.checkAtRest()
  }

  // Faults.

  /// Whether the machine's replicas can be lost for good without costing a group its majority.
  private func isExpendable(_ machine: ModelMachine) -> Bool {
    guard
      world.clusters.first?.controllers.table?.groups.allSatisfy({
        $0.change == nil && $0.stage == .member
      }) == true
    else { return false }
    return world.liveGroups.allSatisfy { group in
      !group.members.contains { world.machine(of: $0) === machine }
        || group.voters.allSatisfy { !world.isBroken($0) && world.machine(of: $0)?.isGone == false }
    }
  }

  private func disturb() throws {
    let (machine, now) = (pick(), world.now)
    let time = now + [2, 20, 70, 150][world.random.next(in: 0..<4)]
    switch world.random.next(in: 0..<125) {
    case 0..<20: machine.backAt = max(machine.backAt, time)
    case 20..<26: machine.cutUntil = time
    case 26..<33:
      for other in world.machines where other.zone == machine.zone {
        other.backAt = max(other.backAt, time)
      }
    case 33..<36:
      for other in world.machines {
        other.backAt = max(other.backAt, now + world.random.next(in: 1...9))
      }
    case 36..<56 where isExpendable(machine) && !machine.isGone: try lose(machine)
    case 56..<73 where world.machines.count < 30: addMachine()
    // The removal of an emptied machine would only concern its former id.
    case 73..<83 where !machine.isRemoved && machine.file?.cluster != nil:
      world.note("an operator removes \(machine.host)")
      let allowed = world.mayGroupsLeave
      world.mayGroupsLeave = true
      machine.isRemoved = try order(.remove([machine.host]))
      world.mayGroupsLeave = allowed || machine.isRemoved
    case 83..<87: upgrade()
    case 87..<100: world.liveGroups.first?.endTerm()
    case 100..<115 where !machine.disk.isBroken: spoilDisk(of: machine, until: time)
    case 115..<120 where world.machines.count < 30:
      addMachine()
      world.machines.last?.disk.isSmall = true
    case 120..<125 where !machine.isGone: clone(machine, until: time)
    default: break
    }
  }

  /// The replicas start again meanwhile in half of the cases.
  private func spoilDisk(of machine: ModelMachine, until time: Int) {
    let fault = [ReplicaFault.diskHangs, .diskFull, .diskFails][world.random.next(in: 0..<3)]
    machine.disk.trouble = (fault, time)
    if world.random.chance(0.5) { machine.cutPower() }
    world.note("\(machine.host): \(fault.clause) until \(time) s")
  }

  /// The copy boots at another address before the original does.
  private func clone(_ machine: ModelMachine, until time: Int) {
    guard machine.file?.cluster != nil else { return }
    let clone = ModelMachine(number: 100 + world.clones.count, zone: 0, capacity: machine.capacity)
    clone.file = machine.file
    clone.folders = machine.folders.mapValues {
      ModelFolder(NewReplica($0.replica, firstMembers: [], membership: 0), incarnation: 0, speed: 0)
    }
    machine.backAt = max(machine.backAt, time)
    world.clones.append(clone)
    world.note("\(clone.host) is a clone of \(machine.host)")
  }

  private func lose(_ machine: ModelMachine) throws {
    let names = machine.folders.keys.sorted()
    world.note("\(machine.host) loses something for good")
    switch world.random.next(in: 0..<7) {
    case 0: machine.flaps = true
    case 6: spoilDisk(of: machine, until: .max)
    case 1 where !machine.isRemoved: machine.loseDisk()
    case 2...3 where !names.isEmpty:
      let name = names[world.random.next(in: 0..<names.count)]
      if world.random.chance(0.5) {
        machine.folders[name]?.isDamaged = true
      } else {
        machine.folders[name] = nil
      }
      machine.cutPower()
    default: machine.backAt = .max
    }
  }

  /// All machines restart with the next version, which is never confirmed.
  private func upgrade() {
    for machine in world.machines {
      machine.level = FeatureLevel(rawValue: FeatureLevel.newest.rawValue + 1)
      machine.cutPower()
    }
  }

  /// They must join the survivors. They may found another cluster only if all are empty and hear of
  /// no member.
  private func emptyFounders() throws {
    world.clones = []
    let (founders, others) = (world.machines.prefix(3), world.machines.dropFirst(3))
    let emptied = founders.prefix(world.random.next(in: 2...3))
    let isIsolated = world.random.chance(0.5)
    for machine in world.machines.dropFirst(emptied.count) where isIsolated {
      machine.backAt = .max
    }
    let hasSurvivor = !isIsolated && others.contains { !$0.isGone && $0.file?.cluster != nil }
    for machine in emptied {
      machine.loseDisk()
      (machine.backAt, machine.flaps, machine.isRemoved) = (0, false, false)
    }
    try run(seconds: 20)
    let count = Set(world.machines.compactMap(\.file?.cluster?.id) + world.clusters.map(\.id)).count
    guard count == 1 || emptied.count == 3 && !hasSurvivor else {
      throw BrokenRule("emptied founders have founded a second cluster")
    }
  }
}
