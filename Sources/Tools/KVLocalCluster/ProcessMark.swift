import Glibc
import KVDaemon

/// Identifies a process by id and start time, because ids are reused.
struct ProcessMark: Equatable, Sendable {
  var id: Int
  /// In clock ticks since boot; `nil`: the process ended before this could be read.
  var start: String?
}

extension ProcessMark {
  init?(_ text: String) {
    let words = text.split { $0.isWhitespace }.map(String.init)
    guard words.count == 2, let id = Int(words[0]), id > 1 else { return nil }
    self.init(id: id, start: words[1])
  }

  /// A process that was just started.
  init(of id: pid_t) {
    self.init(id: Int(id), start: ProcessStat(id: Int(id))?.start)
  }

  var text: String { "\(id) \(start ?? "gone")\n" }

  /// `nil`: the process has ended, or is a zombie.
  var stat: ProcessStat? {
    guard let stat = ProcessStat(id: id), stat.start == start, !"ZX".contains(stat.letter) else {
      return nil
    }
    return stat
  }

  /// - Returns: whether the process exists.
  @discardableResult
  func signal(_ number: Int32) -> Bool { stat != nil && kill(pid_t(id), number) == 0 }
}

/// The fields of /proc/PID/stat.
struct ProcessStat: Equatable, Sendable {
  /// The state as `ps` shows it, or E: the process is exiting and still holds files and ports.
  var letter: Character
  var start: String

  init?(id: Int) {
    guard let text = Files.text("/proc/\(id)/stat") else { return nil }
    self.init(text) { (Files.names(in: "/proc/\(id)/task") ?? []).count }
  }

  /// - Parameter threads: returns the number of threads.
  init?(_ text: String, threads: () -> Int) {
    // The program's name can contain spaces and parentheses.
    guard let name = text.lastIndex(of: ")") else { return nil }
    let fields = text[text.index(after: name)...].split { $0.isWhitespace }
    guard fields.count > 19, let letter = fields[0].first, let flags = UInt64(fields[6]) else {
      return nil
    }
    start = String(fields[19])
    // The flag PF_EXITING. The process has ended when its last thread has.
    let isExiting = flags & 4 != 0 && (!"ZX".contains(letter) || threads() > 1)
    self.letter = isExiting ? "E" : letter
  }

  /// Whether SIGKILL is pending.
  static func isKilled(id: Int) -> Bool {
    let status = Files.text("/proc/\(id)/status") ?? ""
    return status.split(separator: "\n").contains { line in
      // Signal 9 is the ninth bit from the right.
      guard line.hasPrefix("SigPnd:") || line.hasPrefix("ShdPnd:"),
        let signals = line.split(separator: "\t").last.flatMap({ UInt64($0, radix: 16) })
      else { return false }
      return signals & (1 << UInt64(SIGKILL - 1)) != 0
    }
  }
}
