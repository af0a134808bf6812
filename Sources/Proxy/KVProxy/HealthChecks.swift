import KVBalancing
import KVBasics
import KVJSON
import KVLinks
import KVPorts

/// Checks backends regularly, and reports when their health changes. There is one value for the
/// whole process. Times are nanoseconds of the monotonic clock.
///
/// Pools can have different checks for the same address. The address is healthy only while it
/// passes all of them, since ``BackendOrder/healthy(_:_:)`` applies to all pools that contain it.
package struct HealthChecks<Question: HealthQuestion>: Sendable {
  /// An address with the check that it must pass.
  private struct Subject: Hashable, Sendable {
    let address: BackendAddress
    let isSecure: Bool
    let settings: CheckSettings
  }

  private struct Check: Sendable {
    let subject: Subject
    var health: HealthState
    /// When the next check begins.
    var dueAt: UInt64
    var asked: Asked?
    var report = WeightReport()

    var wakeAt: UInt64 { asked?.endsAt ?? dueAt }
  }

  /// A check that is running.
  private struct Asked: Sendable {
    let connection: ConnectionID
    let endsAt: UInt64
    var isConnected = false
    var question: Question
  }

  /// The first checks are spread over this time, so that they do not all begin at once.
  private static var beginning: UInt64 { 1_000_000_000 }

  /// When ``turn(now:)`` must be called even without an event; `.max`: never.
  package private(set) var deadline = UInt64.max
  /// All checks, in the order of the settings.
  private var checks: [Check] = []
  /// For each unhealthy address, how many of its checks fail.
  private var unhealthy: [BackendAddress: Int] = [:]
  /// For each connection, the index of its check in `checks`.
  private var places: [ConnectionID: Int] = [:]
  private var opened: UInt64 = 0
  private var effects = WorkerEffects()

  package init() {}

  /// Applies new settings. An address that is still checked keeps its health, even if the check is
  /// a different one now.
  ///
  /// Give workers the same settings before the orders that follow, because they assume that a
  /// backend which is new in a pool is healthy.
  package mutating func update(_ pools: [PoolSettings], now: UInt64) {
    let old = checks
    var kept: [Subject: Check] = [:]
    var health: [BackendAddress: HealthState] = [:]
    for check in old {
      kept[check.subject] = check
      let address = check.subject.address
      if health[address]?.isHealthy != false { health[address] = check.health }
    }
    checks = []
    var taken: Set<Subject> = []
    var fresh: [Int] = []
    for pool in pools {
      guard let settings = pool.check else { continue }
      for backend in pool.backends where !backend.limits.isDown {
        let subject = Subject(
          address: backend.address, isSecure: backend.isSecure, settings: settings)
        guard taken.insert(subject).inserted else { continue }
        if kept[subject] == nil { fresh.append(checks.count) }
        checks.append(
          kept[subject]
            ?? Check(
              subject: subject, health: health[subject.address] ?? HealthState(), dueAt: now))
      }
    }
    for (number, index) in fresh.enumerated() {
      let time = min(Self.beginning, checks[index].subject.settings.interval)
      checks[index].dueAt = now.addingClamped(time / UInt64(fresh.count) * UInt64(number))
    }
    for check in old where !taken.contains(check.subject) {
      if let asked = check.asked { effects.links.append(.close(asked.connection)) }
    }
    placesChanged()
    // A new pool may share a check with an old one, and does not know its weight yet.
    for check in checks where check.report.weight != nil { tellWeight(check) }
    tellAfterUpdate(old, isPresent: Set(pools.flatMap { $0.backends.map(\.address) }))
  }

  private mutating func placesChanged() {
    deadline = .max
    places = [:]
    for (index, check) in checks.enumerated() {
      deadline = min(deadline, check.wakeAt)
      if let asked = check.asked { places[asked.connection] = index }
    }
  }

  private mutating func tellAfterUpdate(_ old: [Check], isPresent: Set<BackendAddress>) {
    var before = unhealthy
    unhealthy = [:]
    for check in checks where !check.health.isHealthy {
      let address = check.subject.address
      unhealthy[address, default: 0] += 1
      if unhealthy[address] == 1 { effects.orders.append(.healthy(address, false)) }
    }
    for check in old {
      let address = check.subject.address
      guard unhealthy[address] == nil, before.removeValue(forKey: address) != nil else { continue }
      effects.orders.append(.healthy(address, true))
      guard isPresent.contains(address) else { continue }
      effects.events.append(
        LogEvent(
          .info,
          "backend \(address) gets requests again: the settings no longer contain the check that "
            + "it failed"))
    }
  }

  /// Takes an event of a connection at ``PortKind/proxyChecks`` or ``PortKind/secureProxyChecks``.
  package mutating func handle(_ link: LinkInput) {
    guard let index = places[link.connection] else { return }
    switch link {
    case .connected: checks[index].asked?.isConnected = true
    case .received(_, let bytes):
      if let finding = checks[index].asked?.question.receive(bytes) ?? nil { end(index, finding) }
    case .closed(_, let reason, _):
      if let finding = checks[index].asked?.question.closed(reason) {
        end(index, finding, isClosed: true)
      }
    case .accepted, .finished, .congested, .name, .certified: break
    }
  }

  /// A backend that failed requests is checked at once, before its next regular check.
  package mutating func handle(_ order: BackendOrder, now: UInt64) {
    guard case .failed(let address) = order else { return }
    for index in checks.indices where checks[index].subject.address == address {
      // A short delay, so that the reports of all workers lead to only one check.
      checks[index].dueAt = min(checks[index].dueAt, now.addingClamped(AttemptBudget.pause))
      deadline = min(deadline, checks[index].wakeAt)
    }
  }

  /// Begins the checks that are due, and ends those that took too long.
  package mutating func turn(now: UInt64) {
    guard deadline <= now else { return }
    var next = UInt64.max
    for index in checks.indices {
      if let asked = checks[index].asked, asked.endsAt <= now {
        let time = checks[index].subject.settings.timeout / nanosecondsPerMillisecond
        let missing = asked.isConnected ? "no complete response" : "no connection to it"
        end(index, .failure("\(missing) within \(lasting(milliseconds: time))"))
      }
      if checks[index].asked == nil, checks[index].dueAt <= now { begin(index, now: now) }
      next = min(next, checks[index].wakeAt)
    }
    deadline = next
  }

  /// Returns the links, orders and events since the last call.
  package mutating func flush(into effects: inout WorkerEffects) {
    effects.links += self.effects.links
    effects.orders += self.effects.orders
    effects.events += self.effects.events
    self.effects = WorkerEffects()
  }

  private mutating func begin(_ index: Int, now: UInt64) {
    let (address, settings) = (checks[index].subject.address, checks[index].subject.settings)
    opened += 1
    let portKind = checks[index].subject.isSecure ? PortKind.secureProxyChecks : .proxyChecks
    let connection = ConnectionID(portKind, opened)
    places[connection] = index
    // Counted from now, so that late checks do not pile up.
    checks[index].dueAt = now.addingClamped(max(settings.interval, AttemptBudget.pause))
    checks[index].asked = Asked(
      connection: connection, endsAt: now.addingClamped(settings.timeout),
      question: Question(settings))
    effects.links.append(.connect(connection, address.text))
    effects.links.append(.send(connection, Question.request(settings, to: address)))
  }

  private mutating func end(_ index: Int, _ finding: HealthFinding, isClosed: Bool = false) {
    guard let asked = checks[index].asked else { return }
    if !isClosed { effects.links.append(.close(asked.connection)) }
    places[asked.connection] = nil
    checks[index].asked = nil
    deadline = min(deadline, checks[index].dueAt)

    let (address, settings) = (checks[index].subject.address, checks[index].subject.settings)
    if finding == .well { take(asked.question.reportedWeight, at: index) }
    guard checks[index].health.observe(finding == .well, settings.thresholds) else { return }
    switch finding {
    case .well:
      unhealthy[address, default: 1] -= 1
      guard unhealthy[address] == 0 else { return }
      unhealthy[address] = nil
      effects.orders.append(.healthy(address, true))
      effects.events.append(LogEvent(.info, "backend \(address) is healthy again"))
    case .failure(let reason):
      unhealthy[address, default: 0] += 1
      guard unhealthy[address] == 1 else { return }
      effects.orders.append(.healthy(address, false))
      effects.events.append(
        LogEvent(
          .warning, "backend \(address) is unhealthy: \(reason) (\(Question.name(settings)))"))
    }
  }
}

// Weights that backends report.
extension HealthChecks {
  private struct WeightReport: Sendable {
    /// `nil`: the latest answer had no valid weight.
    var weight: UInt16?
    var isInvalid = false
  }

  private mutating func take(_ text: String?, at index: Int) {
    let (address, before) = (checks[index].subject.address, checks[index].report)
    let weight = text.flatMap { UInt16($0) }
    checks[index].report = WeightReport(weight: weight, isInvalid: text != nil && weight == nil)
    if let text, weight == nil, !before.isInvalid {
      effects.events.append(
        LogEvent(
          .warning,
          "backend \(address) reports the weight \(shown(Array(text.utf8))), which is not a "
            + "number from 0 to 65535; the weight in the settings applies"))
    }
    guard weight != before.weight else { return }
    tellWeight(checks[index])
    // Weights that follow the load change with every check, so only draining is worth a line.
    let level: LogEvent.Level = weight == 0 || before.weight == 0 ? .info : .debug
    let words = weight.map { "the weight \($0)" } ?? "no weight any more"
    effects.events.append(LogEvent(level, "backend \(address) reports \(words)"))
  }

  private mutating func tellWeight(_ check: Check) {
    effects.orders.append(
      .reportedWeight(check.subject.address, check.report.weight, check.subject.settings))
  }
}
