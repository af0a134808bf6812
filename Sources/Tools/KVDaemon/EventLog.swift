import Glibc
import KVBasics
import KVPorts
import KVSettings

/// The log of a program, one line per event.
package struct EventLog: Sendable {
  package var least: LogEvent.Level
  /// Who writes, if several processes share the log. It begins each message.
  package var source: String?
  private var format = LogFormat.text
  private var descriptor = STDERR_FILENO
  private var path: String?
  /// The destination of all audit events, at any level; `nil`: the normal log.
  private var audit: (path: String, descriptor: Int32)?

  package init(_ settings: EffectiveSettings) throws(Failure) {
    least = settings.logLevel
    path = settings["log-file"]
    if let path { descriptor = try Self.open(path) }
    if let path = settings["audit-log"] { audit = (path, try Self.open(path)) }
    format =
      settings["log-format"].flatMap { LogFormat(rawValue: $0) }
      ?? (path == nil && Self.isJournal(STDERR_FILENO) ? .journal : .text)
  }

  package func write(_ level: LogEvent.Level, _ message: String, audit: LogEvent.Audit? = nil) {
    write([LogEvent(level, message, audit: audit)])
  }

  package func write(_ events: [LogEvent]) {
    for var event in events {
      if let source { event.message = "\(source): \(event.message)" }
      if event.audit != nil, let audit {
        // Only systemd's journal adds the time itself.
        Self.put(event, as: format == .journal ? .text : format, on: audit.descriptor)
        // An operator looks for errors, such as refused settings, in the normal log.
        guard event.level == .error else { continue }
      }
      if event.level >= least { Self.put(event, as: format, on: descriptor) }
    }
  }

  private static func put(_ event: LogEvent, as format: LogFormat, on descriptor: Int32) {
    let line = format.line(event, time: time()) + "\n"
    guard PipeWriter.isNeeded(for: descriptor) else { return put(line, on: descriptor) }
    // The process may end right after an error.
    PipeWriter.shared.put(line, on: descriptor, milliseconds: event.level == .error ? 1_000 : 50) {
      let text = "\($0) lines were dropped, because nobody has read the log"
      return format.line(LogEvent(.warning, text), time: time()) + "\n"
    }
  }

  /// Writes a line to the standard output. As with the log, a reader that stops delays nothing.
  package static func announce(_ line: String) {
    guard PipeWriter.isNeeded(for: STDOUT_FILENO) else { return put(line, on: STDOUT_FILENO) }
    PipeWriter.shared.put(line, on: STDOUT_FILENO, milliseconds: 50) { _ in "" }
  }

  /// Reopens the log files after a rotation.
  package func reopen() {
    if let path { reopen(path, descriptor) }
    if let audit { reopen(audit.path, audit.descriptor) }
  }

  private func reopen(_ path: String, _ descriptor: Int32) {
    do {
      let new = try Self.open(path)
      // Keeps the descriptor's number, because threads have copies of this value.
      dup2(new, descriptor)
      _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
      close(new)
    } catch {
      write(.error, "\(error.message); logging continues in the old file")
    }
  }

  /// Throws if a log file of these settings could not be opened. It creates none.
  package static func checkFiles(of settings: EffectiveSettings) throws(Failure) {
    for path in [settings["log-file"], settings["audit-log"]].compactMap(\.self) {
      let descriptor = Glibc.open(path, O_WRONLY | O_APPEND | O_CLOEXEC | O_NOCTTY | O_NONBLOCK)
      if descriptor >= 0 {
        close(descriptor)
        continue
      }
      let folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
      guard errno == ENOENT, access(folder, W_OK | X_OK) == 0 else { throw failure(toOpen: path) }
    }
  }

  private static func failure(toOpen path: String) -> Failure {
    let reason = String(cString: strerror(errno))
    return Failure(.configuration, "cannot open the log file \(path): \(reason)")
  }

  private static func open(_ path: String) throws(Failure) -> Int32 {
    let flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK
    let descriptor = Glibc.open(path, flags, 0o640)
    guard descriptor >= 0 else { throw failure(toOpen: path) }
    return descriptor
  }

  /// Whether systemd's journal is at the other end; see JOURNAL_STREAM in systemd.exec(5).
  private static func isJournal(_ descriptor: Int32) -> Bool {
    guard let stream = getenv("JOURNAL_STREAM").map({ String(cString: $0) }) else { return false }
    var status = stat()
    return fstat(descriptor, &status) == 0 && stream == "\(status.st_dev):\(status.st_ino)"
  }

  /// Writes all of the text. Errors are ignored, because there is no other place to report them.
  package static func put(_ text: String, on descriptor: Int32) {
    put(Array(text.utf8), on: descriptor)
  }

  /// As ``put(_:on:)``, for bytes.
  package static func put(_ bytes: [UInt8], on descriptor: Int32) {
    var rest = bytes[...]
    while !rest.isEmpty {
      let written = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
      if written < 0, errno == EINTR { continue }
      if written <= 0 { return }
      rest = rest.dropFirst(written)
    }
  }

  private static func time() -> String {
    var now = timespec()
    clock_gettime(CLOCK_REALTIME, &now)
    return text(ofTime: UInt64(max(0, now.tv_sec)) * 1_000 + UInt64(now.tv_nsec) / 1_000_000)
  }

  /// RFC 3339 with milliseconds.
  /// - Parameter milliseconds: since 1970.
  package static func text(ofTime milliseconds: UInt64) -> String {
    let seconds = UniversalTime(milliseconds: milliseconds).text.dropLast()
    return "\(seconds).\(padded("\(milliseconds % 1_000)", to: 3))Z"
  }
}
