import Glibc
import KVBasics
import KVDaemon

extension LocalCommand {
  /// Starts the cluster, or creates one, and runs until it is stopped.
  func up() throws {
    let shape = try Shape(command)
    let routing = try command.choice("routing", of: NodeVariables.routings)
    let begin = Patience.now()
    let programs = try findPrograms()
    _ = try programs.needClient()
    let lock = try lock()
    if command.isOn("fresh"), folder.isMade {
      try stopAll()
      try folder.deleteAll()
    }
    patience.heed([SIGINT, SIGTERM, SIGHUP])
    do throws(Failure) {
      let isMade = folder.isMade
      var cluster = try isMade ? load() : make(shape)
      let variables = try remember(routing, in: &cluster)
      if isMade, let difference = shape.difference(from: cluster) {
        say(
          "The cluster in \(folder.path) already exists, so these options have no effect: "
            + "\(difference). Use add-group and remove-group, or up --fresh")
      }
      try start(cluster)
      let caller = caller.reaching(cluster.ports, clientIsInPath: programs.clientIsInPath)
      let ready = cluster.groups.flatMap(\.nodes).map { ($0, folder.readyLine($0) ?? "") }
      let text = cluster.introduction(
        caller: caller, serving: Dictionary(uniqueKeysWithValues: ready),
        redirects: variables.effectiveRouting != "proxy", milliseconds: Patience.now() - begin)
      EventLog.put(text + "\n", on: STDOUT_FILENO)
      if command.isOn("detach") {
        say("The cluster runs in the background: '\(caller.command) down' stops it.")
        return
      }
      try stay(lock)
    } catch {
      guard error.code == .interrupted else { throw error }
      try stopOwnNodes()
      // That is how service managers and container engines ask for a regular stop.
      if patience.received == SIGTERM, !command.isOn("detach") { return }
      var stopped = Failure(.interrupted, "interrupted")
      stopped.isLogged = true
      throw stopped
    }
  }

  /// Saves the node settings for later commands. While nodes run, the saved ones stay, so that all
  /// nodes have the same.
  /// - Parameter routing: the value of `--routing`, which also applies to later runs of `up`.
  private func remember(
    _ routing: String?, in cluster: inout Cluster
  ) throws(Failure) -> NodeVariables {
    let earlier: NodeVariables = folder.variables
    let isRunning: Bool = folder.observe().processes.values.contains { $0 != .ending }
    let advice: String = "run '\(caller.command) down', then this command again"
    if let routing {
      guard !isRunning || routing == earlier.effectiveRouting else {
        throw Failure(.usage, "the nodes run with routing \(earlier.effectiveRouting): \(advice)")
      }
      cluster.record.routing = routing
      try folder.save(cluster.record)
      setenv(NodeVariables.routingName, routing, 1)
    }
    var variables = NodeVariables(environment: environment, absolute: Files.absolute)
    if isRunning {
      if routing != nil { variables.routing = nil }
      let names: String = variables.changes(from: earlier).joined(separator: ", ")
      if !names.isEmpty { say("The nodes that run do not get the new \(names): \(advice)") }
      return earlier
    }
    variables.routing = routing ?? variables.routing ?? cluster.record.routing
    let dropped: String = earlier.names(missingIn: variables).joined(separator: ", ")
    if !dropped.isEmpty { say("The nodes start without \(dropped), which the last 'up' had.") }
    try folder.save(variables)
    return variables
  }

  private func make(_ shape: Shape) throws(Failure) -> Cluster {
    try folder.prepareForNew()
    let record = ClusterRecord(
      id: ClusterID(rawValue: .random(in: 1 ... .max)), controllers: shape.controllers,
      replicas: shape.replicas, shards: shape.shards, ports: LocalPorts(base: shape.portBase),
      isEncrypted: shape.isEncrypted)
    let cluster = Cluster(in: folder.path, record, dataGroups: shape.groups) {
      .random(in: 1 ... .max)
    }
    // Checked before anything is written, because a cluster cannot change its ports.
    try runner(cluster).perform([.needPorts(cluster.groups.flatMap(\.nodes))])
    try folder.save(cluster)
    return cluster
  }

  private func start(_ cluster: Cluster) throws(Failure) {
    let runner = try runner(cluster)
    let seen = folder.observe()
    try runner.perform(cluster.preparing(seen))
    do throws(Failure) {
      try runner.perform(cluster.starting(seen, caller: caller))
    } catch {
      if error.code == .interrupted { throw error }
      say(error.message)
      try folder.stop(folder.nodeFolders, patience)
      throw Failure(
        .unavailable, "the cluster did not start; all nodes are stopped, the data is kept")
    }
  }

  /// Waits until this process or another command stops the cluster.
  private func stay(_ lock: Int32) throws(Failure) {
    if let other = attached, other.stat != nil {
      say("Process \(other.id) runs this cluster already; '\(caller.command) down' stops both.")
      return
    }
    patience.heed([SIGUSR1])
    try Files.write(ProcessMark(of: getpid()).text, to: folder.file("attached"))
    close(lock)
    say("Ctrl-C stops all nodes.")
    guard patience.signal() == SIGUSR1 else { throw Failure(.interrupted, "interrupted") }
    say("stopped by '\(caller.command) down'")
  }

  private func stopOwnNodes() throws(Failure) {
    patience.heedNothing()
    // Another `up` has taken over the nodes.
    if let other = attached, other.id != getpid(), other.stat != nil { return }
    say("\nStopping every node (the data stays in \(folder.path)) ...")
    try folder.stop(folder.nodeFolders, patience)
    try Files.delete(folder.file("attached"))
  }

  /// The `up` process of the cluster, which may have ended.
  private var attached: ProcessMark? {
    Files.text(folder.file("attached")).flatMap { ProcessMark($0) }
  }

  /// Stops the nodes and the `up` process.
  private func stopAll() throws(Failure) {
    try folder.stop(folder.nodeFolders, patience)
    let other = attached
    try Files.delete(folder.file("attached"))
    other?.signal(SIGUSR1)
  }

  func down() throws(Failure) {
    _ = try load()
    try lock()
    try stopAll()
    say("All nodes are stopped; the data stays in \(folder.path)")
  }

  func clean() throws(Failure) {
    guard folder.isMade else { return }
    try lock()
    try stopAll()
    try folder.deleteAll()
    try Files.delete(folder.file("lock"))
    if rmdir(folder.path) == 0 {
      say("Deleted \(folder.path)")
    } else {
      say("Deleted the cluster in \(folder.path); other files stay there")
    }
  }
}
