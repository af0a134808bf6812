/// A cluster as its files describe it, without its processes.
struct Cluster: Equatable, Sendable {
  let folder: String
  var record: ClusterRecord
  /// By number, starting with the controllers (group 0).
  var groups: [LocalGroup]
  var successors: [Replacement] = []

  var ports: LocalPorts { record.ports }
  var dataGroups: [LocalGroup] { groups.filter { $0.number > 0 } }

  init(in folder: String, _ record: ClusterRecord, dataGroups: Int, random: () -> UInt64) {
    self.folder = folder
    self.record = record
    groups = [LocalGroup(number: 0, size: record.controllers, phase: .member, random: random)]
    for number in 1...dataGroups {
      groups.append(LocalGroup(number: number, size: record.replicas, random: random))
    }
  }

  init(
    in folder: String, _ record: ClusterRecord, groups: [LocalGroup], successors: [Replacement]
  ) {
    self.folder = folder
    self.record = record
    self.groups = groups.sorted { $0.number < $1.number }
    self.successors = successors.sorted { $0.node < $1.node }
  }

  func group(_ number: Int) -> LocalGroup? { groups.first { $0.number == number } }

  /// All members, and successors that have not replaced their node yet.
  func nodes(made: Set<NodeName>) -> [NodeName] {
    let members = groups.flatMap(\.nodes)
    let joiners = successors.map(\.node).filter { made.contains($0) && !members.contains($0) }
    return members + joiners
  }

  func addresses(of group: LocalGroup) -> String {
    group.nodes.map(ports.address).joined(separator: ",")
  }

  /// Addresses for the first contact of nodes and clients.
  var controllers: String { groups.first.map(addresses) ?? "" }

  /// A number for a new group, if possible one that was never used, because the controllers
  /// remember former groups; `nil`: all digits are in use.
  /// - Parameter highest: the highest number that was ever used.
  func nextGroup(highest: Int) -> Int? {
    let highest = max(highest, groups.last?.number ?? 0)
    if highest < NodeName.digits.upperBound { return highest + 1 }
    return NodeName.digits.first { group($0) == nil }
  }

  // Arguments of the programs.

  func runArguments(_ node: NodeName) -> [String] {
    ["run", "--data", data(of: node), "--controllers", controllers]
  }

  func initArguments(_ node: NodeName, of group: LocalGroup) -> [String] {
    let members = Array(zip(group.replicas, group.nodes))
    let own = members.first { $0.1 == node }.map { "\($0.0)" } ?? ""
    let list = members.map { "\($0)=\(ports.ownAddress($1))" }.joined(separator: ",")
    return initArguments(node, own, of: group) + ["--members", list]
  }

  func initArguments(_ successor: Replacement, of group: LocalGroup) -> [String] {
    initArguments(successor.node, "\(successor.replica)", of: group)
      + ["--join", ports.ownAddress(successor.node)]
  }

  private func initArguments(
    _ node: NodeName, _ replica: String, of group: LocalGroup
  ) -> [String] {
    [
      "init", "--data", data(of: node), "--cluster-id", "\(record.id)",
      "--group", "\(group.number)", "--group-id", "\(group.id)", "--replica-id", replica,
      "--shards", "\(record.shards)",
    ]
  }

  private func data(of node: NodeName) -> String { "\(folder)/\(node)/data" }
}
