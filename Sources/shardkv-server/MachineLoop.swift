import Glibc
import KVAccess
import KVBasics
import KVDaemon
import KVEventLoop
import KVLinks
import KVMachines
import KVNode
import KVPorts
import KVSettings
import KVStorage
import KVSupervisor

/// Runs a ``MachineSupervisor``: waits for events, passes them on, and carries out its actions.
struct MachineLoop {
  var supervisor: MachineSupervisor
  var links: SupervisorLinks
  let loop: Loop
  var folder: MachineFolder
  var probe: DiskProbe
  var processes: ReplicaProcesses
  var log: EventLog
  let setup: MachineSetup
  var source: SettingsSource
  var given: EffectiveSettings
  var encryption: NodeEncryption
  var nextStart: NextStart?
  /// The machine's file as it was last written.
  var saved: MachineFile?
  /// The results of actions, for the next turn.
  var inputs: [SupervisorInput] = []
  var diskErrors = RareLine()
  /// Why the newest settings are not in use, and why the machine's file was not written.
  var problems: (settings: String?, file: String?)
  /// Whether a replica has opened the machine's ports, or waits for other machines.
  var hasSettledReplica = false
  var hasToldReady = false
  var hasRecordedProtections = false

  /// - Returns: why the machine cannot run; `nil`: it was told to stop.
  mutating func run() -> String? {
    encryption.secure(loop)
    var (events, upkeepAt) = ([LinkInput](), UInt64(0))
    while true {
      if Loop.monotonic() >= upkeepAt {
        upkeepAt = Loop.monotonic() + 1_000 * nanosecondsPerMillisecond
        upkeep()
      }
      let now = Loop.now()
      exchange(events, now: now)
      for input in inputs + processes.takeEnded() { supervisor.take(input, now: now) }
      (inputs, events) = ([], [])
      for action in supervisor.turn(now) {
        if case .exit(let refusal) = action { return refusal }
        carryOut(action, now: now)
      }
      exchange([], now: now)
      if !hasToldReady, hasSettledReplica || !supervisor.expectsClients { tellReady() }
      let deadline = min(supervisor.nextDeadline, links.nextDeadline, upkeepAt)
      loop.poll(until: inputs.isEmpty ? deadline : 0, into: &events)
      for number in loop.takeSignals() { take(signal: number) }
    }
  }

  /// Units that depend on this one expect its ports to be open. A machine that needs others for
  /// that must not keep them from being started.
  private mutating func tellReady() {
    hasToldReady = true
    if let problem = ServiceManager.tell(.serving("supervising \(folder.path)")) {
      log.write(.warning, problem)
    }
  }

  private mutating func exchange(_ events: [LinkInput], now: Moment) {
    let results = links.turn(events, supervisor, now: now)
    inputs += results.inputs
    log.write(results.events)
    loop.perform(results.links)
    loop.flush()
  }

  private mutating func take(signal number: Int32) {
    switch number {
    case SIGHUP:
      log.reopen()
      if hasToldReady { ServiceManager.tell(.reloading) }
      readSettingsAgain()
      if hasToldReady { ServiceManager.tell(.reloaded) }
      inputs.append(.reload)
    case SIGTERM, SIGINT:
      log.write(.info, "stopping: \(number == SIGTERM ? "SIGTERM" : "SIGINT")")
      ServiceManager.tell(.stopping)
      inputs.append(.stop)
    case SupervisedReplica.settledSignal: hasSettledReplica = true
    default: break
    }
  }

  private mutating func upkeep() {
    if source.takeChange() != nil { readSettingsAgain() }
    if folder.restoreLock() || !hasRecordedProtections { recordProtections() }
    // Without this file, the next start would refuse the folder.
    if let saved, folder.lacksFile { carryOut(.save(saved), now: Loop.now()) }
    if var next = nextStart {
      next.check(after: given, encryption, loop, log)
      nextStart = next
    }
    encryption.tellFailures(of: loop, log)
    var rules = AddressRules(
      allowed: given.ranges("allow"), perAddressMax: given.integer("connections-per-address"))
    rules.exempt = supervisor.machines.compactMap { Endpoint($0).flatMap { AddressRange($0.host) } }
    loop.restrict(.node, to: rules)
    _ = loop.takeRefusals()
    var condition = MachineCondition()
    (condition.version, condition.disk) = (programVersion, folder.disk)
    _ = probe.takeChange()
    condition.hasDiskFault = probe.finding != .works
    let settings =
      problems.settings
      ?? nextStart?.problem.map { _ in
        "its newest settings are wrong, so it would not start again"
      }
    condition.storedReplicas = folder.stored(among: supervisor.replicas).map(\.replica.address.peer)
    condition.hasWrongSettings = settings != nil
    condition.hasUnreadSettings = source.hasPendingChange
    let fault = probe.finding.fault.map { "\($0.clause), so it gets no replicas" }
    condition.warnings = [fault, settings, problems.file].compactMap { $0 }
    inputs.append(.measured(condition))
    inputs += folder.missing(among: supervisor.retired).map { .deleted($0) }
    inputs += processes.activities
  }

  /// Only logins and certificates concern the supervisor. Each replica reads its own settings.
  private mutating func readSettingsAgain() {
    do {
      let new = try source.read()
      let (settings, files) = (try setup.nodeSettings(new), try NodeEncryption(new))
      try files.check(insteadOf: encryption)
      try source.accept(new, insteadOf: given)
      (given, encryption, log.least) = (given.taking(new), files, new.logLevel)
      encryption.secure(loop)
      links.change(to: settings, now: Loop.now())
      problems.settings = nil
      recordProtections()
      inputs.append(.settingsChanged)
    } catch {
      problems.settings = "its newest settings are wrong, so a replica that ends cannot start again"
      log.write(.error, "all settings stay as they are: \(error)", audit: .settings)
    }
  }

  /// A full disk must not stop the machine, so this is tried again each second.
  private mutating func recordProtections() {
    do {
      try MachineProtections.save(source, given, inMachine: folder.path)
      hasRecordedProtections = true
    } catch {
      hasRecordedProtections = false
      if let omitted = diskErrors.admit(at: Loop.monotonic()) {
        log.write(.error, "\(error.message)\(omitted)")
      }
    }
  }

  private mutating func carryOut(_ action: SupervisorAction, now: Moment) {
    do throws(StorageError) {
      switch action {
      case .greet(let address): links.greet(address, supervisor, now: now)
      case .report(let report): links.send(report, supervisor, now: now)
      case .save(let file):
        try folder.save(file)
        (saved, problems.file) = (file, nil)
        inputs.append(.saved(file))
      case .create(let new, let name, let cluster):
        try folder.create(new, as: name, in: cluster)
        inputs.append(.created(new, folder: name))
      case .start(let local):
        guard let problem = processes.start(local, supervisor) else { return }
        log.write(.error, "cannot start the process of \(local.folder): \(problem)")
        inputs.append(.ended(local.replica.id, code: ExitCode.internalError.rawValue))
      case .signal(let replica, let signal): processes.send(signal, to: replica)
      case .setAside(let retired): try folder.setAside(retired)
      case .delete(let retired):
        try folder.delete(retired.keptFolder)
        log.write(.info, "deleted \(retired.keptFolder)", audit: .administration)
        inputs.append(.deleted(retired.id))
      case .log(let event): log.write([event])
      case .exit: break
      }
    } catch {
      if case .save = action { problems.file = "it cannot write to its data folder: \(error)" }
      // The replicas go on: they decide themselves whether the disk still serves them.
      if case .create(let new, _, _) = action {
        inputs.append(.notCreated(new.replica.id, reason: error.description))
      } else if let omitted = diskErrors.admit(at: now.monotonic) {
        log.write(.error, "\(error)\(omitted)")
      }
    }
  }
}
