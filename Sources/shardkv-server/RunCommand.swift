import Glibc
import KVAdmin
import KVArguments
import KVBasics
import KVClusterView
import KVControllerService
import KVDaemon
import KVEventLoop
import KVHTTPAPI
import KVJournal
import KVLinks
import KVMachines
import KVNode
import KVPorts
import KVRedisPort
import KVReplicaRecovery
import KVServices
import KVSettings
import KVShardMap
import KVShardService
import KVStorage
import KVWire

/// Recovers a replica from its folder and serves until it is stopped.
func serve(_ command: ParsedCommand) throws {
  HarmlessSignals.ignore()
  keepLargeBlocksApart()
  var source = SettingsSource(command, ServerSettings.table)
  let given = try source.read()
  var settings = try NodeSettings(given)
  settings.acceptsCopies = command.isOn("accept-copy")
  let encryption = try NodeEncryption(given)
  if command.isOn("test") {
    try encryption.check()
    EventLog.put("The settings are valid.\n", on: STDOUT_FILENO)
    return
  }
  var log = try EventLog(given)
  if let path = given["data"] {
    try MachineFolder.refuse(path, advice: "run it with 'shardkv-server start'")
  }
  if command.isOn("create") {
    guard let places = try createIfMissing(command, given, settings, log) else { return }
    settings.places = places
  }
  let (folder, recovery) = try openFolder(
    try given["data"] ?? command.required("data"), settings.journal,
    advertising: given["advertise"])
  let identity = recovery.identity
  var supervised = SupervisedReplica(command, given, recovery)
  if supervised == nil {
    try MachineProtections.require(in: folder.path, given)
  } else {
    try supervised?.requireWhole(source, given)
    log.source = identity.group == .none ? "controller" : "group \(identity.group)"
    supervised?.noteProtections(of: given, log)
    settings.redis.showAsMachine(command)
    (settings.isSupervised, settings.foundConfiguration) = (true, supervised?.foundConfiguration)
  }
  try completeControllers(in: &settings, identity)
  let own = recovery.ownAddress.map { [$0.peer, $0.redis] } ?? []
  settings.http.hosts += own.compactMap { Endpoint($0)?.host }
  fit(&settings, into: raiseDescriptorLimit(), servesHTTP: given["http-listen"] != nil, log)
  let loop = Loop(limits: .store)
  loop.relay(at: .relays)
  loop.catchSignals([SIGTERM, SIGINT] + HarmlessSignals.numbers)
  let (address, latePort) = try listen(
    loop, given, recovery.ownAddress, identity, &settings, log)
  // All checks are done, so the folder may change from here on.
  for note in recovery.notes { log.write(.warning, note) }
  try repair(folder, recovery)
  log.write(.info, "\(version) is \(describe(identity)) at \(address), process \(getpid())")
  if let sentence = recovery.survivor?.sentence { log.write(.info, sentence) }
  for sentence in given.sentences { log.write(.info, sentence) }
  for port in settings.openPorts { log.write(.warning, port.sentence) }
  for notice in settings.accessNotices { log.write(.warning, notice.text) }
  do throws(Failure) {
    let node = try node(consume recovery, folder, settings)
    let storage = ServerStorage(folder, syncsInThread: given["sync"] != "loop", log)
    let memory = ProcessMemory(limit: given.integer("memory-max").map { UInt64($0) })
    // A copy of the node would keep the state of this moment in memory for good.
    let server = Server(
      node: consume node, loop: loop, storage: storage, log: log, memory: memory, source: source,
      given: given, encryption: encryption, upkeep: Upkeep(latePort: latePort),
      supervised: supervised)
    try run(server, address, log)
  } catch {
    log.write(.error, error.message)
    var failure = error
    failure.isLogged = true
    throw failure
  }
}

/// Controllers know each other; a shard group must be told of them.
private func completeControllers(in settings: inout NodeSettings, _ identity: ReplicaIdentity)
  throws(Failure)
{
  if settings.controllers.isEmpty {
    guard identity.group == .none else {
      throw Failure(
        .configuration,
        "group \(identity.group) needs the controllers: give their addresses with "
          + "--controllers HOST:PORT,…")
    }
    settings.controllers = settings.places?.members ?? identity.members.map(\.peer)
  }
  settings.http.controllers = settings.controllers
}

/// Writes the repairs that recovery requires, and marks the folder as the original.
private func repair(_ folder: Folder, _ recovery: borrowing Recovery) throws(Failure) {
  let effects = recovery.repairs + recovery.syncs
  try inputOutput { () throws(StorageError) in
    try folder.perform(effects)
    try folder.noteBirth()
  }
}

extension Survivor {
  fileprivate var sentence: String {
    "its group was recovered at \(EventLog.text(ofTime: madeAt)) from the data of this replica, up "
      + "to entry \(last)"
  }
}

/// Announces the service and runs it.
private func run(
  _ server: consuming Server, _ address: String, _ log: EventLog
) throws(Failure) {
  // The allocator still holds the memory that recovery has used.
  giveFreeMemoryBack()
  if server.supervised == nil { EventLog.announce("ready \(address)\n") }
  if let problem = ServiceManager.tell(.serving("serving at \(address)")) {
    log.write(.warning, problem)
  }
  let stop = try inputOutput { () throws(StorageError) in try server.run() }
  switch stop {
  case .drained: return
  case .rebuild: throw server.restart()
  case .dismissed(let reason):
    // The node has logged the reason.
    if server.supervised != nil { exit(LocalReplica.dismissalCode) }
    guard server.node.canTakeNewID else { throw Failure(.configuration, reason) }
    log.write(.warning, "the folder is new, so it is created again for a new replica")
    try inputOutput { () throws(StorageError) in try server.storage.supersede() }
    throw server.restart()
  case .failed(let reason): throw Failure(.internalError, reason)
  }
}

/// Consumes the recovery, so that the log's memory is freed.
private func node(
  _ recovery: consuming Recovery, _ folder: Folder, _ settings: NodeSettings
) throws(Failure) -> Node {
  let kind: any NodeService.Type =
    recovery.identity.group == .none ? ControllerService.self : ShardGroupService.self
  do throws(NodeRecoveryError) {
    return try Node(
      recovery: recovery, folder: folder.reader, as: kind, settings: settings,
      seed: .random(in: .min ... .max), now: Loop.now())
  } catch {
    throw Failure(
      .damagedData,
      "\(folder.path): \(error). 'shardkv-server snapshot verify' with the path of the newest "
        + "snapshot shows details")
  }
}

/// Divides the descriptors: files and own connections come first, Redis clients get the rest.
private func fit(
  _ settings: inout NodeSettings, into descriptors: Int, servesHTTP: Bool, _ log: EventLog
) {
  settings.connectionsMax = min(settings.connectionsMax, max(64, descriptors / 2 - 64))
  let httpMax = min(settings.http.clients.table.clientsMax, max(16, descriptors / 16))
  settings.http.clients.table.clientsMax = httpMax
  // The loop accepts some more, to answer them with an error.
  let http = servesHTTP ? httpMax + HTTPClientLimits.excessMax : 0
  let ports = settings.redis.sentinelOffset == nil ? 1 : 2
  let left = max(16, (descriptors - min(settings.connectionsMax, 1_024) - http - 64) / ports)
  guard settings.redis.clients.clientsMax > left else { return }
  log.write(
    .warning,
    "the system allows \(descriptors) open files, so at most \(left) Redis clients can connect, "
      + "not \(settings.redis.clients.clientsMax); raise the limit with 'ulimit -n'")
  settings.redis.clients.clientsMax = left
}

/// Throws if this is not the folder of a replica.
/// - Parameter advice: what to do if it is not that of a machine either.
func requireReplica(at path: String, advice: String) throws(Failure) {
  if access("\(path)/identity", F_OK) == 0 { return }
  if Files.names(in: path)?.contains(where: MachineFolder.isOwnName) == true {
    throw Failure(
      .configuration,
      "\(path) has the replicas of a machine. If its file 'machine' is lost, run 'shardkv-server "
        + "start' once with --adopt, which writes it again")
  }
  if access("\(path)/lock", F_OK) == 0 { return }
  throw Failure(.configuration, "\(path) contains no replica: \(advice)")
}

/// Recovers a folder without changing it. Throws with advice if it cannot be used.
func openFolder(_ path: String, _ settings: JournalSettings) throws(Failure) -> (Folder, Recovery) {
  // Opening creates the lock file, which must not appear in a folder without a replica.
  let advice =
    MachineFolder.hasNameFromStart(path)
    ? "the controllers replace it while its group has a majority"
    : "create one with 'shardkv-server init --data \(path) …'"
  try requireReplica(at: path, advice: advice)
  let folder = try inputOutput(.configuration) { () throws(StorageError) in try Folder(path) }
  return (folder, try recover(folder, settings))
}

func recover(
  _ folder: Folder, _ settings: JournalSettings = JournalSettings()
) throws(Failure) -> Recovery {
  do throws(RecoveryError) {
    return try Journal.recover(folder.reader, settings: settings)
  } catch {
    let code: ExitCode =
      switch error {
      case .corrupt: .damagedData
      case .unreadable: .inputOutput
      default: .configuration
      }
    let next =
      code == .damagedData
      ? ". 'shardkv-server journal verify \(folder.path)' lists the damage, 'journal inspect' "
        + "shows the contents" : ""
    throw Failure(code, "\(folder.path): \(error)\(next)")
  }
}

/// Opens all ports and saves their numbers in the settings.
/// - Returns: the addresses for people, and the HTTP port if it must be retried.
private func listen(
  _ loop: Loop, _ given: EffectiveSettings, _ own: ReplicaAddress?, _ identity: ReplicaIdentity,
  _ settings: inout NodeSettings, _ log: EventLog
) throws(Failure) -> (String, LatePort?) {
  let entrance = try listen(loop, given["listen"], own, settings)
  settings.access.ports = [NodeStatus.OpenPort(.node, at: entrance.address)]
  var text = entrance.text
  if let redis = try listenForRedis(loop, given["redis-listen"], own, identity, settings) {
    text += " redis \(redis.text)"
    if let sentinel = try listenForSentinel(loop, above: redis, settings.redis) {
      text += " sentinel \(sentinel.text)"
    }
  }
  guard let endpoint = given["http-listen"] else { return (text, nil) }
  // A replica can serve its group without the HTTP port, so a failure there does not stop it.
  let limits = PortLimits(forHTTP: settings.http)
  do throws(LoopError) {
    let http = try open(loop, endpoint, for: .http, limits)
    text += " http \(http.text)"
    settings.access.ports.append(NodeStatus.OpenPort(.http, at: http.address))
    return (text, nil)
  } catch {
    let port = LatePort(endpoint, limits, error)
    log.write(.error, "\(port.sentence); use --http-listen to give another address")
    settings.access.ports.append(NodeStatus.OpenPort(.http, at: endpoint))
    return (text, port)
  }
}

private struct Entrance {
  /// With the host name as given.
  var text: String
  /// Numeric.
  var address: String
}

private func listen(
  _ loop: Loop, _ wanted: String?, _ own: ReplicaAddress?, _ settings: NodeSettings
) throws(Failure) -> Entrance {
  guard let endpoint = wanted ?? own?.peer else {
    throw Failure(.configuration, "the folder contains no address for this replica: give --listen")
  }
  let reason: Reason =
    "this node has reached its limit of \(settings.connectionsMax) connections"
  var limits = PortLimits(
    acceptedMax: settings.connectionsMax, refusal: FrameCodec.encode(.goodbye(reason: reason)))
  limits.crowdRefusal = FrameCodec.encode(
    .goodbye(reason: "your address has reached the limit of --connections-per-address"))
  return try listen(loop, endpoint, for: .node, limits, flag: "listen")
}

/// Opens the port for Redis clients; `nil`: there is none.
private func listenForRedis(
  _ loop: Loop, _ wanted: String?, _ own: ReplicaAddress?, _ identity: ReplicaIdentity,
  _ settings: NodeSettings
) throws(Failure) -> Entrance? {
  let own = own?.redis ?? ""
  guard identity.group != .none, let endpoint = wanted ?? (own.isEmpty ? nil : own) else {
    return nil
  }
  guard identity.layout.mapping.followsSlots || settings.redis.routing == .proxy else {
    throw Failure(
      .configuration,
      "this cluster maps keys to shards by their first byte, but Redis clients expect slots: "
        + "use --redis-routing proxy")
  }
  guard !own.isEmpty else {
    throw Failure(
      .configuration,
      "the folder contains no Redis port, so other nodes could not redirect Redis clients here: "
        + "create it with HOST:PORT+REDISPORT")
  }
  let limits = PortLimits(forRedis: settings.redis)
  return try listen(loop, endpoint, for: .redis, limits, flag: "redis-listen")
}

/// Opens the port for clients of Sentinel; `nil`: there is none.
private func listenForSentinel(_ loop: Loop, above redis: Entrance, _ settings: RedisSettings)
  throws(Failure) -> Entrance?
{
  guard let offset = settings.sentinelOffset, let colon = redis.text.lastIndex(of: ":"),
    let below = Int(redis.text[colon...].dropFirst())
  else { return nil }
  let port: UInt16
  do {
    port = try RedisSettings.sentinelPort(above: below, by: offset)
  } catch {
    throw Failure(.configuration, "\(error)")
  }
  return try listen(
    loop, "\(redis.text[...colon])\(port)", for: .sentinel, PortLimits(forRedis: settings),
    flag: "redis-sentinel-offset")
}

extension PortLimits {
  /// The loop accepts some more than the node serves, so that the node can answer them with an
  /// error.
  fileprivate init(forRedis settings: RedisSettings) {
    self.init(acceptedMax: settings.clients.clientsMax + 16, refusal: RedisSettings.fullHouse)
    crowdRefusal = RedisSettings.crowd
  }

  fileprivate init(forHTTP settings: HTTPSettings) {
    self.init(
      acceptedMax: settings.clients.table.clientsMax + HTTPClientLimits.excessMax,
      refusal: HTTPClientLimits.fullHouse)
    crowdRefusal = HTTPClientLimits.fullHouse
  }
}

private func listen(
  _ loop: Loop, _ endpoint: String, for portKind: PortKind, _ limits: PortLimits, flag: String
) throws(Failure) -> Entrance {
  do throws(LoopError) {
    return try open(loop, endpoint, for: portKind, limits)
  } catch {
    guard error.mayPass else {
      throw Failure(.configuration, "\(error); use --\(flag) to give another address")
    }
    throw Failure(
      .temporary,
      "\(error). This may be temporary: start the replica again, or give another address with "
        + "--\(flag)")
  }
}

private func open(
  _ loop: Loop, _ endpoint: String, for portKind: PortKind, _ limits: PortLimits
) throws(LoopError) -> Entrance {
  let socket = try loop.openSocket(on: endpoint, sharesPort: false)
  try loop.listen(at: socket, for: portKind, limits)
  let host = endpoint.lastIndex(of: ":").map { endpoint[..<$0] } ?? ""
  return Entrance(text: "\(host):\(socket.port)", address: socket.address)
}
