import Glibc
import KVAdmin
import KVBasics
import KVDaemon
import KVEventLoop
import KVJSON
import KVLinks
import KVPorts
import KVProxy
import KVProxyAdmin
import KVProxyOptions
import KVSettings
import KVTLS

/// The main thread: signals, the admin port, the settings file, upgrades. It also distributes
/// changes of backends, whether they come from workers or from operators. No request waits for it.
struct Supervisor<Mode: ProxyMode>: ~Copyable {
  /// The process gets at least this long to stop, because its last bytes need time, too.
  private static var stopNanoseconds: UInt64 { 1_500 * nanosecondsPerMillisecond }
  /// If there is no more time than this to stop, the proxy hardly waits for clients without a
  /// request.
  private static var hurryNanoseconds: UInt64 { 3_000 * nanosecondsPerMillisecond }
  private static var lookNanoseconds: UInt64 { 1_000 * nanosecondsPerMillisecond }
  private static var successorNanoseconds: UInt64 { 20 * nanosecondsPerMillisecond }

  private let loop: Loop
  private var crew: Crew<Mode>
  private var sockets: Sockets
  private var log: EventLog
  private let records: RequestLog
  private var source: SettingsSource
  /// The settings in force.
  private var effective: EffectiveSettings
  private var process: ProcessSettings
  private var certificates: ProxyCertificates
  private var reminder = ExpiryReminder()
  /// Warnings about open ports.
  private var portNotices: [String] = []
  private var admin: ProxyAdmin
  private var checks = HealthChecks<Mode.Question>()
  private var names: NameQuestions
  private var successor: Successor?
  /// Another process serves instead of this one.
  private(set) var isReplaced = false
  private var isDraining = false
  private var stopAt: UInt64?
  private var lookAt: UInt64 = 0
  /// The workers' reports for the admin port so far; `nil`: it has not asked.
  private var reports: [WorkerReport]?
  private var links: [LinkInput] = []

  init(
    _ loop: Loop, _ crew: Crew<Mode>, _ sockets: Sockets, _ log: EventLog, _ records: RequestLog,
    _ source: SettingsSource, _ settings: GivenProxy<Mode>,
    _ certificates: ProxyCertificates, _ names: NameQuestions
  ) throws(Failure) {
    self.loop = loop
    self.crew = crew
    self.sockets = sockets
    self.log = log
    self.records = records
    self.source = source
    effective = settings.effective
    process = settings.process
    self.certificates = certificates
    self.names = names
    admin = ProxyAdmin(
      try settings.admin(),
      ProxyFacts(
        mode: Mode.name, startedAt: Loop.now().wall, settings: Array(effective.json.text.utf8)))
    admin.facts.commit = programCommit
    portNotices = sockets.notices(settings)
    for notice in portNotices { log.write(.info, notice) }
    loop.watch(crew.news.wakeup)
    loop.watch(names.wakeup)
    for name in names.known { loop.learn(name.addresses, of: name.name) }
    secureChecks()
    checks.update(Mode.pools(settings.settings), now: Loop.now().monotonic)
  }

  /// Runs until all workers have ended, or the time for that is over.
  mutating func run() {
    while crew.working > 0 {
      loop.poll(until: deadline, into: &links)
      let now = Loop.now()
      for number in loop.takeSignals() { take(signal: number) }
      admin.beginTurn(now)
      takeNews(now.monotonic)
      takeNames()
      for link in links {
        if link.connection.portKind == .http { admin.handle(link) } else { checks.handle(link) }
      }
      links.removeAll(keepingCapacity: true)
      checks.turn(now: now.monotonic)
      while let order = admin.next() {
        switch order {
        case .report:
          reports = []
          crew.tell(.report)
        case .change(let order): crew.tell(.order(order))
        }
      }
      var effects = WorkerEffects()
      checks.flush(into: &effects)
      for order in effects.orders { crew.tell(.order(order)) }
      admin.flush(into: &effects.links, &effects.events)
      loop.perform(effects.links)
      loop.flush()
      log.write(effects.events)
      if now.monotonic >= lookAt {
        lookAt = now.monotonic + Self.lookNanoseconds
        if let change = source.takeChange() { readSettingsAgain(change) }
        noteExpiry()
      }
      watchSuccessor()
      if let stopAt, now.monotonic >= stopAt {
        log.write(.info, "stopping, although clients are still connected")
        break
      }
    }
    log.write(.info, "ended")
    records.finish()
  }

  private var deadline: UInt64 {
    if admin.wantsTurn { return 0 }
    var deadline = min(admin.deadline, checks.deadline, names.deadline, lookAt, stopAt ?? .max)
    if successor != nil { deadline = min(deadline, loop.wokeAt + Self.successorNanoseconds) }
    return deadline
  }

  private mutating func takeNews(_ now: UInt64) {
    for news in crew.news.takeAll() {
      switch news {
      case .orders(let orders, let author):
        for order in orders {
          crew.tell(.order(order), except: author)
          checks.handle(order, now: now)
        }
      case .report(let report):
        reports?.append(report)
      case .drained: crew.ended()
      }
    }
    // A worker that has ended does not report.
    if let all = reports, all.count >= crew.working {
      reports = nil
      admin.informed(all, process: .current(startedAt: admin.facts.startedAt))
    }
  }

  private mutating func takeNames() {
    let news = names.turn(log)
    for name in news { loop.learn(name.addresses, of: name.name) }
    crew.tell(news)
  }

  private mutating func take(signal number: Int32) {
    if isReplaced, FirstProcess.isThis {
      // The signal was meant for the process that serves.
      FirstProcess.pass(on: number)
      if number == SIGUSR2 { return }
    }
    switch number {
    case SIGHUP:
      log.reopen()
      records.open(process.accessLog)
      readSettingsAgain("SIGHUP")
    case SIGQUIT: drain("SIGQUIT")
    case SIGUSR2: startSuccessor()
    case SIGTERM: stop(within: process.drainTimeout, "SIGTERM")
    case SIGINT: stop(within: 0, "SIGINT")
    default:
      let name = HarmlessSignals.name(of: number) ?? "signal \(number)"
      log.write(
        .info,
        "\(name) has no effect. SIGHUP reads the settings again, SIGUSR2 restarts the program "
          + "without a pause, SIGQUIT stops it when all requests are done, SIGTERM does the same "
          + "but after drain-timeout at the latest")
    }
  }

  /// Ends the process when all requests are done, or after so many nanoseconds.
  private mutating func stop(within time: UInt64, _ cause: String) {
    let end = Loop.now().monotonic + max(time, Self.stopNanoseconds)
    guard end < stopAt ?? .max else { return }
    ServiceManager.tell(.stopping)
    drain(cause)
    // A client's next request may already be on its way, and take longer than this.
    if time <= Self.hurryNanoseconds { crew.tell(.hurry) }
    stopAt = end
  }

  /// Finishes all active requests and accepts no new clients.
  private mutating func drain(_ cause: String) {
    guard !isDraining else { return }
    isDraining = true
    successor?.stop()
    successor = nil
    admin.facts.isDraining = true
    log.write(.info, "\(cause): finishing active requests")
    crew.tell(.drain)
  }
}

// Reading the settings again.
extension Supervisor {
  /// Applies all changed settings that can change while the proxy runs, or none if there is a
  /// mistake.
  private mutating func readSettingsAgain(_ cause: String) {
    ServiceManager.tell(.reloading)
    defer { ServiceManager.tell(.reloaded) }
    do throws(Failure) {
      let new = try GivenProxy<Mode>(&source)
      let newCertificates = try ProxyCertificates(new)
      try newCertificates.check(insteadOf: certificates)
      let adminSettings = try new.admin()
      try source.accept(new.effective, insteadOf: effective)
      admin.change(adminSettings)
      certificates = newCertificates
      secureChecks()
      crew.tell(certificates.contexts)
      let changes = effective.changes(to: new.effective)
      if process.accessLog != new.process.accessLog { records.open(new.process.accessLog) }
      effective = effective.taking(new.effective)
      process = new.process.fitting(
        log, filesPerClient: Mode.filesPerClient,
        isAsked: new.effective.isGiven("max-connections"))
      log.least = effective.logLevel
      crew.tell(new.settings, process, least: log.least)
      checks.update(Mode.pools(new.settings), now: Loop.now().monotonic)
      names.update(Mode.pools(new.settings))
      admin.facts.settings = Array(effective.json.text.utf8)
      admin.facts.settingsReadAt = Loop.now().wall
      portNotices = sockets.notices(new)
      admin.facts.reloadProblem = nil
      for warning in new.warnings { log.write(.warning, warning) }
      if changes.isEmpty { log.write(.info, "\(cause), but no setting is different") }
      for change in changes {
        log.write(
          .info,
          "\(cause): \(change.after.name) is now \(change.after.value ?? "not set"), by "
            + "\(change.after.origin); it was \(change.before.value ?? "not set")"
            + (change.needsRestart ? "; this takes effect after SIGUSR2 or a restart" : ""),
          audit: .settings)
      }
    } catch {
      admin.facts.reloadProblem = error.message.split(separator: "\n").joined(separator: "; ")
      log.write(
        .error, "\(cause), but nothing was changed: \(error)", audit: .settings)
    }
  }
}

// TLS.
extension Supervisor {
  /// Warns of a certificate that expires soon: always in the status, and once a day in the log.
  private mutating func noteExpiry() {
    let now = Loop.now()
    admin.facts.certificateExpiry = certificates.expiry?.until
    admin.facts.notices = portNotices
    guard let notice = certificates.expiry?.notice(at: Int64(now.wall / 1_000)) else { return }
    admin.facts.notices.append(String(notice.dropLast()))
    if reminder.isDue(at: now.monotonic) { log.write(.warning, notice) }
  }

  private func secureChecks() { certificates.contexts.secure(.secureProxyChecks, of: loop) }
}

// Upgrades.
extension Supervisor {
  private mutating func startSuccessor() {
    guard successor == nil, !isDraining else {
      log.write(
        .info,
        "SIGUSR2 has no effect: this process is already being replaced, or is stopping")
      return
    }
    do throws(Failure) {
      try source.checkRestart(insteadOf: effective)
      let new = try Successor(sockets)
      successor = new
      log.write(.info, "SIGUSR2: process \(new.process) starts, and will take over")
    } catch {
      log.write(.error, "SIGUSR2 failed, and this process keeps serving: \(error)")
    }
  }

  private mutating func watchSuccessor() {
    guard let new = successor else { return }
    switch new.state() {
    case .starting: break
    case .failed(let reason):
      successor = nil
      log.write(
        .error, "process \(new.process) did not take over, and this one keeps serving: \(reason)")
    case .serving:
      successor = nil
      isReplaced = true
      ServiceManager.tell(.replaced(by: new.process))
      // The new process now answers requests to the admin port.
      loop.stopListening()
      drain("process \(new.process) has taken over")
    }
  }
}

extension ProcessReading {
  /// - Parameter startedAt: milliseconds since 1970.
  fileprivate static func current(startedAt: UInt64) -> ProcessReading {
    var reading = ProcessReading()
    let usage = ProcessUse.resources
    reading.processorSeconds =
      ProcessUse.seconds(usage.ru_utime) + ProcessUse.seconds(usage.ru_stime)
    reading.residentBytes = ProcessUse.residentBytes
    reading.openFiles = ProcessUse.openFiles
    reading.openFilesMax = ProcessUse.openFilesMax
    reading.startedSeconds = Double(startedAt) / 1_000
    return reading
  }
}
