import KVBasics
import KVClerk
import KVLinks
import KVMachines
import KVPorts
import KVServices
import KVWire

/// Turns the messages of a ``MachineSupervisor`` into bytes on connections, and back. A pure value.
package struct SupervisorLinks: Sendable {
  /// What has come of the calls since the last ``turn(_:_:now:)``.
  package struct Results: Sendable {
    package var links: [LinkEffect] = []
    package var inputs: [SupervisorInput] = []
    package var events: [LogEvent] = []
  }

  private static let reportTimeout = 2 * second

  private var port: SupervisorPort
  private var greetings: Greetings
  private let kinds: (greetings: PortKind, clerk: PortKind)
  private let seed: UInt64
  /// `nil` before the first report.
  private var clerk: Clerk?
  private var isReporting = false

  /// - Parameters:
  ///   - settings: those of the machine's nodes, for their logins.
  ///   - greetings: the kind of the connections to other supervisors.
  ///   - clerk: the kind of those to the controllers.
  package init(_ settings: NodeSettings, greetings: PortKind, clerk: PortKind, seed: UInt64) {
    (port, self.greetings) = (SupervisorPort(settings), Greetings(portKind: greetings))
    (kinds, self.seed) = ((greetings, clerk), seed)
    self.greetings.logIn(with: settings.access.credentials)
  }

  /// Applies the logins of new settings.
  package mutating func change(to settings: NodeSettings, now: Moment) {
    port.settings.change(as: settings, now: now.wall)
    greetings.logIn(with: port.settings.access.credentials)
    clerk?.logIn(with: greetings.credentials)
  }

  /// The latest time for the next turn, in monotonic nanoseconds.
  package var nextDeadline: UInt64 { clerk?.nextDeadline ?? .max }

  package mutating func greet(_ address: String, _ supervisor: MachineSupervisor, now: Moment) {
    greetings.greet(address, as: supervisor.introduction, now: now.monotonic)
  }

  package mutating func send(_ report: MachineReport, _ supervisor: MachineSupervisor, now: Moment)
  {
    guard !isReporting, let cluster = supervisor.cluster else { return }
    if clerk == nil {
      var settings = ClerkSettings()
      settings.credentials = greetings.credentials
      clerk = Clerk(
        settings: settings, controllers: cluster.controllers, cluster: cluster.id,
        portKind: kinds.clerk, seed: seed)
    }
    isReporting = true
    clerk?.learn(controllers: cluster.controllers)
    clerk?.submit(
      .machines(MachineRequest.report(report).encoded()), for: .nobody,
      deadline: now.monotonic + Self.reportTimeout, now: now)
  }

  package mutating func turn(_ inputs: [LinkInput], _ supervisor: MachineSupervisor, now: Moment)
    -> Results
  {
    for input in inputs where input.connection.portKind != kinds.clerk {
      if input.connection.portKind == kinds.greetings {
        greetings.take(input, as: supervisor.introduction)
      } else {
        port.take(input, supervisor, now: now)
      }
    }
    greetings.expire(now: now.monotonic)
    port.expire(now: now.monotonic)
    var results = Results(
      links: greetings.effects + port.effects, inputs: greetings.results + port.results,
      events: port.events)
    (greetings.effects, greetings.results) = ([], [])
    (port.effects, port.results, port.events) = ([], [], [])
    let ofClerk = inputs.filter { $0.connection.portKind == kinds.clerk }
    guard let effects = clerk?.turn(now, ofClerk) else { return results }
    results.links += effects.links
    for (_, outcome, _) in effects.finished {
      isReporting = false
      results.inputs.append(Self.input(for: outcome))
    }
    return results
  }

  private static func input(for outcome: ClerkOutcome) -> SupervisorInput {
    switch outcome {
    case .reply(.machines(let document)):
      do {
        return .reported(try MachineReply(encoded: document))
      } catch {
        return .notReported(reason: "their answer cannot be read: \(error)")
      }
    case .reply: return .notReported(reason: "they have sent the answer to another request")
    case .failed(let error): return .notReported(reason: error.message)
    }
  }
}
