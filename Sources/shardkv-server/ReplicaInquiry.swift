import KVArguments
import KVBasics
import KVClerk
import KVClient
import KVDaemon
import KVEventLoop
import KVLinks
import KVMachines
import KVServices
import KVSettings
import KVShardMap
import KVSupervisor
import KVWire

/// Asks other replicas for their state before a recovery. Silence counts as death only where
/// nothing runs, because a replica that is given up by mistake may belong to a healthy majority.
struct ReplicaInquiry {
  /// What runs on the other machines.
  struct Survivors {
    /// The addresses of all supervisors that are known now.
    var machines: [String]
    /// The statuses of their replicas, by address.
    var nodes: [String: NodeStatus] = [:]
    /// The replicas that were named on their own hosts, but do not answer.
    var starting: [String] = []
  }

  private static let timeout = 2_000 * nanosecondsPerMillisecond
  private static let advice =
    "give this command the node's settings with -c, or its password and certificates"

  private let given: EffectiveSettings
  /// Whether the operator vouches that the silent replicas are lost.
  let isForced: Bool
  /// The folder that is to be recovered, for messages.
  private let path: String
  /// The addresses of `--join`.
  private let join: [String]

  init(_ command: ParsedCommand, _ given: EffectiveSettings, for path: String) throws(UsageError) {
    (self.given, isForced, self.path) = (given, command.isOn("force"), path)
    join = try MachineSetup.joinList(command["join"])
  }

  /// The ``RollCall/members`` that greet a stopped machine. Throws if some may be missing.
  func membersThatGreet(_ file: MachineFile, in cluster: ClusterID) throws -> [String:
    Introduction]
  {
    do {
      let rollCall = try GreetingListener.listen(as: file, in: cluster, given)
      if !isForced, let problem = rollCall.problem { throw refusal(of: "machine", problem) }
      return rollCall.members
    } catch let error as LoopError {
      if isForced { return [:] }
      throw unchanged(
        path,
        "this command must listen at the machine's port, to find the machines that have joined "
          + "while it was down (\(error)). Free that port, or name these machines with --join and "
          + "add --force")
    }
  }

  /// Asks all addresses at once. Throws if something runs at one, but does not answer.
  func statuses(at addresses: [String], in cluster: ClusterID) throws -> [String: NodeStatus] {
    let (outcomes, turnedAway, late) = try ask(addresses, in: cluster)
    let statuses = outcomes.compactMapValues { outcome -> NodeStatus? in
      if case .reply(.status(let status)) = outcome { status } else { nil }
    }
    // Another cluster may have taken over the address of a lost replica.
    let silent = outcomes.filter { address, outcome in
      guard case .failed(let error) = outcome else { return statuses[address] == nil }
      return error.reason != .otherCluster || late.contains(address)
    }.keys.sorted()
    if !silent.isEmpty, let turnedAway, turnedAway.code != .otherCluster {
      throw refusal(of: "replica of the group", turnedAway.text)
    }
    try requireClosedPorts(at: silent)
    return statuses
  }

  private func requireClosedPorts(at silent: [String]) throws {
    guard !isForced, let address = Self.firstListener(among: silent) else { return }
    throw unchanged(
      path,
      "\(address) accepts connections, but does not report its state. If it uses TLS, "
        + "\(Self.advice). If it is no replica, or one that hangs for good, add --force")
  }

  /// Finds the replicas of all machines that run, beginning with these supervisors and those of
  /// `--join`. Each names one of its replicas, and that names the others, and further machines.
  /// Throws if one of them hangs, or does not let this command log in.
  func search(from machines: [String], in cluster: ClusterID) throws -> Survivors {
    let machines = machines + join
    var (found, answered) = (Survivors(machines: machines), Set<String>())
    var (asked, next, local) = (Set<String>(), Set(machines), Set<String>())
    while !next.isEmpty {
      asked.formUnion(next)
      let (outcomes, _, late) = try ask(Array(next), in: cluster)
      try requireClosedPorts(at: late)
      for (address, outcome) in outcomes {
        var named: [String] = []
        switch outcome {
        case .reply(.status(let status)):
          (found.nodes[address], named) = (status, status.neighbors)
        case .reply: break
        case .failed(let error):
          if !isForced, error.reason?.isDenial == true || error.reason == .tlsRequired {
            throw refusal(of: "machine", error.message)
          }
          guard let hint = error.hint else { continue }
          named = [hint]
          found.machines.append(address)
        }
        answered.insert(address)
        next.formUnion(named)
        local.formUnion(named.filter { $0.hostPart == address.hostPart })
      }
      next.subtract(asked)
    }
    found.starting = local.subtracting(answered).sorted()
    return found
  }

  private func refusal(of party: String, _ reason: String) -> Failure {
    unchanged(
      path, "another \(party) runs, but does not report its state (\(reason)): \(Self.advice)")
  }

  /// Throws if a member of the cluster runs on the host of a silent replica, which may then be
  /// about to start.
  /// - Parameter machines: the addresses of the other supervisors.
  func requireDown(hostsOf silent: [String], among machines: [String], in cluster: ClusterID) throws
  {
    if isForced { return }
    let hosts = Set(silent.map(\.hostPart))
    // A member names another address to ask, whereas an empty machine closes the connection.
    let running = try ask(machines.filter { hosts.contains($0.hostPart) }, in: cluster).outcomes
      .filter {
        if case .failed(let error) = $0.value { error.cause == .refusal } else { false }
      }
    guard let address = running.keys.min() else { return }
    throw unchanged(
      path,
      "the machine at \(address) runs, so its replica may be starting ("
        + Set(silent.filter { $0.hostPart == address.hostPart }).sorted().joined(separator: ", ")
        + "). Wait for it. If its log says that the replica cannot run, add --force")
  }

  /// - Returns: `late`: the addresses that have neither answered nor refused at once.
  private func ask(_ addresses: [String], in cluster: ClusterID) throws -> (
    outcomes: [String: ClerkOutcome], turnedAway: Reason?, late: [String]
  ) {
    let addresses = Set(addresses).filter { !$0.isEmpty }.sorted()
    if addresses.isEmpty { return ([:], nil, []) }
    let loop = try ClerkLoop(asNodeWith: given, NodeSettings(given), to: addresses, in: cluster)
    var (outcomes, late) = ([String: ClerkOutcome](), [String]())
    let deadline = Loop.monotonic() + Self.timeout
    // The clerk gives a connection up before the deadline if no welcome comes.
    let lateAt = Loop.monotonic() + Self.timeout / 5
    for address in addresses {
      loop.submit(.status(address: address), deadline: deadline) { _, outcome in
        outcomes[address] = outcome
        if case .failed = outcome, Loop.monotonic() >= lateAt { late.append(address) }
      }
    }
    while loop.pendingCount > 0 {
      loop.work()
      if loop.pendingCount > 0 { loop.wait() }
    }
    return (outcomes, loop.turnedAway, late.sorted())
  }

  /// An address that accepts plain TCP connections; `nil`: none does.
  private static func firstListener(among addresses: [String]) -> String? {
    let (loop, deadline) = (Loop(), Loop.monotonic() + timeout)
    var open: [ConnectionID: String] = [:]
    for address in addresses { open[ConnectionID(.node, UInt64(open.count + 1))] = address }
    loop.perform(open.map { .connect($0.key, $0.value) })
    while !open.isEmpty, Loop.monotonic() < deadline {
      var inputs: [LinkInput] = []
      loop.poll(until: deadline, into: &inputs)
      for input in inputs {
        if case .connected(let connection) = input { return open[connection] }
        if case .closed(let connection, _, _) = input { open[connection] = nil }
      }
    }
    return nil
  }
}
