import Glibc
import KVBasics
import KVDaemon

/// Commands that change single nodes and groups.
extension LocalCommand {
  func signal(_ number: Int32, _ nodes: [NodeName]) throws(Failure) {
    for node in nodes where try !folder.signal(number, node) { say("\(node) is not running") }
  }

  func kill() throws(Failure) {
    let nodes = try chosenNodes(load())
    try signal(SIGKILL, nodes)
    guard try folder.awaitGone(nodes, milliseconds: 30_000, patience) else {
      throw Failure(
        .internalError, "a killed node is still exiting; '\(caller.command) start' waits for it")
    }
  }

  func start() throws(Failure) {
    let cluster = try load()
    let nodes = try chosenNodes(cluster)
    try lock()
    try runner(cluster).perform(cluster.starting(nodes, folder.observe()))
  }

  func restart() throws(Failure) {
    let cluster = try load()
    let nodes = try chosenNodes(cluster)
    try lock()
    try runner(cluster).perform(cluster.restarting(nodes))
  }

  func replace() throws(Failure) {
    var cluster = try load()
    let all = cluster.nodes(made: folder.observe().made).map(\.description).joined(separator: " ")
    guard command.operands.count == 1, let old = NodeName(command.operands[0]) else {
      throw Failure(.usage, "replace needs one node; choose one of \(all)")
    }
    try lock()
    // Another command may have changed it.
    cluster = try load()
    let begun = cluster.successors.first { $0.old == old }
    let successor =
      if let begun { begun } else { try newSuccessor(of: try chosenNodes(cluster)[0]) }
    guard let group = cluster.group(old.group) else { return }
    let steps = cluster.replacing(
      with: successor, of: group, folder.observe(),
      timeout: environment["SHARDKV_REPLACE_TIMEOUT"] ?? "300s", caller: caller)
    try runner(cluster).perform(steps)
  }

  private func newSuccessor(of old: NodeName) throws(Failure) -> Replacement {
    let free = NodeName.digits.lazy.map { NodeName(group: old.group, number: $0) }
      .first { !Files.exists(folder.file("\($0)")) }
    guard let free else {
      throw Failure(
        .usage,
        "group \(old.group) already has 9 nodes, the most for which there are ports")
    }
    return Replacement(node: free, old: old, replica: ReplicaID(rawValue: .random(in: 1 ... .max)))
  }

  func addGroup() throws(Failure) {
    _ = try load()
    try lock()
    let cluster = try load()
    guard let number = cluster.nextGroup(highest: folder.highest) else {
      throw Failure(.usage, "there are already 9 groups, the most for which there are ports")
    }
    let group = LocalGroup(number: number, size: cluster.record.replicas) {
      .random(in: 1 ... .max)
    }
    if command.isOn("dry-run") {
      return try runner(cluster).perform(cluster.previewOfAdding(group))
    }
    patience.heed([SIGINT, SIGTERM])
    do throws(Failure) {
      try runner(cluster).perform(
        cluster.adding(group, highest: folder.highest, caller: caller))
    } catch {
      guard error.code == .interrupted else { throw error }
      throw Failure(
        .interrupted, "interrupted: run '\(caller.command) up' to continue with group \(number)")
    }
  }

  func removeGroup() throws(Failure) {
    _ = try load()
    try lock()
    let cluster = try load()
    let name = command.operands.first ?? ""
    guard let group = cluster.dataGroups.first(where: { "\($0.number)" == name }) else {
      let all = cluster.dataGroups.map { "\($0.number)" }.joined(separator: " ")
      throw Failure(.usage, "remove-group needs one of: \(all)")
    }
    if command.isOn("dry-run") {
      return try runner(cluster).perform(cluster.previewOfRemoving(group))
    }
    let steps = cluster.removing(
      group, highest: folder.highest,
      timeout: environment["SHARDKV_LEAVE_TIMEOUT"] ?? "300s", caller: caller)
    try runner(cluster).perform(steps)
  }
}
