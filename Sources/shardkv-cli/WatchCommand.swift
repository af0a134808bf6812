import Glibc
import KVArguments
import KVBasics

private let intervalFlag = Flag(
  "interval", short: "n", value: "SECONDS", default: "2", help: "Time between updates.")

/// Commands that run until the user ends them.
let liveCommands = [
  Command(
    "top", summary: "Show the load of groups and shards, and the moves, live.",
    flags: [intervalFlag],
    details: """
      LATENCY is how long a linearizable read takes from this machine. Rates are averages of the
      last seconds. Press 'q' or Ctrl-C to quit. If the output is not a terminal, the command prints
      one report after the other; with --json each is a line with everything that 'status --json'
      has.
      Example: shardkv-cli top -n 1
      """),
  Command(
    "watch", operands: "COMMAND …", count: 1...512, takesCommand: true,
    summary: "Repeat a command that only reads, and refresh its output.",
    flags: [intervalFlag],
    details: """
      Put the options of 'watch' before COMMAND. Press 'q' or Ctrl-C to quit.
      Examples: shardkv-cli watch status
                shardkv-cli watch -n 0.5 get visits
      """),
]

extension App {
  /// Read-only commands that end by themselves.
  static let readingCommands = [
    "get", "ttl", "scan", "where", "status", "health", "hot", "query", "history",
  ]

  func watch() throws -> ExitCode {
    let interval = try parsed.nanoseconds("interval", in: 0.1...86_400) ?? 2_000_000_000
    let isOfMembers = parsed.operands.prefix(2) == ["group", "members"]
    guard let name = parsed.operands.first, Self.readingCommands.contains(name) || isOfMembers
    else {
      throw Failure(
        .usage,
        "'watch' repeats only commands that read: \(Self.readingCommands.joined(separator: ", ")), "
          + "group members")
    }
    // Options before the command apply to it, too.
    var arguments: [String] = []
    for flag in ["endpoints", "timeout"] where parsed.isGiven(flag) {
      arguments += ["--\(flag)", parsed[flag] ?? ""]
    }
    if isJSON { arguments.append("--json") }
    arguments += parsed.operands
    let screen = LiveScreen(clients)
    defer { screen.close() }
    let period = fixed(Double(interval) / 1e9, 1)
    let header = "Every \(period) s: \(parsed.operands.joined(separator: " "))"
    while true {
      let next = clients.now.monotonic + interval
      let child = try ChildOutput(arguments)
      while !child.isEnded {
        child.read()
        if let end = screen.wait(until: clients.now.monotonic) {
          child.end()
          return end
        }
      }
      let (text, code) = child.finish()
      if code == ExitCode.usage.rawValue {
        let isNamed = text.hasPrefix("shardkv-cli: ")
        throw Failure(.usage, trimmed(String(text.dropFirst(isNamed ? 13 : 0))))
      }
      var lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
      if lines.last == "" { lines.removeLast() }
      screen.show(screen.isLive ? [header, ""] + lines : lines)
      if let end = screen.wait(until: next) { return end }
    }
  }
}

/// Runs this program with other arguments and collects its output.
final class ChildOutput {
  private let process: pid_t
  private let descriptor: Int32
  private var bytes: [UInt8] = []
  private(set) var isEnded = false
  /// The rest is discarded, because no screen can show it.
  private static let bytesMax = 1 << 20

  init(_ arguments: [String]) throws(Failure) {
    var ends: [Int32] = [-1, -1]
    guard pipe(&ends) == 0 else { throw Self.failure(errno) }
    for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
    var actions = posix_spawn_file_actions_t()
    posix_spawn_file_actions_init(&actions)
    defer { posix_spawn_file_actions_destroy(&actions) }
    posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0)
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO)
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO)
    // Unblocks the signals that this process handles, so that they can end the child.
    var attributes = posix_spawnattr_t()
    posix_spawnattr_init(&attributes)
    defer { posix_spawnattr_destroy(&attributes) }
    var none = sigset_t()
    sigemptyset(&none)
    posix_spawnattr_setsigmask(&attributes, &none)
    posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK))
    var copies = (["shardkv-cli"] + arguments).map { strdup($0) } + [nil]
    defer { for copy in copies { free(copy) } }
    var child: pid_t = 0
    let code = posix_spawn(&child, "/proc/self/exe", &actions, &attributes, &copies, environ)
    Glibc.close(ends[1])
    guard code == 0 else {
      Glibc.close(ends[0])
      throw Self.failure(code)
    }
    process = child
    descriptor = ends[0]
  }

  /// Reads available output, or waits a moment for it.
  func read() {
    var ready = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    guard poll(&ready, 1, 50) == 1 else { return }
    var block = [UInt8](repeating: 0, count: 64 << 10)
    let count = Glibc.read(descriptor, &block, block.count)
    isEnded = count == 0 || count < 0 && errno != EINTR
    if count > 0, bytes.count < Self.bytesMax { bytes += block[..<count] }
  }

  /// The whole output and the exit code.
  func finish() -> (text: String, code: Int32) {
    var status: Int32 = 0
    while waitpid(process, &status, 0) < 0, errno == EINTR {}
    Glibc.close(descriptor)
    return (String(decoding: bytes, as: UTF8.self), status >> 8 & 0xFF)
  }

  /// Stops the child.
  func end() {
    kill(process, SIGTERM)
    _ = finish()
  }

  private static func failure(_ code: Int32) -> Failure {
    Failure(.internalError, "cannot start the command: \(String(cString: strerror(code)))")
  }
}
