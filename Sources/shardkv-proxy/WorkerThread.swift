import Glibc
import KVBasics
import KVDaemon
import KVEventLoop
import KVLinks
import KVPorts
import KVProxy
import KVProxyOptions

/// A message from the main thread to a worker's thread.
enum WorkerMail<Settings: Sendable>: Sendable {
  case input(WorkerInput<Settings>)
  case process(ProcessSettings, least: LogEvent.Level)
  /// TLS contexts for new connections.
  case contexts(ProxyContexts)
  /// Names of backends that have new addresses, or have resolved for the first time.
  case names([ResolvedName])
}

/// A message from a worker's thread to the main thread.
enum WorkerNews: Sendable {
  /// Changes of backends that the other workers must know.
  case orders([BackendOrder], from: Int)
  case report(WorkerReport)
  /// Everything has been sent, and the thread has ended.
  case drained
}

/// One worker with its loop, in its own thread. It waits for no other thread, except for
/// the moment in which one counts a request at a backend with `max-connections`.
struct WorkerThread<Mode: ProxyMode>: Sendable {
  let number: Int
  let count: Int
  let sockets: [ListeningSocket]
  let settings: Mode.Worker.Settings
  let process: ProcessSettings
  let contexts: ProxyContexts
  let seed: UInt64
  let log: EventLog
  let records: RequestLog
  /// The number of clients of all workers.
  let clients: ClientCount
  let mail: Mailbox<WorkerMail<Mode.Worker.Settings>>
  let news: Mailbox<WorkerNews>

  /// Where the clients of each socket arrive.
  var portKinds: [PortKind] {
    sockets.indices.map { PortKind(rawValue: PortKind.proxyClients.rawValue + UInt32($0)) }
  }

  func start() {
    startThread {
      var run = WorkerRun(self)
      run.untilDrained()
      // Free the loop before the main thread may end the process.
      _ = consume run
      news.send(.drained)
    }
  }
}

/// The loop of a ``WorkerThread``.
private struct WorkerRun<Mode: ProxyMode>: ~Copyable {
  private let thread: WorkerThread<Mode>
  private let loop: Loop
  private var worker: Mode.Worker
  private var gate: ClientGate
  private var log: EventLog
  private var recorder: RequestRecorder
  private var refusalLine = RareLine()
  private var links: [LinkInput] = []
  private var inputs: [WorkerInput<Mode.Worker.Settings>] = []

  init(_ thread: WorkerThread<Mode>) {
    self.thread = thread
    log = thread.log
    loop = Loop(limits: Mode.limits(thread.settings))
    loop.watch(thread.mail.wakeup)
    loop.relay(at: .proxyBackends)
    loop.relay(at: .secureProxyBackends)
    worker = Mode.makeWorker(
      thread.settings, thread.number, of: thread.count, seed: thread.seed)
    gate = ClientGate(thread.process, thread.clients, refusal: Mode.refusal(at:))
    recorder = RequestRecorder(thread.process, thread.records)
    for (socket, portKind) in zip(thread.sockets, thread.portKinds) {
      // No limit here: the gate counts the clients of all workers.
      let limits = PortLimits(acceptedMax: .max, sharesPort: true)
      do throws(LoopError) {
        try loop.listen(at: socket, for: portKind, limits)
      } catch {
        log.write(.error, "a worker thread cannot listen: \(error)")
        _exit(ExitCode.internalError.rawValue)
      }
    }
    take(thread.contexts)
    restrict(thread.process)
  }

  mutating func untilDrained() {
    var isDrained = false
    while !isDrained || loop.pendingBytes > 0 || loop.isClosing || loop.isShakingHands {
      loop.poll(until: worker.deadline == .max ? nil : worker.deadline, into: &links)
      for reason in loop.takeRefusals() {
        guard let more = refusalLine.admit(at: loop.wokeAt) else { continue }
        log.write(.warning, "refused a client: \(reason)\(more)", audit: .refusal)
      }
      gate.admit(&links, loop, log)
      for link in links { inputs.append(.link(link)) }
      links.removeEach()
      takeMail()
      var effects = worker.turn(Loop.now(), inputs)
      inputs.removeEach()
      loop.perform(effects.links)
      loop.flush()
      if !effects.events.isEmpty { log.write(effects.events) }
      if !effects.records.isEmpty { recorder.write(effects.records, log) }
      if !effects.orders.isEmpty {
        thread.news.send(.orders(effects.orders, from: thread.number))
      }
      if let report = effects.report.take() { thread.news.send(.report(report)) }
      isDrained = effects.isDrained
    }
    gate.leave()
  }

  private func restrict(_ process: ProcessSettings) {
    for portKind in thread.portKinds { loop.restrict(portKind, to: process.rules) }
    loop.applyRulesToOpenConnections()
  }

  private func take(_ contexts: ProxyContexts) {
    for portKind in thread.portKinds {
      loop.secure(portKind, accepted: contexts.clients)
      if contexts.clients != nil { loop.closePlainConnections(at: portKind) }
    }
    for portKind in [PortKind.secureProxyBackends, .secureProxyChecks] {
      contexts.secure(portKind, of: loop)
    }
    loop.closeUntrustedConnections()
  }

  private mutating func takeMail() {
    for mail in thread.mail.takeAll() {
      switch mail {
      case .process(let settings, let least):
        log.least = least
        gate.settings = settings
        restrict(settings)
        recorder.settings = settings
      case .contexts(let contexts): take(contexts)
      case .names(let names):
        for name in names {
          loop.learn(name.addresses, of: name.name)
          worker.resolved(
            name, outdated: loop.connections(to: name.name, notAt: name.addresses))
        }
      case .input(let input):
        // Clients that have just connected are still served, so accept them before the worker
        // knows.
        if case .drain = input {
          loop.stopListening()
          gate.leave()
        }
        if case .settings(let settings) = input { loop.limits = Mode.limits(settings) }
        inputs.append(input)
      }
    }
  }
}
