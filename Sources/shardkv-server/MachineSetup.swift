import KVArguments
import KVBasics
import KVDaemon
import KVMachines
import KVServices
import KVSettings
import KVShardMap
import KVStorage
import KVSupervisor

/// The options of `start`, checked against each other and against the machine.
struct MachineSetup {
  private(set) var options: SupervisorOptions
  /// The port of the supervisor.
  let port: Int
  /// Whether other machines can reach this one.
  let isExposed: Bool
  /// Whether the folder belongs to no cluster yet.
  let isNew: Bool

  init(_ command: ParsedCommand, _ given: EffectiveSettings, _ file: MachineFile) throws {
    guard !given.isGiven("controllers") else {
      throw UsageError(
        "\(given.origin(of: "controllers")): 'start' finds the controllers by itself")
    }
    let join = try Self.joinList(command["join"])
    let advertise = given["advertise"] ?? ""
    let before =
      file.address.isEmpty ? file.replicas.first?.replica.address.peer ?? "" : file.address
    let known = (join + [advertise, before]).compactMap { Endpoint($0) }
    port =
      [given["listen"] ?? "", advertise, file.address].compactMap { Endpoint($0) }.first
      .map { Int($0.port) } ?? MachinePorts.usualBase
    let everyAddress = known.contains { $0.host.contains(":") } ? "[::]" : "0.0.0.0"
    let own = [advertise, before].first { !$0.isEmpty }?.hostPart ?? "127.0.0.1"
    let listen = given["listen"] ?? "\(known.allSatisfy(\.isLoopback) ? own : everyAddress):\(port)"
    (isExposed, isNew) = (Endpoint(listen)?.isLoopback != true, file.cluster == nil)
    options = SupervisorOptions(
      founding: try Self.founding(command, join: join),
      machine: try Self.machine(command, given, id: file.id), listen: listen)
    // An adopted machine has the host of its replicas.
    let isAdopted = advertise.isEmpty && file.address.isEmpty && !before.isEmpty
    options.machine.address = isAdopted ? "\(own):\(port)" : advertise
    options.cluster = try command["cluster-id"].map { text throws(UsageError) in
      guard let id = ClusterID(hexadecimal: trimmed(text).lowercased()) else {
        throw UsageError("'\(text)' of --cluster-id is not the 16 hexadecimal digits of an id")
      }
      return id
    }
    try check(file)
    try checkClientPorts(given)
  }

  /// Hosts without a port have the usual one.
  static func joinList(_ text: String?) throws(UsageError) -> [String] {
    guard let text else { return [] }
    var list: [String] = []
    for item in Endpoint.items(typed: text.lowercased()) {
      do {
        list.append(try Endpoint.address(typed: item, usualPort: MachinePorts.usualBase))
      } catch {
        throw UsageError("--join: \(error)")
      }
    }
    guard Set(list).count == list.count else { throw UsageError("--join names a machine twice") }
    guard (1...Machine.countMax).contains(list.count) else {
      throw UsageError("--join must name 1 to \(Machine.countMax) machines")
    }
    return list.sorted()
  }

  private static func founding(_ command: ParsedCommand, join: [String]) throws(UsageError)
    -> FoundingOptions
  {
    let isAutomatic = command["groups"].map { trimmed($0).lowercased() } == "auto"
    let groups =
      isAutomatic ? nil : try command.integer("groups", in: 1...PlannerSettings.groupsMax) ?? 1
    let replicas =
      try command.integer("replicas", in: 1...PlannerSettings.replicasMax) ?? (join.isEmpty ? 1 : 3)
    guard !replicas.isMultiple(of: 2) else {
      throw UsageError(
        "--replicas must be odd: \(replicas) survive no more failures than \(replicas - 1)")
    }
    guard replicas == 1 || !join.isEmpty else {
      throw UsageError("--replicas \(replicas) needs as many machines in --join")
    }
    // With few shards for each group, some would have half as many again as others.
    let usual = groups ?? .max > 8 ? 256 : ShardLayout.shardCountDefault
    let shards = try command.integer("shards", in: 1...ShardLayout.shardCountMax) ?? usual
    let name = try command.choice("mapping", of: ["slots", "databases"])
    let mapping = name.flatMap(ShardLayout.Mapping.init(name:)) ?? .slots
    guard let layout = ShardLayout(mapping: mapping, shardCount: shards), groups ?? 1 <= shards
    else {
      throw UsageError("--shards must be at least the number of groups")
    }
    return FoundingOptions(join: join, replicas: replicas, groups: groups, layout: layout)
  }

  private static func machine(_ command: ParsedCommand, _ given: EffectiveSettings, id: MachineID)
    throws -> Machine
  {
    let zone = trimmed(command["zone"] ?? "").lowercased()
    guard zone.utf8.count <= 63,
      zone.allSatisfy({ $0.isLetter || $0.isNumber || "-_./".contains($0) })
    else { throw UsageError("--zone may have up to 63 letters, digits and the signs - _ . /") }
    let limits = [ProcessMemory.systemLimit.map { Int(clamping: $0) }, given.integer("memory-max")]
    guard let limit = limits.compactMap({ $0 }).filter({ $0 > 0 }).min() else {
      throw Failure(.configuration, "the system does not tell its memory: give --memory-max")
    }
    let memory = Machine.memory(ofLimit: min(limit, 1 << 50))
    guard memory >= PlannerSettings.replicaMemoryMin else {
      throw Failure(
        .configuration,
        "this machine has too little memory: \(sized(limit)), where 'start' needs at least "
          + sized(Machine.limit(forMemory: PlannerSettings.replicaMemoryMin)))
    }
    let cores = try command.integer("cores", in: 1...4_096) ?? usableProcessors()
    return Machine(id: id, address: "", zone: zone, memory: memory, cores: cores, level: .newest)
  }

  private mutating func check(_ file: MachineFile) throws {
    let advertise = options.machine.address
    guard (1...MachinePorts.baseMax).contains(port) else {
      throw UsageError(
        "the port of --listen must be from 1 to \(MachinePorts.baseMax), since replicas use ports "
          + "above it"
      )
    }
    guard advertise.isEmpty || Endpoint(advertise).map({ Int($0.port) }) == port else {
      throw UsageError(
        "--advertise must be HOST:\(port), with the port at which the supervisor listens")
    }
    if let cluster = file.cluster {
      if let wanted = options.cluster, wanted != cluster.id {
        throw Failure(
          .configuration,
          "the folder belongs to cluster \(cluster.id), but --cluster-id is \(wanted)")
      }
      guard file.address.isEmpty || Endpoint(file.address).map({ Int($0.port) }) == port else {
        throw Failure(
          .configuration, "this machine is known as \(file.address), and its port cannot change")
      }
    } else if options.founding.join.isEmpty {
      guard options.cluster == nil else { throw UsageError("--cluster-id needs --join") }
      // Its replicas are only reached from this machine.
      if advertise.isEmpty, Endpoint(options.listen)?.isEveryAddress == true {
        options.machine.address = "127.0.0.1:\(port)"
      }
    }
  }

  /// The ports of replicas are not in use yet, so opening them would not show a conflict.
  private func checkClientPorts(_ given: EffectiveSettings) throws(UsageError) {
    let ports = MachinePorts(base: port)
    let (http, redis) = (MachinePorts.httpOffset, MachinePorts.redisOffset)
    var taken = Set([port, ports.controller, ports.controller + http])
    for offset in [0, http, redis] {
      taken.formUnion(ports.replicas.prefix(PlannerSettings.groupsMax + 2).map { $0 + offset })
    }
    for (name, usual) in [("http-listen", port + http), ("redis-listen", 6_379)] {
      let number = given[name].flatMap { Endpoint($0) }.map { Int($0.port) } ?? usual
      guard taken.insert(number).inserted else {
        throw UsageError(
          "port \(number) of --\(name) is one that this machine needs for something else")
      }
    }
  }

  /// The settings of the machine's nodes, as far as logins go. Throws if a stranger could join, and
  /// so get the data.
  func nodeSettings(_ given: EffectiveSettings) throws(UsageError) -> NodeSettings {
    var settings = try NodeSettings(given)
    guard isExposed else { return settings }
    if settings.access.nodePassword != nil, !given.isGiven("require-login") {
      settings.access.requiresLogin = true
    }
    guard settings.access.requiresLogin || settings.access.certifiedPorts.contains(.node) else {
      throw UsageError(
        settings.access.nodePassword == nil
          ? "a machine that joins gets the data, so other machines must log in: give all the same "
            + "--node-password-file, or certificates with --tls-client-ca"
          : "\(given.origin(of: "require-login")): anybody could join and get the data"
      )
    }
    return settings
  }

  func warnings(_ file: MachineFile) -> [String] {
    guard options.founding.layout.mapping == .databases, let cluster = file.cluster,
      cluster.layout.mapping != .databases
    else { return warningsOfCopies(file) }
    return warningsOfCopies(file) + [
      "--mapping has no effect, because this cluster was founded without it and spreads all "
        + "databases over its groups. To change that, restore a backup into a new cluster"
    ]
  }

  private func warningsOfCopies(_ file: MachineFile) -> [String] {
    if options.machine.address.isEmpty, Endpoint(file.address)?.isLoopback == true,
      options.founding.join.contains(where: { Endpoint($0)?.isLoopback == false })
    {
      return [
        "this store is known as \(file.address), where the other machines of --join cannot reach "
          + "it: give it --advertise with its address in their network"
      ]
    }
    let isAlone =
      file.settings.map { $0.replicas == 1 && $0.replicaMemory > 0 }
      ?? (isNew && options.founding.replicas == 1)
    guard isAlone else { return [] }
    return [
      "this store keeps one copy of its data, so it does not survive the loss of a disk. For three "
        + "copies, give it --advertise and a node password, let two machines --join it, and run "
        + "'shardkv-cli machines set replicas 3'"
    ]
  }
}
