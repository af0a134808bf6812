import CKVLinux
import Glibc

/// How a process has ended.
enum ProcessEnd {
  case exit(Int32)
  case signal(Int32)

  var isBySignal: Bool { if case .signal = self { true } else { false } }

  /// Ends this process with the same exit code, as shells report it.
  func imitate() -> Never {
    switch self {
    case .exit(let code): Glibc.exit(code)
    case .signal(let number):
      // A shell only stops its loop if the command has died of Ctrl-C.
      if number == SIGINT { AwaitedSignals.die(of: number) }
      Glibc.exit(128 + number)
    }
  }
}

/// The signals that ask a program to do something, and SIGCHLD. From the creation of this value on,
/// they wait for ``next()``.
struct AwaitedSignals {
  /// The mask of signals before.
  private(set) var before: sigset_t = sigset_t()
  private var awaited: sigset_t = sigset_t()

  init() {
    sigaddset(&awaited, SIGCHLD)
    for number in [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2] {
      // What the caller ignores, as nohup does, stays ignored. Swift's runtime has a handler for
      // SIGQUIT, which would report a crash.
      let handler: sig_t? = signal(number, SIG_DFL)
      if unsafeBitCast(handler, to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self) {
        signal(number, SIG_IGN)
      } else {
        sigaddset(&awaited, number)
      }
    }
    pthread_sigmask(SIG_BLOCK, &awaited, &before)
  }

  /// Waits for a signal; `nil`: a child has ended, or ``wake()`` was called.
  func next() -> (number: Int32, isFromTerminal: Bool)? {
    var (wanted, info): (sigset_t, siginfo_t) = (awaited, siginfo_t())
    let number: Int32 = sigwaitinfo(&wanted, &info)
    // When a terminal hangs up, only the leader of its session gets the signal.
    let isKey: Bool = info.si_code == Int32(SI_KERNEL) && number != SIGHUP
    return number > 0 && number != SIGCHLD ? (number, isKey) : nil
  }

  /// Any thread may call this.
  static func wake() { kill(getpid(), SIGCHLD) }

  fileprivate static func die(of number: Int32) {
    var only: sigset_t = sigset_t()
    sigaddset(&only, number)
    pthread_sigmask(SIG_UNBLOCK, &only, nil)
    raise(number)
  }
}

/// A command that this process has started. It stays in the process group, so that the terminal
/// treats both as one job.
struct ChildProcess {
  struct StartError: Error {
    /// A value of `errno`.
    let code: Int32
  }

  let id: pid_t

  /// Call this in the main thread: the command is killed when the calling thread ends.
  init(
    _ arguments: UnsafePointer<UnsafeMutablePointer<CChar>?>, adding variables: [String: String],
    mask: sigset_t
  ) throws(StartError) {
    var environment: [UnsafeMutablePointer<CChar>?] = variables.map { strdup("\($0)=\($1)") }
    var (next, mask): (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>, sigset_t) = (
      environ, mask
    )
    while let entry = next.pointee {
      let name: String = String(String(cString: entry).prefix { $0 != "=" })
      if variables[name] == nil { environment.append(entry) }
      next += 1
    }
    id = linux_start_child(arguments[0], arguments, environment + [nil], &mask)
    if id < 0 { throw StartError(code: -id) }
  }

  /// Collects the children that have ended, and returns the end of this one if it is among them.
  func reap() -> ProcessEnd? {
    var (end, status): (ProcessEnd?, Int32) = (nil, 0)
    while case let ended = waitpid(-1, &status, WNOHANG), ended > 0 {
      if ended == id { end = status & 0x7F == 0 ? .exit(status >> 8) : .signal(status & 0x7F) }
    }
    return end
  }

  /// Sends a signal to all processes below this one, also those with a session of their own.
  /// - Returns: whether there is any that may be signaled.
  static func signalDescendants(_ number: Int32) -> Bool {
    var children: [pid_t: [pid_t]] = [:]
    guard let folder = opendir("/proc") else { return false }
    defer { closedir(folder) }
    while let entry = readdir(folder) {
      let name: String = withUnsafeBytes(of: entry.pointee.d_name) {
        String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
      }
      guard let id = pid_t(name), let parent = parent(of: id) else { continue }
      children[parent, default: []].append(id)
    }
    var (left, hasAny): ([pid_t], Bool) = (children[getpid()] ?? [], false)
    while let id = left.popLast() {
      hasAny = kill(id, number) == 0 || hasAny
      left += children.removeValue(forKey: id) ?? []
    }
    return hasAny
  }

  private static func parent(of id: pid_t) -> pid_t? {
    let file: Int32 = open("/proc/\(id)/stat", O_RDONLY | O_CLOEXEC)
    guard file >= 0 else { return nil }
    defer { close(file) }
    var bytes: [UInt8] = Array(repeating: 0, count: 512)
    // The name stands in parentheses and may contain any; the state and the parent follow it.
    guard read(file, &bytes, bytes.count) > 0, let end = bytes.lastIndex(of: 0x29) else {
      return nil
    }
    return bytes[end...].split(separator: 0x20).dropFirst(2).first.flatMap {
      pid_t(String(decoding: $0, as: UTF8.self))
    }
  }
}
