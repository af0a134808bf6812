import Glibc
import KVBasics
import KVClient

/// Shows changing text: in place on the alternate screen of a terminal, otherwise one report after
/// the other.
///
/// Call ``close()`` at the end to restore the terminal.
final class LiveScreen {
  let isLive: Bool
  private let clients: Clients
  /// The previous terminal settings; `nil`: standard input is not a terminal.
  private var keyboard: termios?

  init(_ clients: Clients) {
    self.clients = clients
    isLive = Console.isTerminal
    clients.catchSignals([SIGINT, SIGTERM, SIGHUP])
    guard isLive else { return }
    var before = termios()
    if tcgetattr(STDIN_FILENO, &before) == 0 {
      keyboard = before
      // Reads single keys without echo, including Ctrl-C and Ctrl-Z.
      before.c_lflag &= ~tcflag_t(ICANON | ECHO | ISIG)
      tcsetattr(STDIN_FILENO, TCSANOW, &before)
    }
    // Switches to the alternate screen and hides the cursor.
    Console.data(Array("\u{1B}[?1049h\u{1B}[?25l".utf8))
  }

  func close() {
    guard isLive else { return }
    if var keyboard { tcsetattr(STDIN_FILENO, TCSANOW, &keyboard) }
    _ = Console.write(Array("\u{1B}[?25h\u{1B}[?1049l".utf8), to: STDOUT_FILENO)
  }

  func show(_ lines: [String]) {
    guard isLive else {
      for line in lines { Console.line(line) }
      return
    }
    var size = winsize()
    let isKnown = ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 1
    Console.data(
      Self.frame(
        lines, rows: isKnown ? max(3, Int(size.ws_row)) : 24,
        columns: isKnown ? Int(size.ws_col) : 80))
  }

  /// Overwrites the previous frame. Each line is cleared before it is written: clearing the whole
  /// screen would flicker, and clearing after a line of full width would delete its last character.
  static func frame(_ lines: [String], rows: Int, columns: Int) -> [UInt8] {
    var shown = lines.prefix(rows).map { fitting(harmless($0), columns: columns) }
    if lines.count > rows { shown[rows - 1] = "… \(lines.count - rows + 1) more lines" }
    let last = shown.popLast() ?? ""
    return Array(("\u{1B}[H" + shown.map { "\u{1B}[K\($0)\r\n" }.joined() + "\u{1B}[J" + last).utf8)
  }

  /// Removes control characters, because a value may contain escape sequences.
  private static func harmless(_ line: String) -> String {
    let isPlain = line.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control }
    if isPlain { return line }
    return String(
      String.UnicodeScalarView(
        line.unicodeScalars.map { $0.properties.generalCategory == .control ? " " : $0 }))
  }

  /// Waits until `next`, in monotonic nanoseconds.
  /// - Returns: the exit code after a key or a signal.
  func wait(until next: UInt64) -> ExitCode? {
    while true {
      if !clients.takeSignals().isEmpty { return .interrupted }
      if let end = readKeys() { return end }
      let now = clients.now.monotonic
      if now >= next { return nil }
      _ = clients.turn(until: min(next, now + 50 * nanosecondsPerMillisecond))
    }
  }

  private func readKeys() -> ExitCode? {
    guard keyboard != nil else { return nil }
    var ready = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
    guard poll(&ready, 1, 0) == 1 else { return nil }
    var keys = [UInt8](repeating: 0, count: 64)
    let count = read(STDIN_FILENO, &keys, keys.count)
    // The terminal is closed.
    if count <= 0 { return .interrupted }
    return Self.end(by: keys[..<count])
  }

  /// The exit code if a key ends the program.
  static func end(by keys: ArraySlice<UInt8>) -> ExitCode? {
    if keys.contains(3) { return .interrupted }
    return keys.contains { $0 == UInt8(ascii: "q") || $0 == UInt8(ascii: "Q") } ? .done : nil
  }
}
