import KVAccess
import KVArguments
import KVBasics
import KVDaemon
import KVEventLoop
import KVLinks
import KVMachines
import KVServices
import KVSettings

/// Tries the options of a packaged machine's next start. Its unit reads `machine.env`, and finds a
/// new settings file, only at a start, so a mistake in them would show when the machine is down.
struct NextStart {
  /// What the package's files tell a start.
  private struct Origins: Equatable {
    /// `nil`: only systemd may read them.
    let variables = InstalledNodes.readableMachineVariables()
    let settingsFile = InstalledNodes.file(of: "shardkv")
  }

  /// How long a failed lookup is not repeated, in nanoseconds. One may take seconds.
  private static let lookupPause = 30_000 * nanosecondsPerMillisecond

  private let atStart = Origins()
  /// Why the next start would fail; `nil`: no reason is known.
  private(set) var problem: String?
  /// Why addresses with host names cannot be used, and when that was found out.
  private var lookups: [String: (obstacle: String?, time: UInt64)] = [:]

  /// `nil`: the machine is not that of the package.
  init?(_ command: ParsedCommand) {
    guard InstalledMachine.isMeant(by: command) else { return nil }
  }

  /// Call this once a second, because the files that the new options name may change, too.
  /// - Parameter present: the settings that are in force.
  mutating func check(
    after present: EffectiveSettings, _ encryption: NodeEncryption, _ loop: Loop, _ log: EventLog
  ) {
    do {
      if case let next = Origins(), next != atStart, let settings = try read(next) {
        try settings.encryption.check(insteadOf: encryption)
        try checkAddresses(of: settings, after: present, loop)
        try checkPassword(of: settings, after: present)
      } else {
        try EventLog.checkFiles(of: present)
      }
      problem = nil
    } catch {
      if problem != "\(error)" { log.write(.error, "the next start would fail: \(error)") }
      problem = "\(error)"
    }
  }

  private func read(_ next: Origins) throws -> StartSettings? {
    var environment = processEnvironment()
    if let variables = next.variables {
      environment = environment.filter { atStart.variables?[$0.key] == nil }
      environment.merge(variables) { $1 }
    }
    switch options.parse(givenArguments(of: "shardkv-server"), environment: environment) {
    case .run(let command): return try StartSettings(command)
    case .wrong(let error): throw error
    case .help, .version: return nil
    }
  }

  private mutating func checkAddresses(
    of next: StartSettings, after present: EffectiveSettings, _ loop: Loop
  ) throws(Failure) {
    let base = next.setup.port
    let usualPorts = [
      ("listen", base), ("advertise", base), ("redis-listen", 6_379),
      ("http-listen", base + MachinePorts.httpOffset),
    ]
    for (name, usualPort) in usualPorts {
      guard let address = next.given[name], address != present[name],
        address != next.found.file.address || name == "listen", let endpoint = Endpoint(address)
      else { continue }
      let origin = next.given.origin(of: name)
      if ["listen", "advertise"].contains(name), endpoint.isLoopback,
        next.found.file.otherMachines.contains(where: { Endpoint($0)?.isLoopback == false })
      {
        throw Failure(.configuration, "\(origin): the other machines cannot reach \(address)")
      }
      // This process has the present port.
      let port = present[name].flatMap { Endpoint($0) }.map { Int($0.port) } ?? usualPort
      let probe = Int(endpoint.port) == port ? "\(address.hostPart):0" : address
      guard let reason = obstacle(toListeningAt: probe, loop) else { continue }
      // Behind a router, a machine does not have the address at which others reach it.
      if name == "advertise",
        obstacle(toListeningAt: "\(next.found.file.address.hostPart):0", loop) != nil
      {
        continue
      }
      throw Failure(.configuration, "\(origin): this machine cannot use \(address) (\(reason))")
    }
  }

  private mutating func obstacle(toListeningAt address: String, _ loop: Loop) -> String? {
    if let known = lookups[address], Endpoint(address).flatMap({ AddressRange($0.host) }) == nil,
      known.obstacle == nil || Loop.monotonic() < known.time + Self.lookupPause
    {
      return known.obstacle
    }
    var obstacle: String?
    do throws(LoopError) {
      _ = try loop.freeAddress(address)
    } catch {
      obstacle = "\(error)"
    }
    lookups[address] = (obstacle, Loop.monotonic())
    return obstacle
  }

  private func checkPassword(of next: StartSettings, after present: EffectiveSettings) throws {
    let known = try NodeSettings(present).access.nodePasswords
    guard !known.isEmpty, !next.found.file.otherMachines.isEmpty,
      !next.node.access.nodePasswords.contains(where: known.contains)
    else { return }
    throw Failure(.configuration, "the other machines do not know its next node password")
  }
}
