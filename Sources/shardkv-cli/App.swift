import KVMachines
import Glibc
import KVAccess
import KVArguments
import KVBasics
import KVClerk
import KVClient
import KVDaemon
import KVJSON
import KVShardMap
import KVTransfers
import KVWire

/// A command with its options.
struct App {
  let parsed: ParsedCommand
  let endpoints: [String]
  let isJSON: Bool
  /// Nanoseconds.
  let timeout: UInt64
  let style: Style
  let clients: Clients

  /// The address of this machine, which its settings need not name; `nil`: it has none, or its file
  /// cannot be read.
  private static var installedMachine: String? {
    Files.bytes(in: "\(InstalledNodes.machineFolder)/\(MachineFile.name)", max: 4 << 20)
      .flatMap { try? MachineFile(encoded: $0).address }.flatMap { $0.isEmpty ? nil : $0 }
  }

  init(_ parsed: ParsedCommand, environment: [String: String]) throws {
    self.parsed = parsed
    endpoints = try Self.endpoints(
      parsed,
      installed: { () throws(UsageError) in
        let isEncrypted = Self.tls(parsed) != nil
        let named = try InstalledNodes.controllers(isEncrypted: isEncrypted)
        guard isEncrypted, let own = Self.installedMachine else { return named }
        return [own] + named.filter { $0 != own }
      })
    isJSON = parsed.isOn("json")
    let milliseconds = min(try parsed.milliseconds("timeout") ?? 5_000, 86_400_000)
    timeout = milliseconds * nanosecondsPerMillisecond
    style = Style(environment: environment, isTerminal: Console.isTerminal)
    clients = Clients(
      count: try parsed.integer("clients", in: 1...10_000) ?? 1, controllers: endpoints,
      certificates: try Self.certificates(parsed), waitsForHosts: parsed.isGiven("timeout"),
      credentials: try Self.credentials(parsed, environment))
  }

  /// The value of `--endpoints`, or else the addresses of this machine's own cluster.
  /// - Parameter installed: returns the addresses in the settings of the nodes on this machine.
  static func endpoints(
    _ parsed: ParsedCommand, installed: () throws(UsageError) -> [String]
  ) throws(UsageError) -> [String] {
    if !parsed.isGiven("endpoints") {
      let own = try installed()
      if !own.isEmpty { return own }
    }
    let endpoints: [String]
    do {
      endpoints = try Endpoint.list(typed: parsed["endpoints"] ?? "")
    } catch {
      throw UsageError("--endpoints: \(error)")
    }
    if endpoints.isEmpty { throw UsageError("--endpoints contains no address") }
    return endpoints
  }

  /// There is no flag for the password itself, because other users can see the arguments of a
  /// process.
  static func credentials(
    _ parsed: ParsedCommand, _ environment: [String: String]
  ) throws(UsageError) -> Credentials? {
    let user = parsed["user"].map { Array($0.utf8) }
    if let file = parsed["password-file"] {
      let password = try Secret.read(file, "password", of: "password-file", "shardkv-cli")
      if environment["SHARDKV_PASSWORD"]?.isEmpty == false,
        file == environment["SHARDKV_PASSWORD_FILE"]
      {
        Console.message("SHARDKV_PASSWORD is ignored, because SHARDKV_PASSWORD_FILE is set.")
      }
      return Credentials(user: user, password: password)
    }
    if let password = environment["SHARDKV_PASSWORD"], !password.isEmpty {
      return Credentials(user: user, password: Array(password.utf8))
    }
    guard user == nil else {
      throw UsageError("--user needs a password: give --password-file FILE or set SHARDKV_PASSWORD")
    }
    return nil
  }

  func run() throws -> ExitCode {
    let actions: [String: () throws -> ExitCode] = [
      "get": get, "put": put, "transact": transact, "cas": compareAndSet, "incr": increment,
      "append": { try write(.append(value: try value(1))) }, "delete": { try write(.delete) },
      "ttl": timeToLive, "expire": expire, "persist": persist, "scan": scan, "export": exportKeys,
      "import": importKeys, "backup": backup, "restore": restore, "top": top, "watch": watch,
      "where": locate, "status": status, "health": health, "join": join, "leave": leave,
      "move": move, "weight": weigh, "policy": policy, "drain": drain, "undrain": undrain,
      "rebalance": rebalance, "hot": hot, "balance": balance, "move-rate": moveRate,
      "eviction": eviction,
      "group": groupCommand, "upgrade": upgrade, "query": query, "history": history,
      "bench": bench, "lock": lock, "machines": machines,
    ]
    guard let action = actions[parsed.command] else {
      throw Failure(.internalError, "'\(parsed.command)' has no implementation")
    }
    return try action()
  }

  /// The reply to one operation. Throws if there is none, or if the operation was refused.
  func reply(
    _ operation: ClerkOperation, refusedCode: ExitCode = .usage
  ) throws(Failure) -> Reply.Body {
    var patience = timeout
    if case .query(nil) = operation, timeout > Self.controllersPatience {
      patience -= Self.controllersPatience
      switch clients.run(operation, timeout: Self.controllersPatience) {
      case .reply(let body): return body
      case .failed(let error) where error.code == .unavailable && clients.lack == nil:
        if clients.turnedAway == nil, let last = lastConfiguration(error) {
          return .configuration(last, controllers: [])
        }
      case .failed(let error): throw Self.failure(error, refusedCode)
      }
    }
    switch clients.run(operation, timeout: patience) {
    case .reply(.refused(let refusal)):
      if case .invalid(let reason) = refusal {
        throw Failure(refusedCode, reason.text, because: reason.code)
      }
      throw Failure(.unavailable, "the cluster refused: \(refusal)")
    case .reply(let body): return body
    case .failed(var error):
      if error.code == .unavailable, clients.configuration == nil, clients.isInContact,
        clients.turnedAway == nil
      {
        let found = strangers()
        if !found.isEmpty { error.message += ": \(found.joined(separator: ", "))" }
      }
      throw Self.failure(error, refusedCode)
    }
  }

  /// Describes the endpoints that are not controllers.
  func strangers() -> [String] {
    let outcomes = clients.runAll(
      endpoints.map { .status(address: $0) }, timeout: min(timeout, 500_000_000))
    return zip(endpoints, outcomes).compactMap { endpoint, outcome in
      // For example, the node requires TLS or a certificate.
      if case .failed(let error) = outcome, error.cause == .connection {
        return error.message
      }
      // A supervisor has no status, and sends other requests on to the controllers.
      if case .failed(let error) = outcome, error.cause == .refusal {
        return nil
      }
      guard case .reply(.status(let status)) = outcome else {
        return
          "\(endpoint) gives no answer that a node would give: its machine may hang, the network "
          + "may be too slow, or the port may belong to another program, such as Redis"
      }
      return status.group == .none
        ? nil : "\(endpoint) is a replica of group \(status.group), not a controller"
    }
  }

  static func failure(_ error: ClerkError, _ refusedCode: ExitCode) -> Failure {
    let tries = "(attempts: \(error.attempts)\(error.lastAsked))"
    switch error.code {
    case .invalid:
      return Failure(
        error.needsUpgrade ? .no : refusedCode, error.message, because: error.reason)
    case .unavailable:
      return Failure(
        .unavailable,
        "\(error.message) \(tries)\nNothing was applied. 'shardkv-cli status' shows which nodes "
          + "are up.", because: error.reason)
    case .noRoom:
      return Failure(
        .noRoom,
        "\(error.message) \(tries)\nNothing was applied. Delete keys, free disk space on these "
          + "servers, or move shards to another group, then try again. 'shardkv-cli status' shows "
          + "the free disk space.")
    case .outcomeUnknown:
      return Failure(
        .outcomeUnknown,
        "\(error.message) \(tries)\nThe write may have been applied: read before retrying.",
        because: error.reason)
    }
  }

  func show(_ document: @autoclosure () -> JSON, _ lines: @autoclosure () -> [String]) {
    if isJSON { return Console.line(document().text) }
    for line in lines() { Console.line(line) }
  }

  /// Prints the result of a completed change.
  func done(_ text: String, _ document: JSON) -> ExitCode {
    Console.line(isJSON ? document.text : text, after: text)
    return .done
  }

  func unexpected(_ body: Reply.Body) -> Failure {
    Failure(.internalError, "unexpected reply: \(body)")
  }

  func key() throws(Failure) -> [UInt8] {
    let key = Array((parsed.operands.first ?? "").utf8)
    if let problem = Limits.problem(keyBytes: key.count) { throw Failure(.usage, problem) }
    return key
  }

  /// The operand with this index as a value. `-` reads standard input.
  func value(_ index: Int) throws(Failure) -> [UInt8] {
    let operand = parsed.operands.indices.contains(index) ? parsed.operands[index] : ""
    let value = operand == "-" ? try Self.readStandardInput() : Array(operand.utf8)
    guard value.count <= Limits.valueBytesMax else {
      throw Failure(.usage, "the value is larger than \(Limits.valueBytesMax) bytes")
    }
    return value
  }

  private static func readStandardInput() throws(Failure) -> [UInt8] {
    if isatty(STDIN_FILENO) == 1 { Console.message("Type the value, then press Ctrl-D.") }
    if let bytes = Files.bytes(of: STDIN_FILENO, max: Limits.valueBytesMax + 1) { return bytes }
    throw Failure(.usage, "cannot read standard input: \(String(cString: strerror(errno)))")
  }

  static func number(_ text: String, _ what: String, max limit: UInt64) throws(Failure) -> UInt64 {
    guard let number = UInt64(text), number <= limit else {
      throw Failure(.usage, "'\(text)' is not \(what) (a whole number from 0 to \(limit))")
    }
    return number
  }
}
