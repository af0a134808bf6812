import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVEventLoop
import KVHTTPAPI
import KVJournal
import KVLinks
import KVMachines
import KVNode
import KVRedisPort
import KVSettings
import KVShardMap

extension DiskSpace {
  /// The equal part of one of so many replicas. Each plans its snapshots by the space that is free,
  /// and all may write one at the same time.
  func part(of count: UInt64) -> DiskSpace { DiskSpace(free: free / count, total: total / count) }
}

extension RedisSettings {
  /// With routing `proxy`, the replicas of a machine give its port and `run_id` as their own.
  mutating func showAsMachine(_ command: ParsedCommand) {
    guard routing == .proxy, let shared = command["machine-redis"].flatMap({ Endpoint($0) }) else {
      return
    }
    (machinePort, program.runID) = (shared.port, command["machine-run"] ?? program.runID)
  }
}

/// What a replica does besides if `shardkv-server start` runs it: it follows the cluster's memory
/// limit, and accepts clients at the machine's ports while it can serve them.
struct SupervisedReplica {
  /// Tells the supervisor that the machine's ports are open, or will not be without other machines.
  static let settledSignal = SIGUSR2
  /// It is sent after so many seconds without a leader, or with one. The controllers that a
  /// recovered replica needs may be recovered only after this machine has started.
  private static let patience = (withoutLeader: 5, withLeader: 300, withoutControllers: 20)

  private let supervisor = getppid()
  private let path: String
  private let identity: ReplicaIdentity
  /// Whether its own settings have a memory limit.
  private let hasOwnLimit: Bool
  private let ports: [(kind: PortKind, address: String)]
  private var sockets: [PortKind: ListeningSocket] = [:]
  private var failures: Set<String> = []
  private var bytes: [UInt8] = []
  private var waited = (withoutLeader: 0, withLeader: 0)
  private var secondsWithoutControllers = 0
  private var isSettled = false
  /// Whether the protections must be recorded again, because that has failed.
  private(set) var hasUnrecordedProtections = false

  /// `nil`: no supervisor runs the replica.
  init?(_ command: ParsedCommand, _ given: EffectiveSettings, _ recovery: borrowing Recovery) {
    guard let path = command["machine-file"] else { return nil }
    (self.path, identity, hasOwnLimit) = (path, recovery.identity, given.isGiven("memory-max"))
    // The machine's ports are further sockets of the replica's own.
    let hasRedis = recovery.ownAddress?.redis.isEmpty == false
    let addresses = [
      (PortKind.redis, hasRedis ? command["machine-redis"] : nil),
      (.http, given["http-listen"] != nil ? command["machine-http"] : nil),
    ]
    ports = addresses.compactMap { kind, address in address.map { (kind, $0) } }
    // The supervisor starts it by a link, whose name it would have in lists of processes.
    if case let name = open("/proc/self/comm", O_WRONLY | O_CLOEXEC), name >= 0 {
      EventLog.put("shardkv-server", on: name)
      close(name)
    }
  }

  /// Whether a port is closed that should be opened as soon as the replica can serve.
  var awaitsReadiness: Bool { sockets.count + failures.count < ports.count }

  /// Throws if the machine's settings file may have been cut short since it was accepted.
  func requireWhole(_ source: SettingsSource, _ given: EffectiveSettings) throws(Failure) {
    let machine = String(path.dropLast("/\(MachineFile.name)".count))
    try MachineProtections.requireWhole(source, given, inMachine: machine)
  }

  /// Call this whenever the settings have been read. A full disk must not stop the replica.
  mutating func noteProtections(of given: EffectiveSettings, _ log: EventLog) {
    do {
      if let folder = given["data"] { try MachineProtections.save(given, in: folder) }
      hasUnrecordedProtections = false
    } catch {
      if !hasUnrecordedProtections { log.write(.error, "\(error.message); it is tried again") }
      hasUnrecordedProtections = true
    }
  }

  /// See ``MachineFile/foundConfiguration``.
  var foundConfiguration: Configuration? {
    guard identity.group == .none, let bytes = Files.bytes(in: path, max: 4 << 20) else {
      return nil
    }
    return (try? MachineFile(encoded: bytes))?.foundConfiguration
  }

  /// The machine's file if it has changed.
  mutating func takeChangedFile() -> MachineFile? {
    guard let new = Files.bytes(in: path, max: 4 << 20), new != bytes else { return nil }
    bytes = new
    return try? MachineFile(encoded: new)
  }

  /// The cluster's limit in bytes, if it applies.
  func memoryLimit(in file: MachineFile) -> UInt64? {
    guard identity.group != .none, let limit = file.settings?.replicaMemory, limit > 0,
      let own = file.replicas.first(where: { $0.replica.id == identity.replica }),
      !own.isAdopted || !hasOwnLimit
    else { return nil }
    return UInt64(limit)
  }

  /// The number of replicas that share the disk's room with this one, including itself.
  func diskParts(in file: MachineFile) -> UInt64 {
    if identity.group == .none { return 1 }
    return UInt64(max(1, file.replicas.count { $0.replica.group != .none && !$0.isAdopted }))
  }

  /// Without the machine's ports, the replica stands for itself.
  func view(of file: MachineFile) -> SupervisorView {
    let others = file.replicas.map(\.replica).filter { $0.id != identity.replica }.map {
      Sibling(group: $0.group, address: $0.address.peer)
    }
    return SupervisorView(
      siblings: ports.isEmpty ? [] : others,
      controllers: identity.group == .none ? [] : file.cluster?.controllers ?? [],
      neighbors: Neighbors(replicas: others.map(\.address), machines: file.otherMachines))
  }

  /// Tells which of the new connections have come to the machine's HTTP port.
  @inline(never)
  func machineClients(among links: [LinkInput], _ loop: Loop) -> [NodeInput] {
    links.compactMap { link in
      guard case .accepted(let connection, _) = link, connection.portKind == .http,
        loop.localPort(of: connection) == sockets[.http]?.port
      else { return nil }
      return .machineClient(connection)
    }
  }

  mutating func openPorts(_ loop: Loop, _ log: EventLog) {
    let closed = ports.filter { sockets[$0.kind] == nil }
    for (kind, address) in closed {
      do throws(LoopError) {
        let socket = try loop.openSocket(on: address, sharesPort: true)
        try loop.listen(at: socket, for: kind)
        sockets[kind] = socket
        failures.remove(address)
      } catch {
        if failures.insert(address).inserted { log.write(.error, "\(error); it is tried again") }
      }
    }
    guard !closed.isEmpty, sockets.count == ports.count else { return }
    let text = ports.map { "\($0.kind == .redis ? "redis" : "http") \($0.address)" }.joined(
      separator: " ")
    log.write(.info, "accepts the machine's clients: \(text)")
    EventLog.announce("ready \(text)\n")
    settle()
  }

  /// Call this once a second.
  mutating func notePassingSecond(knowsLeader: Bool, awaitsControllers: Bool) {
    guard !isSettled, identity.group != .none else { return }
    waited =
      knowsLeader ? (0, waited.withLeader + 1) : (waited.withoutLeader + 1, waited.withLeader)
    secondsWithoutControllers = awaitsControllers ? secondsWithoutControllers + 1 : 0
    if ports.isEmpty || !failures.isEmpty
      || secondsWithoutControllers > Self.patience.withoutControllers
      || waited.withoutLeader > Self.patience.withoutLeader
      || waited.withLeader > Self.patience.withLeader
    {
      settle()
    }
  }

  private mutating func settle() {
    if !isSettled, supervisor == getppid() { kill(supervisor, Self.settledSignal) }
    isSettled = true
  }

  /// New clients then reach the machine's other replicas.
  mutating func closePorts(_ loop: Loop) {
    for socket in sockets.values { loop.stopListening(at: socket) }
    (sockets, failures) = ([:], Set(ports.map(\.address)))
  }
}
