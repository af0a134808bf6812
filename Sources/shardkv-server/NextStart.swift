import KVArguments
import KVDaemon

/// Tries the options of a packaged machine's next start. Its unit reads `machine.env`, and finds a
/// new settings file, only at a start, so a mistake in them would show when the machine is down.
struct NextStart {
  /// What the package's files tell a start.
  private struct Origins: Equatable {
    /// `nil`: only systemd may read them.
    let variables = InstalledNodes.readableMachineVariables()
    let settingsFile = InstalledNodes.file(of: "shardkv")
  }

  private let atStart = Origins()
  /// Why the next start would fail; `nil`: no reason is known.
  private(set) var problem: String?

  /// `nil`: the machine is not that of the package.
  init?(_ command: ParsedCommand) {
    guard InstalledMachine.isMeant(by: command) else { return nil }
  }

  /// Call this once a second, because the files that the new options name may change, too.
  mutating func check(_ log: EventLog) {
    do {
      if case let next = Origins(), next != atStart { try rehearse(next) }
      problem = nil
    } catch {
      if problem != "\(error)" { log.write(.error, "the next start would fail: \(error)") }
      problem = "\(error)"
    }
  }

  private func rehearse(_ next: Origins) throws {
    var environment = processEnvironment()
    if let variables = next.variables {
      environment = environment.filter { atStart.variables?[$0.key] == nil }
      environment.merge(variables) { $1 }
    }
    switch options.parse(givenArguments(of: "shardkv-server"), environment: environment) {
    case .run(let command): _ = try StartSettings(command)
    case .wrong(let error): throw error
    case .help, .version: break
    }
  }
}
