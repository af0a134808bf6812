import Glibc
import KVArguments
import KVBasics
import KVDaemon

/// The state that all commands share.
struct LocalCommand {
  let command: ParsedCommand
  let folder: StateFolder
  let caller: Caller
  let environment: [String: String]
  let patience = Patience()

  func run() throws {
    let actions: [String: () throws -> Void] = [
      "up": up, "down": down, "status": status, "kill": kill, "start": start, "restart": restart,
      "replace": replace, "add-group": addGroup, "remove-group": removeGroup, "logs": logs,
      "clean": clean, "env": env, "cli": { try cli(command.operands) },
      "stop": { try signal(SIGSTOP, try chosenNodes(load())) },
      "cont": { try signal(SIGCONT, try chosenNodes(load())) },
    ]
    guard let action = actions[command.command] else {
      throw Failure(.internalError, "'\(command.command)' has no implementation")
    }
    try action()
  }

  private func env() throws(Failure) {
    let cluster = try load()
    EventLog.put(cluster.exports(cluster.controllers), on: STDOUT_FILENO)
  }

  func load() throws(Failure) -> Cluster { try folder.load(caller) }

  func findPrograms() throws(Failure) -> Programs {
    try Programs(folder: environment["SHARDKV_BIN"], path: environment["PATH"] ?? "")
  }

  func runner(_ cluster: Cluster) throws(Failure) -> Runner {
    setVariables(of: cluster)
    return Runner(
      cluster: cluster, folder: folder, programs: try findPrograms(), patience: patience,
      caller: caller)
  }

  /// Waits until no other command works on the cluster. The lock ends with the process or when the
  /// descriptor is closed.
  @discardableResult
  func lock() throws(Failure) -> Int32 {
    try Files.makeFolder(folder.path)
    let path = folder.file("lock")
    let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
    guard descriptor >= 0 else { throw .system("open", path) }
    let isOurs = try patience.wait(milliseconds: 60_000) {
      flock(descriptor, LOCK_EX | LOCK_NB) == 0
    }
    guard isOurs else {
      throw Failure(
        .unavailable,
        "another '\(caller.command)' is working on \(folder.path): wait until it ends")
    }
    return descriptor
  }

  /// The nodes in the operands. Throws for an unknown name, with a list of all nodes.
  func chosenNodes(_ cluster: Cluster) throws(Failure) -> [NodeName] {
    let nodes = cluster.nodes(made: folder.observe().made)
    let all = nodes.map(\.description).joined(separator: " ")
    guard !command.operands.isEmpty else {
      throw Failure(.usage, "which node? Choose from: \(all)")
    }
    var chosen: [NodeName] = []
    for name in command.operands {
      guard let node = nodes.first(where: { $0.description == name }) else {
        throw Failure(.usage, "there is no node '\(name)'; choose from: \(all)")
      }
      chosen.append(node)
    }
    return chosen
  }

  // Commands that change nothing.

  func cli(_ words: [String]) throws(Failure) {
    let cluster = try load()
    let client = try findPrograms().needClient()
    setVariables(of: cluster)
    throw Launcher(patience: patience)
      .become(client, words, variable: ("SHARDKV_ENDPOINTS", cluster.controllers))
  }

  /// Sets the variables of nodes and clients that start later: for TLS if the cluster uses it, and
  /// those that `up` had, unless this command has others.
  private func setVariables(of cluster: Cluster) {
    for (name, value) in cluster.authority?.variables ?? [] { setenv(name, value, 1) }
    for (name, value) in folder.variables.values { setenv(name, value, 0) }
  }

  private func status() throws(Failure) {
    let cluster = try load()
    _ = try findPrograms().needClient()
    var ids: [NodeName: Int] = [:]
    for node in folder.nodeFolders { ids[node] = folder.process(of: node)?.mark.id }
    EventLog.put(cluster.processList(folder.observe(), ids: ids) + "\n\n", on: STDOUT_FILENO)
    try cli(["status"])
  }

  private func logs() throws(Failure) {
    let nodes = try chosenNodes(load())
    let log = folder.file(nodes[0], "log")
    let launcher = Launcher(patience: patience)
    throw command.isOn("follow")
      ? launcher.become("tail", ["-n", "100", "-f", log]) : launcher.become("cat", [log])
  }
}
