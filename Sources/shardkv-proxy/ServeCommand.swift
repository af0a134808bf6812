import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVEventLoop
import KVLinks
import KVPorts
import KVProxy
import KVProxyOptions
import KVSettings

/// Serves until the process is asked to stop.
func serve<Mode: ProxyMode>(_ mode: Mode.Type, _ command: ParsedCommand) throws(Failure) {
  HarmlessSignals.ignore()
  var source = SettingsSource(command, Mode.table)
  let given = try GivenProxy<Mode>(&source)
  _ = try given.admin()
  let certificates = try ProxyCertificates(given)
  if command.isOn("test") {
    try certificates.check()
    for warning in given.warnings { EventLog.put("warning: \(warning)\n", on: STDERR_FILENO) }
    EventLog.put("The settings are valid.\n", on: STDOUT_FILENO)
    return
  }
  let log = try EventLog(given.effective)
  for warning in given.warnings { log.write(.warning, warning) }
  var limits = LoopLimits()
  // Health checks have their own deadlines.
  limits.connectTimeout = 5_000 * nanosecondsPerMillisecond
  let loop = Loop(limits: limits)
  let signals = [SIGTERM, SIGINT] + HarmlessSignals.numbers
  loop.catchSignals(signals)
  // Before any socket is opened, so that it cannot be mistaken for an inherited one.
  var sockets = Sockets()
  let workers = given.process.workers ?? usableProcessors()
  let entrances = try sockets.openForClients(given.process.listen, workers: workers, loop)
  let portKind = sockets.openForAdmin(given.process.adminListen, loop, log)
  if let portKind { try listen(loop, at: portKind) }
  let process = given.process.fitting(
    log, filesPerClient: Mode.filesPerClient, isAsked: given.effective.isGiven("max-connections"))

  let records = RequestLog(process.accessLog, log)
  let clients = ClientCount()
  let news = Mailbox<WorkerNews>()
  let seed = UInt64.random(in: .min ... .max)
  let names = NameQuestions(Mode.pools(given.settings), log)
  let crew = Crew<Mode>(count: workers, news, names.known) { number, mail in
    WorkerThread(
      number: number, count: workers, sockets: entrances.every(workers, from: number),
      settings: given.settings, process: process, contexts: certificates.contexts,
      seed: seed, log: log, records: records, clients: clients, mail: mail, news: news)
  }
  let places = unique(entrances.map(\.address)).joined(separator: ",")
  log.write(
    .info,
    "\(version) serves \(Mode.name) at \(places), process \(getpid()), threads: \(workers)")
  if let sentence = given.effective.sentences.first { log.write(.info, sentence) }
  let predecessor = sockets.predecessor
  var supervisor = try Supervisor(
    loop, crew, sockets, log, records, source, given, certificates, names)
  let admin = portKind.map { " admin \($0.address)" } ?? ""
  EventLog.put("ready \(places)\(admin)\n", on: STDOUT_FILENO)
  if let predecessor {
    Successor.report(to: predecessor)
  } else if let problem = ServiceManager.tell(.serving("serving at \(places)")) {
    log.write(.warning, problem)
  }
  if command.command == Mode.name, predecessor == nil, let first = entrances.first {
    let isSecure = certificates.contexts.clients != nil
    EventLog.put(
      hint(Mode.trial(at: first.address, isSecure: isSecure), portKind), on: STDERR_FILENO)
  }
  supervisor.run()
  if supervisor.isReplaced, FirstProcess.isThis { FirstProcess.outliveSuccessors(signals) }
}

/// What a person who tries the proxy can do next.
private func hint(_ trial: String, _ admin: ListeningSocket?) -> String {
  var lines = ["Try it:  \(trial)"]
  if let admin {
    lines.append("See it:  shardkv-proxy status --admin \(admin.address)")
  }
  return (lines + ["Stop it: Ctrl-C", ""]).joined(separator: "\n")
}

private func listen(_ loop: Loop, at socket: ListeningSocket) throws(Failure) {
  // `ProxyAdmin` has a lower limit, and answers clients above it.
  let limits = PortLimits(acceptedMax: 200)
  do throws(LoopError) {
    try loop.listen(at: socket, for: .http, limits)
  } catch {
    throw Failure(.internalError, error.description)
  }
}

extension ProcessSettings {
  /// Lowers `max-connections` to the number of clients that the limit of open files allows.
  /// - Parameter isAsked: `max-connections` was set explicitly, so a lower number is a warning.
  func fitting(_ log: EventLog, filesPerClient: Int, isAsked: Bool) -> ProcessSettings {
    let descriptors = raiseDescriptorLimit()
    let most = max(16, (descriptors - 128) / filesPerClient)
    guard connectionsMax > most else { return self }
    log.write(
      isAsked ? .warning : .debug,
      "the system allows \(descriptors) open files, enough for \(most) clients instead of "
        + "\(connectionsMax) (max-connections); raise the limit with 'ulimit -n'")
    var settings = self
    settings.connectionsMax = most
    return settings
  }
}

extension [ListeningSocket] {
  /// Every `count`th socket, beginning with this one: the share of one of `count` workers.
  fileprivate func every(_ count: Int, from first: Int) -> [ListeningSocket] {
    stride(from: first, to: endIndex, by: count).map { self[$0] }
  }
}
