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
import KVWire

/// Asks other replicas for their state before a recovery. Silence counts as death only where
/// nothing runs, because a replica that is given up by mistake may belong to a healthy majority.
struct ReplicaInquiry {
  private static let timeout = 2_000 * nanosecondsPerMillisecond

  private let given: EffectiveSettings
  /// Whether the operator vouches that the silent replicas are lost.
  private let isForced: Bool
  /// The folder that is to be recovered, for messages.
  private let path: String

  init(_ command: ParsedCommand, _ given: EffectiveSettings, for path: String) {
    (self.given, isForced, self.path) = (given, command.isOn("force"), path)
  }

  /// Asks all addresses at once. Throws if something runs at one, but does not answer.
  func statuses(at addresses: [String]) throws -> [String: NodeStatus] {
    let (outcomes, turnedAway) = try ask(addresses)
    let statuses = outcomes.compactMapValues { outcome -> NodeStatus? in
      if case .reply(.status(let status)) = outcome { status } else { nil }
    }
    let silent = outcomes.keys.filter { statuses[$0] == nil }.sorted()
    let advice = "give this command the node's settings with -c, or its password and certificates"
    if !silent.isEmpty, let turnedAway {
      throw unchanged(
        path,
        "another replica of the group runs, but does not report its state (\(turnedAway)): "
          + advice)
    }
    if !isForced, let address = Self.firstListener(among: silent) {
      throw unchanged(
        path,
        "\(address) accepts connections, but does not report its state. If it uses TLS, \(advice). "
          + "If it is no replica, or one that hangs for good, add --force")
    }
    return statuses
  }

  /// Throws if a member of the cluster runs on the host of a silent replica, which may then be
  /// about to start.
  /// - Parameter machines: the addresses of the other supervisors.
  func requireDown(hostsOf silent: [String], among machines: [String]) throws {
    if isForced { return }
    let hosts = Set(silent.map(\.hostPart))
    // A member names another address to ask, whereas an empty machine closes the connection.
    let running = try ask(machines.filter { hosts.contains($0.hostPart) }).outcomes.filter {
      if case .failed(let error) = $0.value { error.cause == .refusal } else { false }
    }
    guard let address = running.keys.min() else { return }
    throw unchanged(
      path,
      "the machine at \(address) runs, so its replica may be starting. Wait for it. If its log "
        + "says that the replica cannot run, add --force")
  }

  private func ask(_ addresses: [String]) throws -> (
    outcomes: [String: ClerkOutcome], turnedAway: Reason?
  ) {
    let addresses = Set(addresses).filter { !$0.isEmpty }.sorted()
    if addresses.isEmpty { return ([:], nil) }
    let loop = try ClerkLoop(asNodeWith: given, NodeSettings(given), to: addresses)
    var outcomes: [String: ClerkOutcome] = [:]
    let deadline = Loop.monotonic() + Self.timeout
    for address in addresses {
      loop.submit(.status(address: address), deadline: deadline) { outcomes[address] = $1 }
    }
    while loop.pendingCount > 0 {
      loop.work()
      if loop.pendingCount > 0 { loop.wait() }
    }
    return (outcomes, loop.turnedAway)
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
