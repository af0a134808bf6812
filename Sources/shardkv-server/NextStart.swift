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

  private let atStart = Origins()
  /// Why the next start would fail; `nil`: no reason is known.
  private(set) var problem: String?
  /// Why addresses with host names cannot be used. A lookup may take seconds, so it is done once.
  private var lookups: [String: String?] = [:]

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
      if lookups[probe] == nil || AddressRange(endpoint.host) != nil {
        lookups.updateValue(Self.obstacle(toListeningAt: probe, loop), forKey: probe)
      }
      guard case let reason?? = lookups[probe] else { continue }
      throw Failure(.configuration, "\(origin): this machine cannot use \(address) (\(reason))")
    }
  }

  private static func obstacle(toListeningAt address: String, _ loop: Loop) -> String? {
    do throws(LoopError) {
      _ = try loop.freeAddress(address)
      return nil
    } catch {
      return "\(error)"
    }
  }

  private func checkPassword(of next: StartSettings, after present: EffectiveSettings) throws {
    let known = try NodeSettings(present).access.nodePasswords
    guard !known.isEmpty, !next.found.file.otherMachines.isEmpty,
      !next.node.access.nodePasswords.contains(where: known.contains)
    else { return }
    throw Failure(.configuration, "the other machines do not know its next node password")
  }
}
