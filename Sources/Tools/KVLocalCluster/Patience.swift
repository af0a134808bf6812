import Glibc
import KVBasics

/// Waits for conditions by polling. Wakes early if a child process ends or a signal arrives.
final class Patience {
  private var watched = sigset_t()
  /// The signal mask before this object, for child processes.
  private(set) var inherited = sigset_t()
  /// The signal that has ended a wait; `nil`: none has.
  private(set) var received: Int32?
  /// The time between polls.
  private static let nap = timespec(tv_sec: 0, tv_nsec: 20_000_000)

  init() {
    sigemptyset(&watched)
    sigaddset(&watched, SIGCHLD)
    pthread_sigmask(SIG_BLOCK, &watched, &inherited)
  }

  /// From now on, these signals make a wait throw instead of ending the process. Signals that the
  /// parent ignores, as `nohup` does, remain ignored.
  func heed(_ signals: [Int32]) {
    for number in signals {
      var action = sigaction()
      sigaction(number, nil, &action)
      let handler = unsafeBitCast(action.__sigaction_handler.sa_handler, to: Int.self)
      if handler != unsafeBitCast(SIG_IGN, to: Int.self) { sigaddset(&watched, number) }
    }
    pthread_sigmask(SIG_BLOCK, &watched, nil)
  }

  /// From now on, signals no longer end a wait, so that the started work is finished. They remain
  /// blocked.
  func heedNothing() {
    sigemptyset(&watched)
    sigaddset(&watched, SIGCHLD)
  }

  /// Waits for a signal and returns its number.
  func signal() -> Int32 {
    while true {
      let number = sigwaitinfo(&watched, nil)
      if number == SIGCHLD {
        reap()
      } else if number > 0 {
        received = number
        return number
      }
    }
  }

  /// Polls a condition. Returns `false` after the time limit.
  func wait(milliseconds: Int, until isTrue: () throws(Failure) -> Bool) throws(Failure) -> Bool {
    let end = Self.now() + milliseconds
    while try !isTrue() {
      guard Self.now() < end else { return false }
      try nap()
    }
    return true
  }

  func nap() throws(Failure) {
    var span = Self.nap
    let number = sigtimedwait(&watched, nil, &span)
    guard number > 0, number != SIGCHLD else { return }
    received = number
    throw Failure(.interrupted, "interrupted")
  }

  /// Collects ended child processes.
  private func reap() { while waitpid(-1, nil, WNOHANG) > 0 {} }

  /// Monotonic milliseconds.
  static func now() -> Int {
    var time = timespec()
    clock_gettime(CLOCK_MONOTONIC, &time)
    return time.tv_sec * 1_000 + time.tv_nsec / 1_000_000
  }
}
