import Glibc

/// Writes lines to pipes, sockets and terminals in a thread, so that a reader which stops does not
/// stop the program. A caller waits briefly for its line, which is therefore out before a crash.
final class PipeWriter: @unchecked Sendable {
  static let shared = PipeWriter()

  /// More lines than this are dropped, and counted.
  private static let bytesMax = 1 << 20

  // The lock guards all that follows.
  private let lock = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)
  private let changed = UnsafeMutablePointer<pthread_cond_t>.allocate(capacity: 1)
  private var lines: [(bytes: [UInt8], descriptor: Int32)] = []
  /// The size of the lines that wait or are being written.
  private var bytes = 0
  private var dropped = 0
  /// Whether a caller has waited in vain, so that none waits until all lines are out.
  private var isStuck = false
  private var hasThread = false

  private init() {
    var attributes = pthread_condattr_t()
    pthread_condattr_init(&attributes)
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC)
    pthread_cond_init(changed, &attributes)
    pthread_mutex_init(lock, nil)
    // Signals must stay with the threads that wait for them.
    var (all, before, thread) = (sigset_t(), sigset_t(), pthread_t())
    sigfillset(&all)
    pthread_sigmask(SIG_SETMASK, &all, &before)
    hasThread = pthread_create(&thread, nil, { _ in PipeWriter.shared.work() }, nil) == 0
    pthread_sigmask(SIG_SETMASK, &before, nil)
    atexit { PipeWriter.shared.finish() }
  }

  /// Whether a write can wait for a reader.
  static func isNeeded(for descriptor: Int32) -> Bool {
    var status = stat()
    guard fstat(descriptor, &status) == 0 else { return false }
    return [S_IFIFO, S_IFSOCK].contains(status.st_mode & S_IFMT) || isatty(descriptor) == 1
  }

  /// - Parameters:
  ///   - milliseconds: how long to wait for the reader.
  ///   - notice: makes the line that tells how many were dropped before this one.
  func put(_ line: String, on descriptor: Int32, milliseconds: Int, notice: (Int) -> String) {
    guard hasThread else { return EventLog.put(line, on: descriptor) }
    pthread_mutex_lock(lock)
    defer { pthread_mutex_unlock(lock) }
    guard bytes < Self.bytesMax else { return dropped += 1 }
    let text = Array(((dropped > 0 ? notice(dropped) : "") + line).utf8)
    lines.append((text, descriptor))
    (bytes, dropped) = (bytes + text.count, 0)
    pthread_cond_broadcast(changed)
    if !isStuck { awaitReader(milliseconds: milliseconds) }
  }

  private func finish() {
    pthread_mutex_lock(lock)
    awaitReader(milliseconds: 1_000)
    pthread_mutex_unlock(lock)
  }

  private func awaitReader(milliseconds: Int) {
    var end = timespec()
    clock_gettime(CLOCK_MONOTONIC, &end)
    let nanoseconds = end.tv_nsec + milliseconds * 1_000_000
    (end.tv_sec, end.tv_nsec) = (
      end.tv_sec + nanoseconds / 1_000_000_000, nanoseconds % 1_000_000_000
    )
    while bytes > 0, pthread_cond_timedwait(changed, lock, &end) == 0 {}
    isStuck = bytes > 0
  }

  private func work() -> UnsafeMutableRawPointer? {
    pthread_mutex_lock(lock)
    while true {
      while lines.isEmpty { pthread_cond_wait(changed, lock) }
      let taken = lines
      lines = []
      for (text, descriptor) in taken {
        pthread_mutex_unlock(lock)
        EventLog.put(text, on: descriptor)
        pthread_mutex_lock(lock)
        bytes -= text.count
      }
      if bytes == 0 { isStuck = false }
      pthread_cond_broadcast(changed)
    }
  }
}
