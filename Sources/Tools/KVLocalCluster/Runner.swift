import Glibc
import KVBasics
import KVDaemon

/// Executes the steps of a command in order, up to the first failure.
struct Runner {
  let cluster: Cluster
  let folder: StateFolder
  let programs: Programs
  let patience: Patience
  let caller: Caller

  private var launcher: Launcher { Launcher(patience: patience) }

  func perform(_ steps: [ClusterStep]) throws(Failure) {
    for step in steps { try perform(step) }
  }

  private func perform(_ step: ClusterStep) throws(Failure) {
    switch step {
    case .awaitEnd(let nodes): try awaitEnd(nodes)
    case .needPorts(let nodes): try needPorts(nodes)
    case .make(let node, let arguments): try make(node, arguments)
    case .launch(let node): try launch(node)
    case .awaitReady(let node, let milliseconds): try awaitReady(node, milliseconds)
    case .awaitCaughtUp(let node): try awaitCaughtUp(node)
    case .stop(let nodes): try folder.stop(nodes, patience)
    case .delete(let node): try Files.delete(folder.file("\(node)"))
    case .ask(let question): try ask(question)
    case .save(let group): try folder.save(group)
    case .forget(let group): try Files.delete(folder.file("groups/\(group.number)"))
    case .saveHighest(let number): try Files.write("\(number)\n", to: folder.file("highest"))
    case .begin(let successor):
      try Files.makeFolder(folder.file("\(successor.node)"))
      try Files.write(successor.text, to: folder.file(successor.node, "replaced"))
    case .finish(let successor): try Files.delete(folder.file(successor.node, "replaced"))
    case .saveEndpoints(let addresses): try folder.saveEndpoints(addresses, of: cluster)
    case .certify: try certify()
    case .say(let text): say(text)
    case .answer(let text): EventLog.put(text + "\n", on: STDOUT_FILENO)
    }
  }

  private func awaitEnd(_ nodes: [NodeName]) throws(Failure) {
    let ending = nodes.filter { folder.process(of: $0)?.state == .ending }
    guard try folder.awaitGone(ending, milliseconds: 30_000, patience) else {
      let names = ending.map(\.description).joined(separator: " ")
      throw Failure(
        .unavailable,
        "not restarted, because they are still exiting after 30 s: \(names)")
    }
  }

  private func needPorts(_ nodes: [NodeName]) throws(Failure) {
    let (ports, owners) = (cluster.ports, PortOwner())
    for node in nodes {
      for port in [ports.peer(node), ports.redis(node)].compactMap({ $0 }) {
        guard let owner = owners.find(port) else { continue }
        throw Failure(
          .unavailable,
          "port \(port) for node \(node) is in use by \(owner). Stop it, or create the cluster "
            + "with other ports: --port-base PORT, or SHARDKV_PORT_BASE")
      }
    }
  }

  private func certify() throws(Failure) {
    guard let program = programs.openssl else {
      throw Failure(
        .usage, "--tls needs the program openssl to create certificates: apt-get install openssl")
    }
    try cluster.authority?.make(program, launcher)
  }

  private func make(_ node: NodeName, _ arguments: [String]) throws(Failure) {
    try Files.makeFolder(folder.file("\(node)"))
    // Left by an interrupted start.
    try Files.delete(folder.file(node, "data"))
    let log = folder.file(node, "log")
    let process = try launcher.start(
      programs.server, arguments, output: .nothing, errors: .file(log, appends: true),
      isAlone: true)
    guard try launcher.end(of: process) == 0 else {
      say(Files.lastLines(3, of: log))
      throw Failure(.internalError, "cannot create the data folder of \(node)")
    }
    try Files.write("", to: folder.file(node, "made"))
  }

  private func launch(_ node: NodeName) throws(Failure) {
    if folder.process(of: node) != nil { return }
    let port = cluster.ports.http(node)
    // The node can serve its group without this port.
    if let owner = PortOwner().find(port) {
      say("port \(port) is in use by \(owner), so \(node) does not serve HTTP")
    }
    // Older programs do not have this flag, and ignore the variable.
    let process = try launcher.start(
      programs.server, cluster.runArguments(node),
      variable: ("SHARDKV_HTTP_LISTEN", "\(LocalPorts.host):\(port)"),
      output: .file(folder.file(node, "out"), appends: false),
      errors: .file(folder.file(node, "log"), appends: true), isAlone: true)
    try folder.mark(node, ProcessMark(of: process))
  }

  private func awaitReady(_ node: NodeName, _ milliseconds: Int) throws(Failure) {
    let isReady = try patience.wait(milliseconds: milliseconds) { () throws(Failure) in
      if folder.readyLine(node) != nil { return true }
      if folder.process(of: node) == nil { throw ended(node) }
      return false
    }
    guard isReady else {
      throw Failure(
        .unavailable,
        "node \(node) is not ready after \(milliseconds / 1_000) s; see '\(caller.command) logs "
          + "\(node)'")
    }
  }

  private func ended(_ node: NodeName) -> Failure {
    let log = folder.file(node, "log")
    return Failure(
      .unavailable,
      "node \(node) exited during its start; the end of its log (\(log)):\n"
        + Files.lastLines(8, of: log))
  }

  private func awaitCaughtUp(_ node: NodeName) throws(Failure) {
    let words = ["group", "members", "\(node.group)", "--timeout", "2s"]
    let address = cluster.ports.address(node)
    let isThere = try patience.wait(milliseconds: 30_000) { () throws(Failure) in
      // For a moment, other replicas still report the old state.
      guard folder.process(of: node) != nil else { throw ended(node) }
      let answer = try client(words, output: .failures)
      return MemberList(answer.text).hasCaughtUp(address)
    }
    guard isThere else {
      throw Failure(
        .unavailable,
        "\(node) has not caught up within 30 s; see '\(caller.command) status'")
    }
  }

  private func ask(_ question: Question) throws(Failure) {
    var answer: (status: Int32, text: String) = (0, "")
    let isDone = try patience.wait(milliseconds: question.patienceMilliseconds) {
      () throws(Failure) in
      answer = try client(question.arguments, output: question.output)
      return answer.status == 0
    }
    if isDone { return }
    if !answer.text.isEmpty { say(answer.text) }
    if answer.status == 1 { for group in question.whenRefused { try folder.save(group) } }
    throw Failure(.unavailable, question.complaint)
  }

  /// Runs shardkv-cli and waits for its end.
  /// - Returns: the exit code, and the output unless it is shown or saved.
  private func client(
    _ words: [String], output: Question.Output
  ) throws(Failure) -> (status: Int32, text: String) {
    var streams: (output: Launcher.Stream, errors: Launcher.Stream) = (.inherited, .inherited)
    var answer: Int32 = -1
    defer { if answer >= 0 { close(answer) } }
    switch output {
    case .shown: break
    case .errors: streams.output = .nothing
    case .saved(let name): streams.output = .file(folder.file(name), appends: false)
    case .failures:
      let path = folder.file("answer")
      answer = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
      guard answer >= 0 else { throw .system("open", path) }
      unlink(path)
      streams = (.descriptor(answer), .descriptor(answer))
    }
    let process = try launcher.start(
      try programs.needClient(), words, variable: ("SHARDKV_ENDPOINTS", cluster.controllers),
      output: streams.output, errors: streams.errors)
    let status = try launcher.end(of: process)
    guard answer >= 0 else { return (status, "") }
    lseek(answer, 0, SEEK_SET)
    let text = String(decoding: Files.bytes(of: answer) ?? [], as: UTF8.self)
    return (status, text.last == "\n" ? String(text.dropLast()) : text)
  }
}
