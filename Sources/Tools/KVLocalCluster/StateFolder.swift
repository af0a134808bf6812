import Glibc
import KVBasics
import KVDaemon

/// The folder of a cluster, with its description and the process, log and data of each node.
struct StateFolder {
  let path: String

  func file(_ name: String) -> String { "\(path)/\(name)" }
  func file(_ node: NodeName, _ name: String) -> String { "\(path)/\(node)/\(name)" }

  var isMade: Bool { Files.exists(file("cluster")) }

  /// Throws with instructions if there is no cluster.
  func load(_ caller: Caller) throws(Failure) -> Cluster {
    guard let text = Files.text(file("cluster")) else {
      throw Failure(
        .usage, "there is no cluster in \(path) yet: start one with '\(caller.command) up'")
    }
    guard let record = ClusterRecord(text) else { throw damaged("cluster") }
    var groups: [LocalGroup] = []
    for name in Files.names(in: file("groups")) ?? [] where name.count == 1 {
      guard let number = Int(name) else { continue }
      let size = number == 0 ? record.controllers : record.replicas
      let text = Files.text(file("groups/\(name)")) ?? ""
      guard let group = LocalGroup(number: number, text, size: size) else {
        throw damaged("groups/\(name)")
      }
      groups.append(group)
    }
    guard groups.first?.number == 0 else { throw damaged("groups/0") }
    let successors = nodeFolders.compactMap { node in
      Files.text(file(node, "replaced")).flatMap { Replacement(node: node, $0) }
    }
    return Cluster(in: path, record, groups: groups, successors: successors)
  }

  private func damaged(_ name: String) -> Failure {
    Failure(.inputOutput, "\(file(name)) is damaged, or from another program")
  }

  func save(_ cluster: Cluster) throws(Failure) {
    try Files.makeFolder(file("groups"))
    for group in cluster.groups { try save(group) }
    // Written last, because this file makes the folder a cluster.
    try save(cluster.record)
    try saveEndpoints(cluster.controllers, of: cluster)
  }

  func save(_ group: LocalGroup) throws(Failure) {
    try Files.write(group.text, to: file("groups/\(group.number)"))
  }

  func saveEndpoints(_ addresses: String, of cluster: Cluster) throws(Failure) {
    try Files.write(cluster.exports(addresses), to: file("env"))
  }

  /// The node settings of the last `up`. The routing also has a file of its own, which is the only
  /// one that version 0.2 reads and writes.
  var variables: NodeVariables {
    var variables = NodeVariables(Files.text(file("variables")) ?? "")
    variables.routing = Files.text(file("routing")).flatMap { $0.isEmpty ? nil : $0 }
    return variables
  }

  func save(_ variables: NodeVariables) throws(Failure) {
    // The list of users can contain hashes of passwords.
    try Files.write(variables.text, to: file("variables"), mode: 0o600)
    try Files.write(variables.routing ?? "", to: file("routing"))
  }

  func save(_ record: ClusterRecord) throws(Failure) {
    try Files.write(record.text, to: file("cluster"))
  }

  /// The highest number that a group ever had; 0: unknown.
  var highest: Int {
    Files.text(file("highest")).flatMap { Int($0.filter { !$0.isWhitespace }) } ?? 0
  }

  /// Nodes with a folder, including those that are not members.
  var nodeFolders: [NodeName] { (Files.names(in: path) ?? []).compactMap { NodeName($0) } }

  func observe() -> Observation {
    var seen = Observation()
    for node in nodeFolders {
      if Files.exists(file(node, "made")) { seen.made.insert(node) }
      seen.processes[node] = process(of: node).map { _, state in state }
    }
    return seen
  }

  /// The process of the node, unless it has ended.
  func process(of node: NodeName) -> (mark: ProcessMark, state: Observation.Process)? {
    let text = Files.text(file(node, "pid"))
    guard let text, let mark = ProcessMark(text), let stat = mark.stat else { return nil }
    let isEnding =
      stat.letter == "E" || Files.text(file(node, "ending")) == text
      || ProcessStat.isKilled(id: mark.id)
    return (mark, isEnding ? .ending : "Tt".contains(stat.letter) ? .paused : .up)
  }

  func mark(_ node: NodeName, _ mark: ProcessMark) throws(Failure) {
    try Files.write(mark.text, to: file(node, "pid"))
  }

  /// Sends a signal to a node's process.
  /// - Returns: whether the process exists.
  @discardableResult
  func signal(_ number: Int32, _ node: NodeName) throws(Failure) -> Bool {
    guard let (mark, _) = process(of: node) else { return false }
    if number == SIGKILL || number == SIGTERM {
      try Files.write(mark.text, to: file(node, "ending"))
    }
    return mark.signal(number)
  }

  /// Throws if the folder has other files than those of a cluster. Finishes an interrupted
  /// deletion.
  func prepareForNew() throws(Failure) {
    if let name = Self.names.first(where: { Files.exists(file($0)) }) {
      throw Failure(
        .usage,
        "\(path) contains a file '\(name)' but no cluster: choose an empty folder with --dir")
    }
    for name in Files.names(in: file("groups")) ?? [] where name.count == 1 {
      try Files.delete(file("groups/\(name)"))
    }
    for node in nodeFolders where Files.exists(file(node, "made")) {
      try Files.delete(file("\(node)"))
    }
  }

  func deleteAll() throws(Failure) {
    for name in Self.names + ["cluster", "groups"] { try Files.delete(file(name)) }
    for node in nodeFolders { try Files.delete(file("\(node)")) }
  }

  /// Created after the file `cluster`, and deleted before it.
  private static let names = [
    "env", "health", "highest", "attached", "tls", "routing", "variables",
  ]
}
