import KVBasics
import KVMachines
import KVPorts
import KVShardMap

/// `shardkv-server start` as a value: it finds or founds a cluster, reports to the controllers, and
/// keeps the machine's replicas running. No request of a client passes through it.
///
/// It starts the folders that it has without asking anyone, so a cluster comes back from a power
/// failure. What others can see follows only from the ``MachineFile`` as it was last saved.
package struct MachineSupervisor: Sendable {
  private static let pause = second
  /// While the first write waits for the next step.
  private static let shortPause = second / 10

  private let options: SupervisorOptions
  /// See ``MachineReport/run``.
  private let run: UInt64
  private var random: SeededGenerator
  private var now: Moment
  private var file: MachineFile
  private var saved: MachineFile?
  private var search: ClusterSearch
  /// The cluster that an empty machine has asked to join. It is not saved before that is granted.
  private var candidate: KnownCluster?
  private var folders: Folders
  private var children: Children
  private var replacements: InPlaceReplacements
  private var startCheck: StartCheck
  private var contact: ControllerContact
  private var strangers = Strangers()
  private var round: GreetingRound
  private var condition = MachineCondition()
  private var actions: [SupervisorAction] = []

  // Monotonic nanoseconds.
  private let startedAt: UInt64
  private var nextGreeting: UInt64 = 0
  private var nextReport: UInt64 = 0
  private var nextSave: UInt64 = 0
  private var isFounding = true

  /// Set when the supervisor is to end, with the reason unless it was told to.
  private var ending: String??
  /// After a dismissal, one turn saves which replicas were given up, and one sets them aside.
  /// Otherwise they would serve after a start at which the machine reaches no member.
  private var lastTurns = 0
  private var waits: WaitLog

  /// - Parameters:
  ///   - saved: the machine's file as it is on the disk; `nil`: there is none.
  ///   - file: the same with the folders as they were found.
  package init(
    _ options: SupervisorOptions, saved: MachineFile?, file: MachineFile, seed: UInt64, now: Moment
  ) {
    (self.options, self.saved, self.file, self.now) = (options, saved, file, now)
    random = SeededGenerator(seed: seed)
    run = now.wall << 16 | random.next() >> 48
    (search, folders) = (ClusterSearch(options, now: now.monotonic), Folders(bugs: options.bugs))
    (startedAt, children) = (now.monotonic, Children(bugs: options.bugs))
    (waits, contact) = (WaitLog(now: now.monotonic), ControllerContact(now: now.monotonic))
    replacements = InPlaceReplacements(bugs: options.bugs, now: now.monotonic)
    (startCheck, round) = (
      StartCheck(options, saved: saved, now: startedAt), GreetingRound(options)
    )
    if file.cluster != nil, file.address.isEmpty { self.file.address = options.machine.address }
  }

  /// The cluster that the machine belongs to or wants to join, with all controllers to try.
  package var cluster: KnownCluster? {
    var cluster = file.cluster ?? candidate
    let known = cluster?.controllers ?? []
    let own = file.replicas.map(\.replica).filter { $0.group == .none }.map(\.address.peer)
    cluster?.controllers += Set(own + contact.suggestions).subtracting(known).sorted()
    return cluster
  }

  /// The addresses of other supervisors that this one knows.
  package var machines: [String] {
    Set(options.founding.join + file.machines + file.newcomers).sorted()
  }

  /// Why the machine takes no part in a cluster, as a sentence; `nil`: it does.
  package var obstacle: String? {
    if saved?.cluster == nil {
      return "this machine has no cluster yet. It waits for \(waits.text)"
    }
    return startCheck.lacksAddress ? StartCheck.advice(for: file.address) : nil
  }

  /// Whether a data replica is likely to open the machine's ports without anybody's help.
  package var expectsClients: Bool {
    if startCheck.lacksAddress { return false }
    let failed = children.failures(now: now.monotonic).map(\.replica)
    let own = file.replicas.map(\.replica).filter { $0.group != .none }
    guard own.isEmpty else { return own.contains { !failed.contains($0.id) } }
    return isFounding && now.monotonic < startedAt + 30 * second
      && (cluster != nil || !search.awaitsOthers(now.monotonic))
  }

  package var replicas: [LocalReplica] { file.replicas }
  package var retired: [RetiredReplica] { file.retired }

  /// The settings of the cluster as they were last saved.
  package var settings: PlannerSettings? { saved?.settings }

  /// The address of a replica that has a process, if possible of a controller.
  var runningReplica: String? { children.alive.min { $0.group < $1.group }?.address.peer }
  var storedReplica: String? { file.replicas.first?.replica.address.peer }

  /// The latest time for the next turn, in monotonic nanoseconds.
  package var nextDeadline: UInt64 {
    min(nextGreeting, mayReport ? nextReport : now.monotonic + Self.shortPause)
  }

  private var mayReport: Bool {
    cluster != nil && startCheck.hasAddress && !machine.address.isEmpty
  }

  private var machine: Machine {
    var machine = options.machine
    (machine.id, machine.address) = (file.id, saved?.address ?? "")
    return machine
  }

  /// What the machine tells other supervisors.
  package var introduction: Introduction {
    var introduction = Introduction(machine: machine, run: run, options: options.founding)
    (introduction.cluster, introduction.keptFolders) = (saved?.cluster, file.keptFolders)
    introduction.storedReplicas = replicas.map(\.replica).filter {
      condition.storedReplicas.contains($0.address.peer)
    }
    // A disk that refuses writes must not keep a recovery secret.
    if let known = file.cluster?.recoveries { introduction.cluster?.recoveries = known }
    if saved?.cluster != nil, let known = cluster?.controllers {
      introduction.cluster?.controllers = known.filter { !contact.suggestions.contains($0) }
    }
    if options.bugs.contains(.recoveriesUntold) { introduction.cluster?.recoveries = Recoveries() }
    introduction.hasControllers = contact.isAnswered(now: now.monotonic)
    introduction.mayFound =
      cluster == nil && !machine.address.isEmpty && search.mayFound(now.monotonic) && ending == nil
    return introduction
  }

  // Inputs.

  package mutating func take(_ input: SupervisorInput, now: Moment) {
    self.now = now
    switch input {
    case .greeted(let other):
      hear(other, at: other.machine.address)
      search.take(greeting: other)
      // Its news would otherwise wait for the next round.
      if cluster == nil, other.run != run, other.cluster != nil {
        nextGreeting = min(nextGreeting, now.monotonic + Self.shortPause)
      }
    case .answered(let address, let other):
      hear(other, at: address)
      round.note(address, refusesPassword: other.refusesPassword)
      search.take(other, from: address, now: now.monotonic)
      act(on: startCheck.take(other, from: address, own: introduction))
    case .unreachable(let address, let reason, let isDenied):
      search.take(problem: reason, of: address, isDenied: isDenied)
      round.note(address, refusesPassword: isDenied)
      act(on: startCheck.take(silenceOf: address))
    case .reported(.assignment(let assignment)): follow(assignment)
    case .reported(.dismissal(let reason, let recoveries)):
      if cluster?.recoveries.isRival(of: recoveries) == false { learn(recoveries) }
      if ending == nil { (ending, lastTurns) = (.some(reason), file.cluster == nil ? 0 : 2) }
    case .reported(.plan): break
    case .notReported(let reason): if isCutOff { note(wait: "the controllers: \(reason)\(advice)") }
    case .saved(let version):
      if version.cluster?.id != saved?.cluster?.id { nextGreeting = 0 }
      (saved, nextSave) = (version, 0)
    case .created(let new, let folder):
      file.replicas.append(
        LocalReplica(new.replica, folder: folder, membership: new.membership, isAdopted: false))
      log(.info, "created \(folder) for a replica of \(new.replica.group.inWords)", .administration)
    case .notCreated(let replica, let reason): log(folders.noteFailure(of: replica, reason))
    case .ended(let replica, let code):
      log(children.ended(replica, code: code, now: now.monotonic))
      if options.bugs.contains(.createsTwice), code == ExitCode.configuration.rawValue {
        file.replicas.removeAll { $0.replica.id == replica }
      }
    case .examined(let replica, let activity):
      actions += children.note(activity: activity, of: replica)
    case .deleted(let replica): file.forgetFolder(of: replica)
    case .measured(let new):
      if new.hasWrongSettings, !condition.hasWrongSettings { nextReport = 0 }
      (condition, folders.isDiskShort) = (new, new.disk.map { $0.free < $0.total / 4 } ?? false)
    case .settingsChanged:
      children.endPauses()
      round.noteNewSettings(in: file)
    case .reload: actions += children.reload()
    case .stop: ending = ending ?? .some(nil)
    }
  }

  private mutating func hear(_ other: Introduction, at address: String) {
    if other.machine.id == file.id, other.run < run, address != file.address || file.cluster == nil
    {
      refuse(copyOf: address)
    }
    guard let own = file.cluster ?? candidate, let theirs = other.cluster else { return }
    let isLed = contact.isAnswered(now: now.monotonic)
    switch strangers.judge(theirs, at: address, own: own, hasControllers: isLed, now: now.monotonic)
    {
    case .ignore(let event): log(event)
    case .yield:
      if options.bugs.contains(.rivalNeverYields) { return }
      contact.reset()
      candidate = nil
      actions += folders.yield(to: theirs, in: &file, wall: now.wall).map { .log($0) }
      learn(theirs.recoveries)
    case .follow:
      if theirs.recoveries.hasLaterControllers(than: own.recoveries) {
        contact.reset()
        file.cluster?.controllers = theirs.controllers
        candidate?.controllers = theirs.controllers
      }
      learn(theirs.recoveries)
      if !isLed, other.machine.id != file.id { file.add(machine: other.machine.address) }
      if isCutOff, !own.recoveries.hasLaterControllers(than: theirs.recoveries) {
        contact.suggest(theirs.controllers.filter { !own.controllers.contains($0) })
      }
    }
  }

  private mutating func learn(_ recoveries: Recoveries) {
    file.cluster?.recoveries.add(recoveries)
    candidate?.recoveries.add(recoveries)
    guard let known = file.cluster?.recoveries else { return }
    actions += folders.follow(known, in: &file, wall: now.wall).map { .log($0) }
  }

  private mutating func act(on finding: StartCheck.Finding?) {
    switch finding {
    case .original(let address): refuse(copyOf: address)
    case .moved(let old):
      file.move([old.hostPart: options.machine.address.hostPart], isWholeCluster: false)
      log(.info, "this machine has moved from \(old) to \(file.address)", .administration)
    case .unreached(let address): log(.warning, StartCheck.advice(for: address))
    case nil: break
    }
  }

  private mutating func refuse(copyOf address: String) {
    ending = ending ?? .some(Machine.refusal(ofCopyOf: address))
  }

  private mutating func follow(_ assignment: Assignment) {
    // An answer of controllers that were given up may be late.
    guard var cluster = file.cluster ?? candidate, cluster.recoveries.allow(assignment) else {
      return
    }
    startCheck.noteAssignment()
    if file.cluster == nil {
      log(.info, "has joined cluster \(cluster.id) as machine \(file.id)", .administration)
    } else if isCutOff {
      log(.info, "the controllers answer")
    }
    contact.recordAnswer(now: now.monotonic)
    strangers.follow(assignment)
    replacements.follow(assignment, now: now.monotonic)
    (isFounding, cluster.founding, file.foundConfiguration) = (assignment.isFounding, nil, nil)
    if !assignment.controllers.isEmpty { cluster.controllers = assignment.controllers }
    (file.cluster, file.settings) = (cluster, assignment.settings)
    (file.machines, file.newcomers) = (assignment.machines, [])
    (file.removedMachines, round.lacksLeader) = (assignment.removed, assignment.lacksLeader)
    learn(assignment.recoveries)
    actions += folders.follow(assignment, in: &file, wall: now.wall).map { .log($0) }
  }

  // Turns.

  /// Call this after inputs, and at ``nextDeadline``.
  package mutating func turn(_ now: Moment) -> [SupervisorAction] {
    self.now = now
    act(on: startCheck.advance(now: now.monotonic))
    if ending == nil, cluster == nil { findCluster() }
    let wanted = wantedReplicas()
    actions += children.reconcile(with: wanted, now: now.monotonic)
    if let refusal = ending {
      (nextGreeting, nextReport) = (now.monotonic + Self.shortPause, .max)
      if children.alive.isEmpty, lastTurns > 0 {
        (lastTurns, nextSave) = (lastTurns - 1, 0)
        keepFolders()
      } else if children.alive.isEmpty {
        actions.append(.exit(refusal: refusal))
      }
    } else {
      if startCheck.hasAddress { keepFolders() }
      if now.monotonic >= nextGreeting { greet() }
      if now.monotonic >= nextReport, mayReport { report() }
    }
    defer { actions = [] }
    return actions
  }

  private mutating func findCluster() {
    if let address = search.ownAddress(run: run, now: now.monotonic) { file.address = address }
    switch search.decide(introduction, now: now.monotonic, &random) {
    case .wait(let text): note(wait: text)
    case .refuse(let reason): ending = .some(reason)
    case .join(let cluster):
      guard let founding = cluster.founding, founding.controller(on: file.id) != nil else {
        candidate = cluster
        return
      }
      (file.cluster, file.settings) = (cluster, founding.settings)
      log(.info, "founds cluster \(cluster.id) as machine \(file.id)", .administration)
    }
  }

  private mutating func keepFolders() {
    if file.cluster != nil, file == saved, now.monotonic >= nextReport,
      let controller = file.cluster?.founding?.controller(on: file.id)
    {
      folders.want(controller)
    }
    actions += folders.nextActions(
      file, saved: saved, alive: children.alive.map(\.id),
      isFresh: contact.answeredAt == now.monotonic, wall: now.wall)
    guard file != saved, now.monotonic >= nextSave else { return }
    nextSave = now.monotonic + Self.pause
    actions.append(.save(file))
  }

  private mutating func wantedReplicas() -> [LocalReplica] {
    guard ending == nil, startCheck.mayStart, let saved,
      contact.answeredAt != nil || saved.cluster?.founding != nil
        || !options.bugs.contains(.waitsForControllers)
    else { return [] }
    let known = file.replicas.filter { local in
      saved.replicas.contains { $0.replica == local.replica }
    }
    return replacements.choose(among: known, now: now.monotonic)
  }

  private var isCutOff: Bool { contact.isCutOff(now: now.monotonic) }

  /// The first steps of a new cluster follow each other quickly.
  private var pause: UInt64 {
    let isNew =
      cluster == nil || cluster?.founding != nil || contact.answeredAt != nil && isFounding
    return isNew && now.monotonic < waits.loggedAt + 15 * second
      ? Self.shortPause : Self.pause
  }

  private mutating func greet() {
    nextGreeting = now.monotonic + (cluster == nil ? 2 * pause : Self.pause)
    let isSettled = startCheck.mayStart && contact.isAnswered(now: now.monotonic)
    let others = round.addresses(in: file, isSettled: isSettled, now: now.monotonic)
    actions += Set(others + (startCheck.address.map { [$0] } ?? [])).sorted().map { .greet($0) }
  }

  private mutating func report() {
    nextReport = now.monotonic + pause
    var report = MachineReport(machine: machine, run: run)
    let replicas = file.replicas.map(\.replica)
    // One that is stopping still has its port and its memory.
    report.machine.replicas =
      replicas + children.alive.filter { !replicas.map(\.id).contains($0.id) }
    report.failures = children.failures(now: now.monotonic) + folders.failures
    (report.settings, report.founders) = (
      file.settings, file.cluster?.founding?.founders.count ?? 0
    )
    (report.condition, report.recoveries) = (condition, cluster?.recoveries ?? Recoveries())
    round.report(to: &report.condition, in: file)
    (report.claim, report.keptFolders) = (strangers.claim, file.keptFolders)
    let warnings = [
      folders.warning(about: file, wall: now.wall), strangers.warning(now: now.monotonic),
    ]
    report.condition.warnings += warnings.compactMap { $0 }
    let founding = options.founding
    if founding.join.count >= founding.replicas { report.wantedReplicas = founding.replicas }
    actions.append(.report(report))
  }

  // The log.

  private var advice: String {
    cluster?.founding == nil
      ? ""
      : ". Their first election needs all of them; if a founder has lost its folder, stop all "
        + "machines and empty their folders"
  }

  private mutating func note(wait text: String) {
    log(waits.note(text, hasCluster: cluster != nil, now: now.monotonic))
  }

  private mutating func log(_ level: LogEvent.Level, _ text: String, _ audit: LogEvent.Audit? = nil)
  {
    actions.append(.log(LogEvent(level, text, audit: audit)))
  }

  private mutating func log(_ event: LogEvent?) { if let event { actions.append(.log(event)) } }
}
