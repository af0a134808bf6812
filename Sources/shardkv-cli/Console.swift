import Glibc
import KVBasics

/// Prints data to standard output, and messages to standard error.
enum Console {
  static var isTerminal: Bool { isatty(STDOUT_FILENO) == 1 }
  static var messagesAreOnTerminal: Bool { isatty(STDERR_FILENO) == 1 }

  /// Whether a message would block, as after Ctrl-S or behind a pager.
  static var messagesAreStalled: Bool {
    var ready = pollfd(fd: STDERR_FILENO, events: Int16(POLLOUT), revents: 0)
    return poll(&ready, 1, 0) == 0
  }

  /// Ends the program if the output cannot be written.
  /// - Parameter effect: the change that the command has made, for the error message.
  static func data(_ bytes: [UInt8], after effect: String? = nil) {
    guard let code = write(bytes, to: STDOUT_FILENO) else { return }
    // The reader has closed the pipe, such as `head`.
    let isUnread = code == EPIPE
    if !isUnread || effect != nil {
      let reason = String(cString: strerror(code))
      message(
        "shardkv-cli: cannot write the output: \(reason)" + (effect.map { "\n\($0)" } ?? ""))
    }
    if isUnread {
      signal(SIGPIPE, SIG_DFL)
      raise(SIGPIPE)
    }
    exit(ExitCode.inputOutput.rawValue)
  }

  static func line(_ text: String, after effect: String? = nil) {
    data(Array((text + "\n").utf8), after: effect)
  }

  static func message(_ text: String) { _ = write(Array((text + "\n").utf8), to: STDERR_FILENO) }

  /// Replaces the terminal's current line. The text is cut at the end of the line, because text on
  /// the next line could not be replaced.
  static func progress(_ text: String) {
    var size = winsize()
    let isKnown = ioctl(STDERR_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 1
    let line = fitting(text, columns: isKnown ? Int(size.ws_col) - 1 : 79)
    _ = write(Array("\r\u{1B}[K\(line)".utf8), to: STDERR_FILENO)
  }

  /// Writes all bytes. Returns the error code if that fails.
  static func write(_ bytes: [UInt8], to descriptor: Int32) -> Int32? {
    var rest = bytes[...]
    while !rest.isEmpty {
      let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
      if count >= 0 {
        rest = rest.dropFirst(count)
      } else if errno == EAGAIN {
        // Another process that shares the descriptor has made it non-blocking.
        var ready = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        poll(&ready, 1, -1)
      } else if errno != EINTR {
        return errno
      }
    }
    return nil
  }
}

extension Failure {
  static func file(_ path: String, _ verb: String, _ code: Int32 = errno) -> Failure {
    Failure(.inputOutput, "cannot \(verb) \(path): \(String(cString: strerror(code)))")
  }
}

/// Colours for a terminal. They never carry meaning alone.
struct Style: Sendable {
  var isColoured: Bool

  init(environment: [String: String], isTerminal: Bool) {
    let refused = !(environment["NO_COLOR"] ?? "").isEmpty || environment["TERM"] == "dumb"
    isColoured = isTerminal && !refused
  }

  func bold(_ text: String) -> String { paint(text, "1") }
  func good(_ text: String) -> String { paint(text, "32") }
  func bad(_ text: String) -> String { paint(text, "31") }
  func faint(_ text: String) -> String { paint(text, "2") }

  private func paint(_ text: String, _ code: String) -> String {
    isColoured ? "\u{1B}[\(code)m\(text)\u{1B}[0m" : text
  }
}

/// The text, or its beginning and `…` where it is longer.
func fitting(_ text: String, columns: Int) -> String {
  text.count <= columns ? text : text.prefix(max(0, columns - 1)) + "…"
}
