import Glibc
import KVBasics
import KVDaemon
import KVEventLoop
import KVJSON
import KVPorts
import KVProxy
import KVProxyOptions
import Synchronization

/// The access log, written by its own thread: a slow disk never delays a worker, but lines are
/// dropped when too many wait.
final class RequestLog: Sendable {
  /// How many bytes may wait for the disk.
  private static let waitingBytesMax = 32 << 20

  private enum Order: Sendable {
    case lines([UInt8])
    /// Continue in this file; `nil`: write nothing.
    case open(String?)
  }

  private let orders = Mailbox<Order>()
  private let waitingBytes = Atomic<Int>(0)
  private let omitted = Atomic<Int>(0)

  init(_ path: String?, _ log: EventLog) {
    open(path)
    startThread { [self] in write(log) }
  }

  /// Continues in this file. It is opened again even if the path is the same, because the old file
  /// may have been moved.
  func open(_ path: String?) { orders.send(.open(path)) }

  /// - Parameter count: the number of lines.
  func append(_ lines: [UInt8], count: Int) {
    guard waitingBytes.load(ordering: .relaxed) < Self.waitingBytesMax else {
      omitted.wrappingAdd(count, ordering: .relaxed)
      return
    }
    waitingBytes.wrappingAdd(lines.count, ordering: .relaxed)
    orders.send(.lines(lines))
  }

  /// Waits until everything is written, for a limited time.
  func finish() {
    let end = Loop.now().monotonic + 500 * nanosecondsPerMillisecond
    let pause = Wakeup()
    while waitingBytes.load(ordering: .relaxed) > 0, Loop.now().monotonic < end {
      pause.wait(until: Loop.now().monotonic + 2 * nanosecondsPerMillisecond)
    }
  }

  private func write(_ log: EventLog) {
    var descriptor: Int32 = -1
    while true {
      orders.wakeup.wait()
      for order in orders.takeAll() {
        switch order {
        case .open(let path):
          if descriptor > STDERR_FILENO { close(descriptor) }
          descriptor = Self.descriptor(path, log)
        case .lines(let lines):
          if descriptor >= 0 { EventLog.put(lines, on: descriptor) }
          waitingBytes.wrappingSubtract(lines.count, ordering: .relaxed)
        }
      }
      let count = omitted.exchange(0, ordering: .relaxed)
      if count > 0 {
        log.write(
          .warning,
          "\(count) requests are missing in access-log, because its disk was too slow")
      }
    }
  }

  private static func descriptor(_ path: String?, _ log: EventLog) -> Int32 {
    guard let path else { return -1 }
    if path == "-" { return STDOUT_FILENO }
    let flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY
    let descriptor = Glibc.open(path, flags, 0o640)
    if descriptor < 0 {
      let reason = String(cString: strerror(errno))
      log.write(
        .error,
        "cannot open access-log \(path): \(reason). Requests are not recorded; send SIGHUP to try "
          + "again")
    }
    return descriptor
  }
}

/// Records the finished requests of one worker.
struct RequestRecorder {
  var settings: ProcessSettings
  private let log: RequestLog
  private var slowLine = RareLine()

  init(_ settings: ProcessSettings, _ log: RequestLog) {
    self.settings = settings
    self.log = log
  }

  mutating func write(_ records: [AccessRecord], _ events: EventLog) {
    if settings.accessLog != nil {
      var lines: [UInt8] = []
      for record in records {
        lines += line(record).utf8
        lines.append(UInt8(ascii: "\n"))
      }
      log.append(lines, count: records.count)
    }
    guard let least = settings.slowRequest else { return }
    for record in records where record.took >= least && !record.isPatient {
      if let more = slowLine.admit(at: Loop.now().monotonic) {
        events.write(.warning, "slow request: \(line(record))\(more)")
      }
    }
  }

  private func line(_ record: AccessRecord) -> String {
    record.json(time: EventLog.text(ofTime: record.beganAt)).text
  }
}
