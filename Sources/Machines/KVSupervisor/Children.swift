import KVBasics
import KVMachines
import KVPorts

/// The processes of a machine's replicas. Times are monotonic nanoseconds.
struct Children: Sendable {
  private enum State: Sendable {
    case running(since: UInt64)
    case stopping(killAt: UInt64)
    case waiting(until: UInt64)
    /// Starting it again would not help before an operator has done something.
    case failed
  }

  private struct Child: Sendable {
    var replica: PlacedReplica
    var state: State
    /// Why it has last ended.
    var problem: String?
    /// How often in a row it has ended because of its folder or its settings.
    var refusals = 0
    /// Its last activity, and how many times in a row that has stayed the same.
    var activity: (value: UInt64, repeats: Int) = (0, 0)
  }

  private static let restartPause = second
  /// The pause doubles up to this while the folder or the settings stay wrong.
  private static let restartPauseMax = 16 * second
  /// A replica stops within 7 s. Docker and systemd wait for 10 s.
  private static let stopTime = 8 * second
  /// A process that has run for so long no longer counts as failing.
  private static let provenTime = 3 * second
  /// A process hangs after so many checks without activity; an idle one wakes many times a second.
  /// Checks count instead of time, which also passes while the whole machine is suspended.
  private static let idleChecksMax = 30

  private let bugs: MachineBugs
  private var children: [ReplicaID: Child] = [:]

  init(bugs: MachineBugs) { self.bugs = bugs }

  /// The replicas that have a process.
  var alive: [PlacedReplica] {
    children.values.filter { child in
      switch child.state {
      case .running, .stopping: true
      case .waiting, .failed: false
      }
    }.map(\.replica).sorted { $0.id < $1.id }
  }

  func failures(now: UInt64) -> [MachineReport.Failure] {
    children.sorted { $0.key < $1.key }.compactMap { id, child in
      if case .running(let since) = child.state, now >= since + Self.provenTime { return nil }
      return child.problem.map { MachineReport.Failure(replica: id, reason: $0) }
    }
  }

  /// Starts and stops processes so that exactly the wanted ones run.
  mutating func reconcile(with wanted: [LocalReplica], now: UInt64) -> [SupervisorAction] {
    var actions: [SupervisorAction] = []
    for (id, child) in children.sorted(by: { $0.key < $1.key }) {
      switch (child.state, wanted.contains { $0.replica.id == id }) {
      case (.running, false):
        children[id]?.state = .stopping(killAt: now + Self.stopTime)
        actions.append(.signal(id, .stop))
      case (.stopping(let killAt), _) where now >= killAt:
        children[id]?.state = .stopping(killAt: .max)
        actions.append(.signal(id, .kill))
      case (.waiting, false), (.failed, false): children[id] = nil
      default: break
      }
    }
    for local in wanted {
      let known = children[local.replica.id]
      guard case .waiting(let until) = known?.state ?? .waiting(until: 0), now >= until else {
        continue
      }
      children[local.replica.id] = Child(
        replica: local.replica, state: .running(since: now), problem: known?.problem,
        refusals: known?.refusals ?? 0)
      actions.append(.start(local))
    }
    return actions
  }

  /// Kills a process that hangs, because the system would go on giving it new clients.
  mutating func note(activity: UInt64, of id: ReplicaID) -> [SupervisorAction] {
    guard let child = children[id], case .running = child.state else { return [] }
    let repeats = activity == child.activity.value ? child.activity.repeats + 1 : 0
    children[id]?.activity = (activity, repeats)
    guard repeats == Self.idleChecksMax else { return [] }
    let text =
      "the replica of \(child.replica.group.inWords) has hung for \(repeats) s, and is killed"
    return [.log(LogEvent(.error, text)), .signal(id, .kill)]
  }

  /// - Returns: the line for the log, unless the end was ordered or has been logged before.
  mutating func ended(_ id: ReplicaID, code: Int32?, now: UInt64) -> LogEvent? {
    guard let child = children[id] else { return nil }
    guard case .running(let since) = child.state else {
      children[id] = nil
      return nil
    }
    let (problem, remedy) = Self.problem(code: code)
    let staysDown = remedy == .person || remedy == .time && bugs.contains(.noSecondStart)
    let pause = min(
      Self.restartPause << (remedy == .time ? child.refusals : 0), Self.restartPauseMax)
    children[id]?.state = staysDown ? .failed : .waiting(until: now + pause)
    children[id]?.refusals = remedy == .time ? min(child.refusals + 1, 8) : 0
    children[id]?.problem = problem
    guard staysDown || problem != child.problem || now >= since + Self.provenTime else {
      return nil
    }
    return LogEvent(
      staysDown ? .error : .warning,
      "the replica of \(child.replica.group.inWords) does not run: \(problem). "
        + (staysDown ? "SIGHUP starts it again" : "It is started again"))
  }

  /// What it takes for a replica to run again.
  private enum Remedy {
    case restart
    /// Storage may come back, and files may be corrected.
    case time
    case person
  }

  private static func problem(code: Int32?) -> (String, Remedy) {
    guard let code else { return ("a signal has ended it", .restart) }
    if code == LocalReplica.dismissalCode { return ("its group cannot use its folder", .person) }
    return switch ExitCode(rawValue: code) {
    case .damagedData: ("its data is damaged (exit code \(code))", .person)
    case .usage, .configuration: ("its folder or its settings are wrong (exit code \(code))", .time)
    case .temporary: ("a port is in use, or an address is missing (exit code \(code))", .restart)
    case .inputOutput: ("its disk has failed (exit code \(code))", .restart)
    default: ("it has ended with exit code \(code)", .restart)
    }
  }

  /// Ends the pauses of the replicas that wait for their next start.
  mutating func endPauses() {
    for id in children.keys.sorted() {
      if case .waiting = children[id]?.state { children[id]?.state = .waiting(until: 0) }
    }
  }

  /// Passes SIGHUP on, and gives failed replicas another chance with the new settings.
  mutating func reload() -> [SupervisorAction] {
    endPauses()
    return children.keys.sorted().compactMap { id in
      if case .failed = children[id]?.state { children[id]?.state = .waiting(until: 0) }
      return if case .running = children[id]?.state { .signal(id, .reload) } else { nil }
    }
  }
}
