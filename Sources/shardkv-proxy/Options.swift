import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVProxyOptions
import KVSettings

private let manualFile = "shardkv-proxy.toml"

let options = CommandLineTable(
  program: "shardkv-proxy",
  summary: "forwards requests to healthy servers",
  examples: [
    "shardkv-proxy http --listen 127.0.0.1:8080 http://127.0.0.1:9001=3 http://127.0.0.1:9002",
    "shardkv-proxy mongodb --listen 127.0.0.1:27018 10.0.0.1:27017 10.0.0.2:27017",
    "shardkv-proxy redis --listen 127.0.0.1:6380 10.0.0.1:6379 10.0.0.2:6379",
    "shardkv-proxy settings > proxy.toml     # a settings file to edit",
    "shardkv-proxy run -c proxy.toml -t      # check the file",
    "shardkv-proxy run -c proxy.toml",
  ],
  commands: [
    serving(
      HTTPMode.self, "URL[=WEIGHT]",
      summary: "Serves HTTP, and forwards requests to these servers.",
      details: """
          URL is http://HOST:PORT, HOST:PORT, or a port of this machine. A server with a higher
          weight gets more requests.
        """),
    serving(
      MongoMode.self, "MONGOS[=WEIGHT]",
      summary: "Serves MongoDB clients, and forwards each connection to one of these mongos.",
      details: """
          MONGOS is mongodb://HOST:PORT, HOST:PORT, or a port of this machine. All clients at one
          address use the same mongos, unless they have the option loadBalanced=true.
        """),
    serving(
      RedisMode.self, "NODE", of: "cluster-nodes",
      summary: "Serves Redis clients, and forwards their commands to a Redis Cluster.",
      details: """
          NODE is redis://HOST:PORT, HOST:PORT, or a port of this machine; rediss://HOST:PORT for
          TLS. The proxy learns of the other nodes from it. It can also be a single server without
          a cluster.
        """),
    Command(
      "run", summary: "Serves with the settings of a file, in the mode that the file names.",
      flags: [configFlag, testFlag] + allFlags, details: signalDetails),
  ] + adminCommands + [
    Command(
      "settings", operands: "[MODE]", count: 0...1,
      summary: "Prints a settings file for 'run --config' that explains every setting.",
      details: "    MODE is http (the default), mongodb or redis."),
    .completion(of: "shardkv-proxy"),
    Command(
      "manual", operands: "[\(manualFile)]", count: 0...1,
      summary: "Prints the manual page of this program, or of its settings file.",
      details: "Example: shardkv-proxy manual \(manualFile) | man -l -"),
  ],
  footer: "Every option can also be set by the environment variable in brackets after its "
    + "description.")

private let modes: [any ProxyMode.Type] = [HTTPMode.self, MongoMode.self, RedisMode.self]

/// The command that serves in one mode.
/// - Parameters:
///   - operand: one operand, as the help shows it.
///   - setting: the setting that the operands are for.
private func serving<Mode: ProxyMode>(
  _ mode: Mode.Type, _ operand: String, of setting: String = "backends", summary: String,
  details: String
) -> Command {
  var command = Command(
    Mode.name, operands: "[\(operand) …]", count: 0...10_000, summary: summary,
    flags: [configFlag, testFlag] + Mode.table.flags, details: details)
  command.operandsFlag = setting
  return command
}

/// The flags of all modes, each once.
private let allFlags = modes.flatMap { $0.table.flags }.reduce(into: [Flag]()) { flags, flag in
  if !flags.contains(where: { $0.name == flag.name }) { flags.append(flag) }
}

private let signalDetails = """
    Prints one line that begins with 'ready' to stdout when it serves, and its log to stderr.
    SIGHUP, or a change of the settings file: reads the settings again. The log names settings that
    need a restart. If there is a mistake, nothing changes.
    SIGUSR2: starts the program again, for example a new version, and passes it the ports without
    refusing a connection. SIGQUIT: stops when all requests are done. SIGTERM: does the same, but
    after drain-timeout at the latest. SIGINT: stops within 2 seconds.
    Exit codes: 0 stopped by a signal; 64 wrong usage; 70 internal error; 75 an address does not
    exist yet or a port is in use: start it again later; 78 a mistake in the settings: correct it.
  """

private let configFlag = {
  var flag = Flag(
    "config", short: "c", value: "FILE",
    help: "Settings file, in TOML, or in JSON if its name ends in .json. Flags and environment "
      + "variables override it.")
  flag.environmentName = "SHARDKV_PROXY_CONFIG"
  return flag
}()

private let testFlag = {
  var flag = Flag(
    "test", short: "t",
    help: "Only check the settings: exit with 0 if they are valid, otherwise list all mistakes.")
  flag.environmentName = ""
  return flag
}()

func execute(_ command: ParsedCommand) throws -> ExitCode {
  switch command.command {
  case "settings": EventLog.put(try exampleFile(command), on: STDOUT_FILENO)
  case "completion": EventLog.put(try options.completion(command), on: STDOUT_FILENO)
  case "manual": EventLog.put(try manual(command).text + "\n", on: STDOUT_FILENO)
  case "run":
    var source = SettingsSource(command, SharedTable.modeOnly)
    let name = try source.reading().settings["mode"]
    let mode = modes.first { $0.name == name } ?? modes[0]
    try refuseFlagsOfOthers(mode, command)
    try serve(mode.name, command)
  case let name:
    guard modes.contains(where: { $0.name == name }) else { return try administer(command) }
    try serve(name, command)
  }
  return .done
}

/// Serves in the named mode. Each one is called by its type, so that the compiler makes a fast loop
/// for it.
private func serve(_ mode: String, _ command: ParsedCommand) throws(Failure) {
  switch mode {
  case MongoMode.name: try serve(MongoMode.self, command)
  case RedisMode.name: try serve(RedisMode.self, command)
  default: try serve(HTTPMode.self, command)
  }
}

private func refuseFlagsOfOthers(
  _ mode: any ProxyMode.Type, _ command: ParsedCommand
) throws(UsageError) {
  let own = mode.table.flags.map(\.name)
  for flag in allFlags where !own.contains(flag.name) {
    if case .flag(let name)? = command.source(of: flag.name) {
      throw UsageError("--\(name) is not a setting of the mode \(mode.name)")
    }
  }
}

private func exampleFile(_ command: ParsedCommand) throws(UsageError) -> String {
  guard let name = command.operands.first, name != HTTPMode.name else {
    return HTTPTable.table.exampleFile
  }
  guard let mode = modes.first(where: { $0.name == name }) else {
    throw UsageError("unknown mode '\(name)': use http, mongodb or redis")
  }
  // It sets `mode`, because `run` finds the mode there.
  return mode.table.exampleFile.replacing("#mode = ", with: "mode = ", maxReplacements: 1)
}

private func manual(_ command: ParsedCommand) throws(UsageError) -> ManualPage {
  switch command.operands.first {
  case nil: return options.manual(section: 8)
  case manualFile:
    return ModesManual(modes.map { (mode: $0.name, table: $0.table) }).page(file: manualFile)
  case let name?: throw UsageError("no manual for '\(name)': leave it out, or use \(manualFile)")
  }
}
