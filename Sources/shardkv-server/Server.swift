import Glibc
import KVAccess
import KVBasics
import KVDaemon
import KVEventLoop
import KVLinks
import KVNode
import KVPorts
import KVRedisCommands
import KVServices
import KVSettings
import KVStorage

/// Runs one node: waits for events, passes them to the node, and executes its decisions.
struct Server: ~Copyable {
  /// The time limit for stopping a node, including its last output.
  static var stopNanoseconds: UInt64 { 2_000 * nanosecondsPerMillisecond }

  var node: Node
  let loop: Loop
  private(set) var storage: ServerStorage
  private var scripts: ScriptThread
  private let heartbeats: HeartbeatThread
  private var log: EventLog
  private var memory: ProcessMemory
  private var source: SettingsSource
  private var given: EffectiveSettings
  private var encryption: NodeEncryption
  private var upkeep: Upkeep
  private(set) var supervised: SupervisedReplica?
  /// How many data replicas share the disk.
  private var diskParts: UInt64 = 1
  private var inputs: [NodeInput] = []
  private var links: [LinkInput] = []
  private var stopAt: UInt64?
  private var keyMemory = KeyMemory()
  private var turns = TurnMeasure()
  private var idleTime = IdleTime()
  private var refusals = RareLine()
  /// Host names that were logged already. They cannot be compared with client addresses.
  private var namedHosts: [String] = []
  /// When to report the resource use to the node again.
  private var measureAt: UInt64 = 0
  private static var measureNanoseconds: UInt64 { 1_000 * nanosecondsPerMillisecond }
  /// When the free disk space and memory were last reported, and the bytes written since then.
  private var lookedAtRoomAt: UInt64 = 0
  private var writtenBytes = 0
  /// The bytes that waited to be sent, or were read ahead, at that time.
  private var measuredBuffers = 0
  private var checkReadersAt: UInt64 = 0
  /// How long a client may read nothing while the node needs the memory of its answers.
  private static let stalledReaderNanoseconds: UInt64 = 2_000 * nanosecondsPerMillisecond
  /// The time between such reports: while clients wait for memory, after writes, and on an idle
  /// node.
  private static var awaitedLookNanoseconds: UInt64 { 2 * nanosecondsPerMillisecond }
  private static var lookAtRoomNanoseconds: UInt64 { 100 * nanosecondsPerMillisecond }
  private static var idleLookNanoseconds: UInt64 { 1_000 * nanosecondsPerMillisecond }
  private static var lookAtRoomBytes: Int { 1 << 20 }

  init(
    node: consuming Node, loop: Loop, storage: ServerStorage, log: EventLog,
    memory: ProcessMemory, source: SettingsSource, given: EffectiveSettings,
    encryption: NodeEncryption, upkeep: Upkeep, supervised: SupervisedReplica?
  ) {
    self.node = node
    self.loop = loop
    heartbeats = HeartbeatThread(loop)
    self.storage = storage
    self.log = log
    self.memory = memory
    self.source = source
    self.given = given
    self.encryption = encryption
    (self.upkeep, self.supervised) = (upkeep, supervised)
    let limit = self.memory.limit(Loop.monotonic())
    scripts = ScriptThread(
      memoryMax: limit.map { Int(clamping: $0) }, version: RedisServerSettings.newestRedisVersion)
    // No connection has been accepted yet.
    encryption.secure(loop)
    loop.watch(storage.wakeup)
    loop.watch(scripts.wakeup)
    restrictPorts()
  }

  /// Applies the address restrictions to the loop. Other nodes of the cluster can always connect,
  /// so that it cannot lock itself out.
  private mutating func restrictPorts() {
    var rules = AddressRules(
      allowed: given.ranges("allow"), perAddressMax: given.integer("connections-per-address"))
    for portKind in [PortKind.redis, .sentinel, .http] { loop.restrict(portKind, to: rules) }
    if !rules.isForAll {
      let hosts = node.knownHosts
      rules.exempt = hosts.compactMap { AddressRange($0) }
      let names = hosts.filter { AddressRange($0) == nil }
      if !rules.allowed.isEmpty, !names.isEmpty, names != namedHosts {
        log.write(
          .warning,
          "some nodes are known only by name: \(names.joined(separator: ", ")). Add their "
            + "addresses to --allow, or they cannot reach this node")
        namedHosts = names
      }
    }
    loop.restrict(.node, to: rules)
  }

  private mutating func tellRefusals() {
    for reason in loop.takeRefusals() {
      guard let omitted = refusals.admit(at: loop.wokeAt) else { continue }
      log.write(.warning, "refused \(reason)\(omitted)", audit: .refusal)
    }
  }

  /// Runs until the node stops. Throws if the disk fails, and sends nothing after that.
  mutating func run() throws(StorageError) -> NodeStop {
    keyMemory.claimThread()
    while true {
      takeInputs()
      let begin = Loop.now()
      heartbeats.begin(begin.monotonic)
      var effects = node.turn(begin, inputs)
      heartbeats.end()
      inputs.removeEach()
      let end = Loop.monotonic()
      heartbeats.learn(node, end)
      if end > begin.monotonic + Self.busyNanoseconds {
        inputs.append(.wasBusy(end - begin.monotonic))
      }
      if let stop = effects.stop, case .rebuild(_, let discard) = stop {
        loop.perform(effects.links)
        loop.flush()
        log.write(effects.events)
        try storage.order(discard)
        return stop
      }
      // Without a storage thread, all records of this turn are written before anything is sent.
      // With one, they may be written later: messages that need durable records wait for its
      // receipt, which never comes after a failure.
      try storage.write(effects)
      for case .write(_, _, let bytes) in effects.files { writtenBytes += bytes.count }
      // Messages that do not depend on the disk are sent before the sync, so that other replicas
      // sync at the same time.
      loop.perform(effects.links)
      loop.flush()
      log.write(effects.events)
      // The receipt is an input of the next turn, which follows immediately and sends the messages
      // that waited for the sync.
      if let number = try storage.sync(effects) { inputs.append(.synced(number)) }
      storage.order(&effects.background)
      if !effects.scripts.isEmpty { scripts.order(effects.scripts) }
      keyMemory.step { node.compact(&$0) }
      let done = Loop.monotonic()
      turns.note(from: loop.wokeAt, to: done)
      if let change = idleTime.note(from: loop.wokeAt, to: done) { inputs.append(change) }
      if supervised?.awaitsReadiness == true, node.canServeClients {
        supervised?.openPorts(loop, log)
      }
      if let stop = effects.stop { return finish(stop) }
      if let stopAt, Loop.monotonic() >= stopAt {
        log.write(.warning, "stopping with unfinished work")
        return finish(.drained)
      }
    }
  }

  /// Work that takes longer is reported to the node.
  private static var busyNanoseconds: UInt64 { 100 * nanosecondsPerMillisecond }

  private static var signalAdvice: String {
    "SIGHUP reopens --log-file and reads the settings again, SIGTERM stops this replica"
  }

  /// Reloads the settings: applies either all changes that need no restart, or none.
  private mutating func readSettingsAgain(_ cause: String) {
    ServiceManager.tell(.reloading)
    defer { ServiceManager.tell(.reloaded) }
    var (kind, what) = ("settings", "settings")
    do {
      let new = try source.read()
      var settings = try NodeSettings(new)
      (kind, what) = ("certificate", "certificates")
      let files = try NodeEncryption(new)
      try files.check(insteadOf: encryption)
      (kind, what) = ("settings", "settings")
      try source.accept(new, insteadOf: given)
      encryption = files
      encryption.secure(loop)
      upkeep.accepted()
      let changes = given.changes(to: new)
      given = given.taking(new)
      supervised?.noteProtections(of: given, log)
      restrictPorts()
      loop.applyRulesToOpenConnections()
      settings.httpPages.settings = Array(given.json.text.utf8)
      inputs.append(.settings(settings))
      log.least = new.logLevel
      if changes.isEmpty { log.write(.info, "\(cause): all settings are the same") }
      for change in changes {
        log.write(
          .info,
          "\(cause): \(change.after.name) is \(change.after.value ?? "not set") by "
            + "\(change.after.origin), before \(change.before.value ?? "not set")"
            + (change.needsRestart ? "; this takes effect at the next start" : ""),
          audit: .settings)
      }
    } catch {
      upkeep.refused(kind, what, error)
      log.write(
        .error, "\(cause), but all settings stay as they are: \(error)", audit: .settings)
    }
  }

  /// Replaces this process with a new run, unless that would use half-written settings. Returns
  /// only with an error.
  func restart() -> Failure {
    do {
      try source.checkRestart(insteadOf: given)
    } catch {
      return Failure(error.code, "this replica must start again, but \(error.message)")
    }
    return Restart.failure()
  }

  private var lookAtRoomAt: UInt64 {
    if node.awaitsMeasurement { return lookedAtRoomAt + Self.awaitedLookNanoseconds }
    let isIdle = writtenBytes == 0 && !node.watchesCapacity
    return lookedAtRoomAt + (isIdle ? Self.idleLookNanoseconds : Self.lookAtRoomNanoseconds)
  }

  /// Waits for events, unless some are pending, and collects them.
  private mutating func takeInputs() {
    var deadline: UInt64? = 0
    if inputs.isEmpty {
      // An idle node must check its files, too.
      let isWatching = node.watchesCapacity || node.awaitsMeasurement
      deadline = min(
        node.nextDeadline, measureAt, stopAt ?? .max, isWatching ? lookAtRoomAt : .max,
        keyMemory.nextStep)
    }
    loop.poll(until: deadline, into: &links)
    if loop.hasLeftInput { inputs.append(.inputLeft) }
    let now = loop.wokeAt
    let hasChanged =
      writtenBytes >= Self.lookAtRoomBytes || memory.hasChanged
      || abs(loop.pendingBytes + loop.readAheadBytes - measuredBuffers) >= Self.lookAtRoomBytes
    let room = now >= lookAtRoomAt || hasChanged ? measureRoom(now) : []
    encryption.tellFailures(of: loop, log)
    tellRefusals()
    for number in loop.takeSignals() {
      if number == SIGHUP {
        log.reopen()
        readSettingsAgain("SIGHUP")
        continue
      }
      if let name = HarmlessSignals.name(of: number) {
        log.write(.info, "\(name) has no effect: \(Self.signalAdvice)")
        continue
      }
      guard stopAt == nil else { continue }
      log.write(.info, "stopping: \(number == SIGTERM ? "SIGTERM" : "SIGINT")")
      ServiceManager.tell(.stopping)
      stopAt = Loop.now().monotonic + Self.stopNanoseconds
      supervised?.closePorts(loop)
      inputs.append(.stop)
    }
    // Threads' results precede the messages of this wait.
    inputs += storage.takeResults()
    inputs += scripts.takeResults()
    if !room.isEmpty { inputs += room }
    var hasAccepted = false
    for link in links {
      if case .accepted = link { hasAccepted = true }
      inputs.append(.link(link))
    }
    if hasAccepted { inputs += supervised?.machineClients(among: links, loop) ?? [] }
    if now >= measureAt {
      measureAt = now + Self.measureNanoseconds
      if let change = source.takeChange() { readSettingsAgain(change) }
      restrictPorts()
      if let probe = storage.takeProbe() { inputs.append(probe) }
      storage.require(node.indispensableFiles, log)
      openLatePort()
      followMachine()
      tellOfThisProcess()
    }
    links.removeEach()
  }

  /// Measures the free disk space and memory. It may poll again, so take signals and the results of
  /// threads afterwards.
  private mutating func measureRoom(_ now: UInt64) -> [NodeInput] {
    lookedAtRoomAt = now
    (writtenBytes, measuredBuffers) = (0, loop.pendingBytes + loop.readAheadBytes)
    let disk: [NodeInput] = storage.space().map { [.diskSpace($0.part(of: diskParts))] } ?? []
    guard let use = measureMemory(now) else { return disk }
    let returning = keyMemory.plan(use, isAwaited: node.awaitsFreeMemory, now: now)
    guard let limit = use.limit else { return disk }
    var space = MemorySpace(used: use.used, limit: limit, allocated: use.allocated)
    (space.isExact, space.returning, space.output) = (use.isExact, returning, loop.pendingBytes)
    space.input = loop.readAheadBytes
    loop.limits.readAheadMax = space.inputMax
    // Clients that read are slowed down long before any connection is closed.
    loop.limits.outputSoftMax = max(
      64 << 10, min(LoopLimits.store.outputSoftMax, node.answerRoom / 16))
    loop.limits.outputTotalMax = space.outputHardMax
    if now >= checkReadersAt, node.awaitsReaders {
      checkReadersAt = now + Self.stalledReaderNanoseconds / 10
      loop.closeStalledReaders(bytesMin: 64 << 10, duration: Self.stalledReaderNanoseconds)
    }
    return disk + [.memorySpace(space)]
  }

  /// With gigabytes of free blocks this takes longer than followers wait for a heartbeat.
  private mutating func measureMemory(_ now: UInt64) -> ProcessMemory.Measurement? {
    heartbeats.begin(now)
    let isAwaited = node.awaitsFreeMemory || node.awaitsMeasurement
    let use = memory.measure(now, isAwaited: isAwaited, isFull: node.isProcessFull)
    heartbeats.end()
    if case let end = Loop.monotonic(), end > now + Self.busyNanoseconds {
      inputs.append(.wasBusy(end - now))
      // Without what has arrived in the meantime, the other replicas would seem silent.
      loop.poll(until: 0, into: &links)
    }
    return use
  }

  private mutating func followMachine() {
    guard supervised != nil else { return }
    if let file = supervised?.takeChangedFile() {
      if let view = supervised?.view(of: file) { inputs.append(.machine(view)) }
      diskParts = supervised?.diskParts(in: file) ?? 1
      if let limit = supervised?.memoryLimit(in: file), memory.change(limit: limit) {
        log.write(.info, "the cluster's replica-memory is \(sized(limit))", audit: .settings)
      }
    }
    if supervised?.hasUnrecordedProtections == true { supervised?.noteProtections(of: given, log) }
    if node.hasLeft { supervised?.closePorts(loop) }
    if node.canServeClients { supervised?.openPorts(loop, log) }
    supervised?.notePassingSecond(
      knowsLeader: node.knowsLeader, awaitsControllers: node.awaitsControllers)
  }

  private mutating func openLatePort() {
    guard let (socket, limits) = upkeep.takePort() else { return }
    do throws(LoopError) {
      try loop.listen(at: socket, for: .http, limits)
      log.write(.info, "this replica serves HTTP at \(socket.address) now")
    } catch {
      log.write(.error, "this replica does not serve HTTP: \(error)")
    }
  }

  /// Reports the resource use for the status and the metrics.
  private mutating func tellOfThisProcess() {
    var measure = ProcessMeasure.current()
    (measure.longestTurnMicroseconds, measure.longestRecentTurnMicroseconds) = turns.next()
    inputs.append(.measured(measure))
    let expiry = encryption.expiry
    let notices = upkeep.notices(expiry, Loop.now())
    inputs.append(.noticed(notices.all + scripts.notices))
    if let line = notices.line { log.write(.warning, line) }
    node.noteProgram(
      commit: programCommit, isReloadSuccessful: upkeep.refusal == nil,
      certificateExpiry: expiry?.until)
  }

  /// Sends the remaining output within the time limit.
  private mutating func finish(_ stop: NodeStop) -> NodeStop {
    let end = stopAt ?? Loop.now().monotonic
    while loop.pendingBytes > 0, Loop.now().monotonic < end {
      loop.poll(until: end, into: &links)
      links.removeAll(keepingCapacity: true)
    }
    log.write(.info, "stopped")
    return stop
  }
}
