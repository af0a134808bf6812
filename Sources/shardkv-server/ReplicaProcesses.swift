import CKVLinux
import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVMachines
import KVRedisCommands
import KVServices
import KVSettings
import KVShardMap
import KVSupervisor

/// An address at which all data replicas of a machine accept clients.
struct ClientPort {
  /// The flag of `start` that sets it, and the one that tells a replica.
  let flag: String
  let replicaFlag: String
  let address: String
}

/// Starts and ends the processes of `shardkv-server run` for a supervisor.
struct ReplicaProcesses {
  /// The settings that `start` gives a meaning of its own, and sets for each replica.
  private static let ownSettings = [
    "data", "listen", "advertise", "redis-listen", "http-listen", "memory-max",
  ]

  private(set) var clientPorts: [ClientPort] = []
  /// Sentences for the log.
  private(set) var notes: [String] = []
  private let folder: String
  /// The host at which replicas listen, and the one of their HTTP ports.
  private let host: String
  private let httpHost: String
  private let supervisor: String
  /// Whether nodes check certificates, which usually do not name loopback.
  private let isEncrypted: Bool
  /// What all replicas that `start` has created are told.
  private var shared: [String] = []
  private var processes: [pid_t: ReplicaID] = [:]
  /// The `run_id` that Redis clients see.
  private let runID = ProgramFacts.newRunID()

  /// - Parameter adopted: the replicas of the machine, of which adopted ones keep their ports.
  init(
    _ command: ParsedCommand, _ given: EffectiveSettings, _ setup: MachineSetup, folder: String,
    adopted: [LocalReplica]
  ) throws {
    for local in adopted where local.isAdopted {
      try MachineFolder.requireStopped(local.folder, in: folder)
    }
    let settings = try setup.nodeSettings(given)
    let ports = MachinePorts(base: setup.port)
    (self.folder, host) = (folder, setup.options.listen.hostPart)
    let isEveryAddress = Endpoint(setup.options.listen)?.isEveryAddress == true
    supervisor = isEveryAddress ? "127.0.0.1:\(ports.base)" : setup.options.listen
    isEncrypted = given["tls-cert"] != nil
    // The HTTP port serves keys too, and has no protected mode like the Redis port.
    let isGuarded =
      settings.http.accounts.asksForLogin || settings.access.certifiedPorts.contains(.http)
    httpHost =
      given["http-listen"]?.hostPart ?? (isGuarded || !setup.isExposed ? host : "127.0.0.1")
    if setup.isExposed, !isGuarded {
      let hasLoopback = isEveryAddress || given["redis-listen"] != nil
      notes.append(
        "only clients that connect from a loopback address are served, until "
          + "--redis-password-file gives them a password"
          + (hasLoopback ? "" : ". To try it without one, add --redis-listen 127.0.0.1:6379"))
    }
    clientPorts = [
      ClientPort(
        flag: "redis-listen", replicaFlag: "machine-redis",
        address: given["redis-listen"] ?? "\(host):6379"),
      ClientPort(
        flag: "http-listen", replicaFlag: "machine-http",
        address: given["http-listen"] ?? "\(httpHost):\(ports.base + MachinePorts.httpOffset)"),
    ]
    let taken = adopted.filter(\.isAdopted).flatMap { local in
      [local.replica.address.redis] + InstalledNodes.listenAddresses(of: local.folder)
    }
    for port in clientPorts
    where taken.contains(where: { Endpoint($0)?.port == Endpoint(port.address)?.port }) {
      clientPorts.removeAll { $0.flag == port.flag }
      notes.append(
        "an adopted replica has the port of \(port.address), so no other one listens there")
    }
    let names = Set(ServerSettings.table.flags.map(\.name) + ["config"]).subtracting(
      Self.ownSettings)
    shared = command.flags.filter { names.contains($0.name) }.map { "--\($0.name)=\($0.value)" }
    if !given.isGiven("redis-routing") { shared.append("--redis-routing=proxy") }
    if settings.access.requiresLogin, !given.isOn("require-login") {
      shared.append("--require-login")
    }
  }

  private func arguments(for local: LocalReplica, _ supervisor: MachineSupervisor) -> [String] {
    let (replica, port) = (
      local.replica, Endpoint(local.replica.address.peer).map { Int($0.port) } ?? 0
    )
    // The supervisor knows the controllers even if all of these have moved.
    let controllers =
      (supervisor.cluster?.controllers ?? []) + [
        isEncrypted ? supervisor.introduction.machine.address : self.supervisor
      ]
    var arguments = [
      "run", "--data=\(folder)/\(local.folder)", "--machine-file=\(folder)/\(MachineFile.name)",
      "--controllers=\(controllers.joined(separator: ","))",
    ]
    let ports =
      replica.group == .none
      ? [] : clientPorts.map { "--\($0.replicaFlag)=\($0.address)" } + ["--machine-run=\(runID)"]
    if local.isAdopted {
      guard let file = InstalledNodes.file(of: local.folder) else { return arguments + shared }
      return arguments + ["--config=\(file)"] + ports
    }
    let memory = replica.group == .none ? 0 : supervisor.settings?.replicaMemory ?? 0
    let redis = Endpoint(replica.address.redis).map { Int($0.port) }
    arguments += [
      "--listen=\(host):\(port)", "--http-listen=\(httpHost):\(port + MachinePorts.httpOffset)",
      "--advertise=\(replica.address.peer)\(redis.map { "+\($0)" } ?? "")",
      "--memory-max=\(memory)",
    ]
    if let redis { arguments.append("--redis-listen=\(host):\(redis)") }
    return arguments + ports + shared
  }

  /// - Returns: why the process could not be started; `nil`: it runs.
  mutating func start(_ local: LocalReplica, _ supervisor: MachineSupervisor) -> String? {
    let own = (Self.ownSettings + StartOptions.flags.map(\.name)).map {
      "SHARDKV_" + String($0.uppercased().map { $0 == "-" ? "_" : $0 }) + "="
    }
    var variables: [String] = []
    while let entry = environ[variables.count] { variables.append(String(cString: entry)) }
    variables.removeAll { entry in (own + ["NOTIFY_SOCKET="]).contains { entry.hasPrefix($0) } }

    let words = [CommandLine.arguments[0]] + arguments(for: local, supervisor)
    let (list, environment) = (words.map { strdup($0) }, variables.map { strdup($0) })
    defer { for pointer in list + environment { free(pointer) } }
    // A replica ignores SIGHUP, or catches it, only once it runs.
    var mask = sigset_t()
    sigemptyset(&mask)
    sigaddset(&mask, SIGHUP)
    // The link stays valid when a package replaces the file, so a machine runs one version.
    let process = linux_start_child("/proc/self/exe", list + [nil], environment + [nil], &mask)
    guard process > 0 else { return String(cString: strerror(-process)) }
    processes[process] = local.replica.id
    return nil
  }

  func send(_ signal: SupervisorAction.Signal, to replica: ReplicaID) {
    guard let process = processes.first(where: { $0.value == replica })?.key else { return }
    kill(process, signal == .reload ? SIGHUP : signal == .stop ? SIGTERM : SIGKILL)
  }

  /// The activity of each process for which the system tells it.
  var activities: [SupervisorInput] {
    processes.compactMap { process, replica in
      Self.activity(of: process).map { .examined(replica, activity: $0) }
    }
  }

  /// The context switches of the main thread, plus the whole seconds that all threads have
  /// computed: a long command may run without a switch, and a start may wait for other threads.
  private static func activity(of process: pid_t) -> UInt64? {
    var (clock, time) = (clockid_t(), timespec())
    guard clock_getcpuclockid(process, &clock) == 0, clock_gettime(clock, &time) == 0,
      let status = Files.text("/proc/\(process)/status", max: 64 << 10)
    else { return nil }
    let switches = status.split(separator: "\n")
      .filter { $0.contains("voluntary_ctxt_switches:") }
      .compactMap { UInt64($0.filter(\.isNumber)) }.reduce(0, +)
    return switches == 0 ? nil : switches + UInt64(time.tv_sec)
  }

  /// The processes that have ended since the last call.
  mutating func takeEnded() -> [SupervisorInput] {
    var (ended, status) = ([SupervisorInput](), Int32(0))
    while case let process = waitpid(-1, &status, WNOHANG), process > 0 {
      guard let replica = processes.removeValue(forKey: process) else { continue }
      ended.append(.ended(replica, code: status & 0x7F == 0 ? status >> 8 & 0xFF : nil))
    }
    return ended
  }
}
