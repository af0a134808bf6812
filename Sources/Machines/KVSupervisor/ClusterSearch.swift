import KVBasics
import KVMachines
import KVShardMap

/// How an empty machine finds its cluster, or founds one with the other machines of `--join`. No
/// timeout lowers the conditions, because a second cluster would look like the first with its data
/// lost. Times are monotonic nanoseconds.
struct ClusterSearch: Sendable {
  enum Decision: Sendable {
    /// The text says for what.
    case wait(String)
    case join(KnownCluster)
    case refuse(String)
  }

  /// For how long an answer counts.
  private static let freshTime = 3 * second
  /// How long to wait for all listed machines before joining, to notice a second cluster.
  private static let joinDelay = 2 * second
  /// Members greet the listed machines each second, so emptied founders hear of them by then.
  private static let foundingDelay = 5 * second

  private let options: SupervisorOptions
  private let startedAt: UInt64
  private var answers: [String: (from: Introduction, at: UInt64)] = [:]
  private var problems: [String: (reason: String, isDenied: Bool)] = [:]
  /// The cluster of a member that has greeted this machine.
  private var caller: KnownCluster?
  private var hasSeenCluster = false

  init(_ options: SupervisorOptions, now: UInt64) { (self.options, startedAt) = (options, now) }

  mutating func take(_ answer: Introduction, from address: String, now: UInt64) {
    guard options.founding.join.contains(address) else { return }
    (answers[address], problems[address]) = ((answer, now), nil)
    hasSeenCluster = hasSeenCluster || answer.cluster != nil
  }

  mutating func take(problem: String, of address: String, isDenied: Bool) {
    guard options.founding.join.contains(address) else { return }
    (answers[address], problems[address]) = (nil, (problem, isDenied))
  }

  mutating func take(greeting: Introduction) {
    guard let cluster = greeting.cluster, options.cluster ?? cluster.id == cluster.id,
      !options.founding.join.isEmpty
    else { return }
    (caller, hasSeenCluster) = (cluster, true)
  }

  private func fresh(_ now: UInt64) -> [(address: String, from: Introduction)] {
    options.founding.join.compactMap { address in
      answers[address].flatMap { now <= $0.at + Self.freshTime ? (address, $0.from) : nil }
    }
  }

  /// Whether each listed address has answered or failed, or has had the time to.
  private func hasAskedAll(_ now: UInt64) -> Bool {
    now >= startedAt + Self.joinDelay
      || answers.count + problems.count == options.founding.join.count
  }

  /// Whether a listed machine does not run yet, so that nothing will happen soon.
  func awaitsOthers(_ now: UInt64) -> Bool {
    now >= startedAt + Self.joinDelay && fresh(now).count < options.founding.join.count
  }

  /// The address at which others reach this machine; `nil`: it is not known yet.
  func ownAddress(run: UInt64, now: UInt64) -> String? {
    if !options.machine.address.isEmpty { return options.machine.address }
    if let listed = fresh(now).first(where: { $0.from.run == run }) { return listed.address }
    guard hasAskedAll(now), let listen = Endpoint(options.listen) else { return nil }
    if !listen.isEveryAddress { return options.listen }
    // A founder's own name may not resolve yet.
    let member = fresh(now).first { $0.from.cluster != nil && !$0.from.callerHost.isEmpty }
    return member.map { "\($0.from.callerHost):\(listen.port)" }
  }

  /// Whether this machine agrees to found a cluster.
  func mayFound(_ now: UInt64) -> Bool {
    options.cluster == nil && !hasSeenCluster
      && (options.founding.join.isEmpty || now >= startedAt + Self.foundingDelay)
  }

  /// - Parameter own: what this machine says about itself.
  func decide(_ own: Introduction, now: UInt64, _ random: inout SeededGenerator) -> Decision {
    let (list, heard) = (options.founding.join, fresh(now))
    if list.isEmpty {
      return own.mayFound ? found(with: [own.machine], &random) : .wait("its folder to be written")
    }
    let members = heard.compactMap { peer in peer.from.cluster.map { (peer.address, $0) } }
    if let (address, cluster) = members.first {
      if let (second, other) = members.first(where: { $1.id != cluster.id }) {
        return .refuse(
          "--join names two clusters: \(address) belongs to \(cluster.id), and \(second) to "
            + "\(other.id)")
      }
      if let wanted = options.cluster, wanted != cluster.id {
        return .refuse("\(address) belongs to cluster \(cluster.id), but --cluster-id is \(wanted)")
      }
    }
    if let alone = heard.first(where: {
      $0.from.cluster != nil && Endpoint($0.from.machine.address)?.isLoopback == true
        && Endpoint($0.address)?.isLoopback == false
    }) {
      return .wait(
        "\(alone.address), which is a store of its own on loopback, to be started with --advertise "
          + "or with an empty folder")
    }
    if let cluster = members.first?.1 ?? caller {
      let isKnown = hasAskedAll(now) && !own.machine.address.isEmpty
      return isKnown ? .join(cluster) : .wait("its own address; give it with --advertise")
    }
    let others = list.filter { answers[$0]?.from.run != own.run }
    if let first = others.first, others.allSatisfy({ problems[$0]?.isDenied == true }) {
      return .refuse(
        "all other machines of --join refuse this one (\(first): "
          + "\(problems[first]?.reason ?? "")). "
          + "They must have the same node password")
    }
    if let reason = obstacle(to: own, heard) { return .wait(reason) }
    // One founder decides, so that no two choose different controllers.
    guard heard.allSatisfy({ own.machine.id <= $0.from.machine.id }) else {
      return .wait("the founder with the lowest id to decide")
    }
    return found(with: heard.map(\.from.machine), &random)
  }

  /// Why no cluster is founded now; `nil`: all agree.
  private func obstacle(to own: Introduction, _ heard: [(address: String, from: Introduction)])
    -> String?
  {
    let list = options.founding.join
    let silent = list.filter { address in !heard.contains { $0.address == address } }
    let isEnough = options.bugs.contains(.majorityFounds) && 2 * heard.count > list.count
    if !silent.isEmpty, !isEnough {
      return silent.map { "\($0) (\(problems[$0]?.reason ?? "no answer"))" }.joined(separator: ", ")
    }
    if let wanted = options.cluster {
      return "a member of cluster \(wanted): all of --join are empty"
    }
    if hasSeenCluster {
      return "the cluster that it has met before. If that is gone for good, restart this machine"
    }
    guard heard.contains(where: { $0.from.run == own.run }) else {
      return "the machines of --join to found a cluster; this one is not among them"
    }
    for (address, peer) in heard {
      if let difference = own.options.difference(from: peer.options) {
        return "\(address) to be started with the same \(difference)"
      }
      if peer.machine.level != own.machine.level { return "\(address) to run the same version" }
      if let twin = heard.first(where: { $0.from.run == peer.run && $0.address != address }) {
        return "a --join without repetitions: \(address) and \(twin.address) are the same machine"
      }
    }
    if list.count < options.founding.replicas {
      return "a cluster to join: founding one takes \(options.founding.replicas) machines in --join"
    }
    guard own.mayFound else { return "members of an existing cluster to greet it, for 5 seconds" }
    let undecided = heard.filter { !$0.from.mayFound }
    guard !undecided.isEmpty else { return nil }
    return undecided.first { $0.from.run != own.run }.map {
      "\($0.address) to agree; its log says why it waits"
    } ?? "the next answers of --join"
  }

  private func found(with founders: [Machine], _ random: inout SeededGenerator) -> Decision {
    var settings = PlannerSettings()
    let groups = options.founding.groups
    (settings.replicas, settings.scalesGroups) = (options.founding.replicas, groups == nil)
    let shares = founders.map { $0.memory / (groups ?? $0.replicasByCores) }
    settings.replicaMemory = PlannerSettings.replicaMemory(ofShare: shares.min() ?? 0)
    let capacities = founders.map { $0.capacity(replicaMemory: settings.replicaMemory) }
    let most = min(settings.automaticGroups(capacities), options.founding.layout.shardCount)
    settings.groups = groups ?? max(1, most)
    let fitting = settings.groupsThatFit(capacities)
    guard settings.groups <= fitting || options.bugs.contains(.majorityFounds) else {
      return .refuse(
        "the founders have room for \(fitting) group\(fitting == 1 ? "" : "s"), not for "
          + "\(settings.groups): each replica needs two cores and at least "
          + "\(sized(PlannerSettings.replicaMemoryMin)) of memory")
    }
    let ordered = Self.byTurnsOfZones(founders)
    var id: ClusterID = random.nextID()
    if options.bugs.contains(.idFromAddresses) {
      var hash = StableHash()
      hash.add(Array(options.founding.join.joined().utf8))
      id = ClusterID(rawValue: hash.value)
    }
    let identity: GroupIdentity = random.nextID()
    let controllers = ordered.prefix(ordered.count < 3 ? 1 : 3).compactMap { machine in
      machine.address(for: random.nextID(), of: .none, avoiding: []).map {
        PlacedReplica(group: .none, identity: identity, address: $0)
      }
    }
    var cluster = KnownCluster(
      id: id, layout: options.founding.layout, controllers: controllers.map(\.address.peer))
    cluster.founding = Founding(
      settings: settings, founders: ordered.map(\.id), controllers: controllers)
    return .join(cluster)
  }

  /// One machine of each zone, then the second of each, and so on. The one with the lowest id is
  /// first.
  private static func byTurnsOfZones(_ machines: [Machine]) -> [Machine] {
    func turn(_ machine: Machine) -> Int {
      machines.count { $0.zone == machine.zone && $0.id < machine.id }
    }
    return machines.sorted { (turn($0), $0.id) < (turn($1), $1.id) }
  }
}

extension FoundingOptions {
  /// The first flag that differs, with both values; `nil`: none does.
  fileprivate func difference(from other: FoundingOptions) -> String? {
    func flags(_ options: FoundingOptions) -> [(String, String)] {
      [
        ("--join", options.join.joined(separator: ",")), ("--replicas", "\(options.replicas)"),
        ("--groups", options.groups.map { "\($0)" } ?? "auto"),
        ("--shards", "\(options.layout.shardCount)"), ("--mapping", options.layout.mapping.name),
      ]
    }
    return zip(flags(self), flags(other)).first { $0.1 != $1.1 }.map {
      "\($0.0): it has \($1.1), and this machine \($0.1)"
    }
  }
}
