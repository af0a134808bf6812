import Glibc
import KVBasics
import KVDaemon

/// Starts programs.
struct Launcher {
  /// The destination of a program's output.
  enum Stream {
    case inherited
    case nothing
    case file(String, appends: Bool)
    case descriptor(Int32)
  }

  let patience: Patience

  /// - Parameters:
  ///   - words: the arguments.
  ///   - variable: an additional variable. Child processes inherit it.
  ///   - isAlone: starts a new session without other open files, so that it survives the terminal.
  func start(
    _ program: String, _ words: [String], variable: (name: String, value: String)? = nil,
    output: Stream = .inherited, errors: Stream = .inherited, isAlone: Bool = false
  ) throws(Failure) -> pid_t {
    var actions = posix_spawn_file_actions_t()
    posix_spawn_file_actions_init(&actions)
    defer { posix_spawn_file_actions_destroy(&actions) }
    if isAlone {
      Self.closeOthersOnStart()
      Self.redirect(STDIN_FILENO, to: .nothing, &actions)
    }
    Self.redirect(STDOUT_FILENO, to: output, &actions)
    Self.redirect(STDERR_FILENO, to: errors, &actions)
    var attributes = posix_spawnattr_t()
    posix_spawnattr_init(&attributes)
    defer { posix_spawnattr_destroy(&attributes) }
    setSignals(&attributes, isAlone: isAlone)
    if let variable { setenv(variable.name, variable.value, 1) }
    // For a link in /proc, `ps` would show a meaningless name.
    let name = program.hasPrefix("/proc/") ? "shardkv-server" : program
    var arguments = ([name] + words).map { strdup($0) }
    arguments.append(nil)
    defer { for argument in arguments { free(argument) } }
    var process: pid_t = 0
    let result = posix_spawn(&process, program, &actions, &attributes, arguments, environ)
    guard result == 0 else {
      throw Failure(
        .internalError, "cannot start \(program): \(String(cString: strerror(result)))")
    }
    return process
  }

  /// Restores the signal settings that this process was started with.
  private func setSignals(_ attributes: inout posix_spawnattr_t, isAlone: Bool) {
    var mask = patience.inherited
    posix_spawnattr_setsigmask(&attributes, &mask)
    var defaults = sigset_t()
    sigemptyset(&defaults)
    for number in Self.ignored { sigaddset(&defaults, number) }
    posix_spawnattr_setsigdefault(&attributes, &defaults)
    // POSIX_SPAWN_SETSID, which the headers do not always define.
    let session: Int32 = isAlone ? 0x80 : 0
    posix_spawnattr_setflags(
      &attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | session))
  }

  /// The exit status in the convention of shells.
  func end(of process: pid_t) throws(Failure) -> Int32 {
    var status: Int32 = 0
    do throws(Failure) {
      while waitpid(process, &status, WNOHANG) == 0 { try patience.nap() }
    } catch {
      kill(process, SIGTERM)
      waitpid(process, &status, 0)
      throw error
    }
    let signal = status & 0x7F
    return signal == 0 ? status >> 8 & 0xFF : 128 + signal
  }

  /// Replaces this process with another program. Returns only on failure.
  func become(
    _ program: String, _ words: [String], variable: (name: String, value: String)? = nil
  ) -> Failure {
    if let variable { setenv(variable.name, variable.value, 1) }
    for number in Self.ignored { signal(number, SIG_DFL) }
    var mask = patience.inherited
    pthread_sigmask(SIG_SETMASK, &mask, nil)
    var arguments = ([program] + words).map { strdup($0) }
    arguments.append(nil)
    execvp(program, arguments)
    return .system("cannot start", program)
  }

  /// The main program ignores these; others need the default.
  private static let ignored = [SIGPIPE, SIGXFSZ]

  /// Otherwise, a shell that reads this program's output through a pipe would wait for the nodes.
  private static func closeOthersOnStart() {
    for descriptor in (Files.names(in: "/proc/self/fd") ?? []).compactMap({ Int32($0) })
    where descriptor > STDERR_FILENO {
      _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    }
  }

  private static func redirect(
    _ descriptor: Int32, to stream: Stream, _ actions: inout posix_spawn_file_actions_t
  ) {
    switch stream {
    case .inherited: break
    case .nothing:
      posix_spawn_file_actions_addopen(&actions, descriptor, "/dev/null", O_RDWR, 0)
    case .file(let path, let appends):
      let flags = O_WRONLY | O_CREAT | (appends ? O_APPEND : O_TRUNC)
      posix_spawn_file_actions_addopen(&actions, descriptor, path, flags, 0o644)
    case .descriptor(let source):
      posix_spawn_file_actions_adddup2(&actions, source, descriptor)
    }
  }
}
