import Glibc
import KVBasics
import KVDaemon
import KVEventLoop

/// The process that replaces this one: the same program file, perhaps a newer version, with the
/// same arguments and the listening sockets.
struct Successor {
  enum State {
    case starting
    case serving
    /// The process has ended, for this reason.
    case failed(String)
  }

  let process: pid_t
  /// The new process writes here when it serves. If the pipe ends without a byte, the process has
  /// ended.
  private let news: Int32
  private let deadline: UInt64

  /// How long the new process may take to start.
  private static let patience: UInt64 = 30_000 * nanosecondsPerMillisecond

  /// Starts the new process. Throws if the system refuses.
  init(_ sockets: Sockets) throws(Failure) {
    var ends: [Int32] = [-1, -1]
    let kind = SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue
    guard socketpair(AF_UNIX, Int32(kind), 0, &ends) == 0 else { throw Self.failure(errno) }
    defer { close(ends[1]) }
    news = ends[0]

    // Higher than all descriptors that the new process gets, so that none is overwritten too early.
    let handed = sockets.all.map(\.socket.descriptor) + [ends[1]]
    let first = Sockets.firstInherited
    let copies = handed.map { fcntl($0, F_DUPFD_CLOEXEC, first + Int32(handed.count)) }
    defer { for copy in copies where copy >= 0 { close(copy) } }
    guard !copies.contains(where: { $0 < 0 }) else {
      let code = errno
      close(news)
      throw Self.failure(code)
    }
    var actions = posix_spawn_file_actions_t()
    posix_spawn_file_actions_init(&actions)
    defer { posix_spawn_file_actions_destroy(&actions) }
    for (index, copy) in copies.enumerated() {
      posix_spawn_file_actions_adddup2(&actions, copy, first + Int32(index))
    }
    // The new process must not inherit the signals that this one blocks.
    var attributes = posix_spawnattr_t()
    posix_spawnattr_init(&attributes)
    defer { posix_spawnattr_destroy(&attributes) }
    var none = sigset_t()
    sigemptyset(&none)
    posix_spawnattr_setsigmask(&attributes, &none)
    posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK))

    FirstProcess.leadGroup()
    let roles = sockets.all.map(\.role.rawValue).joined(separator: " ")
    var child: pid_t = 0
    setenv(Sockets.variable, roles, 1)
    let code = posix_spawnp(
      &child, CommandLine.arguments[0], &actions, &attributes, CommandLine.unsafeArgv, environ)
    unsetenv(Sockets.variable)
    guard code == 0 else {
      close(news)
      throw Self.failure(code)
    }
    process = child
    deadline = Loop.now().monotonic + Self.patience
  }

  private static func failure(_ code: Int32) -> Failure {
    Failure(
      .internalError,
      "cannot start \(CommandLine.arguments[0]): \(String(cString: strerror(code)))")
  }

  /// The present state. After any other result than ``State/starting`` do not ask again.
  func state() -> State {
    var byte: UInt8 = 0
    let count = read(news, &byte, 1)
    if count == 1 {
      close(news)
      return .serving
    }
    if count < 0, errno == EAGAIN {
      guard Loop.now().monotonic > deadline else { return .starting }
      kill(process, SIGKILL)
    }
    close(news)
    var status: Int32 = 0
    waitpid(process, &status, 0)
    let isOver = status & 0x7F
    return .failed(
      isOver == 0
        ? "it exited with status \(status >> 8 & 0xFF)" : "it was ended by signal \(isOver)")
  }

  /// Ends the new process before it serves.
  func stop() { kill(process, SIGTERM) }

  /// Tells the process that started this one that this one now serves.
  static func report(to predecessor: Int32) {
    var byte: UInt8 = 1
    _ = write(predecessor, &byte, 1)
    close(predecessor)
  }
}
