import Glibc
import KVBasics
import KVClient

/// The course of `shardkv-cli lock`: waits for the lock, runs the command, and gives the lock back.
struct LockRun {
  private let holder: LockHolder
  private let signals: AwaitedSignals
  /// The time to live of the lease.
  private let life: Duration

  init(_ holder: LockHolder, _ signals: AwaitedSignals, life: Duration) {
    (self.holder, self.signals, self.life) = (holder, signals, life)
  }

  /// Ends the process as the command has ended, or throws.
  /// - Parameters:
  ///   - arguments: the command, ended by `nil`.
  ///   - variables: what it gets besides the environment of this process.
  func run(
    _ arguments: UnsafePointer<UnsafeMutablePointer<CChar>?>,
    variables: (KVLock) -> [String: String]
  ) throws(Failure) -> Never {
    while case let state = holder.state, state.lock == nil, state.end == nil {
      guard let (number, _) = signals.next() else { continue }
      _ = release()
      ProcessEnd.signal(number).imitate()
    }
    guard case let state = holder.state, let lock = state.lock, !state.isLost else {
      throw Self.failure(release())
    }
    let end: ProcessEnd
    do {
      end = supervise(try ChildProcess(arguments, adding: variables(lock), mask: signals.before))
    } catch {
      let name: String = arguments.pointee.map { String(cString: $0) } ?? ""
      Console.message("shardkv-cli: cannot start \(name): \(String(cString: strerror(error.code)))")
      end = .exit(error.code == ENOENT ? 127 : 126)
    }
    guard let error = release() else { end.imitate() }
    throw Failure(
      .outcomeUnknown,
      "the lock was lost while the command ran: \((error as? KVClientError)?.message ?? "\(error)")"
    )
  }

  private func supervise(_ child: ChildProcess) -> ProcessEnd {
    var isStopping: Bool = false
    while !holder.state.isLost {
      if let end = child.reap() {
        // A shell that is ended leaves its commands behind, which must not outlive the lock.
        if isStopping || end.isBySignal { stop(child) }
        return end
      }
      guard let (number, isFromTerminal) = signals.next() else { continue }
      // The terminal has sent it to the command, too.
      if !isFromTerminal { kill(child.id, number) }
      isStopping = isStopping || number != SIGUSR1 && number != SIGUSR2
    }
    stop(child)
    return .signal(SIGTERM)
  }

  /// Ends the command and all that it has started. Without the lock they must be gone before its
  /// lease can end.
  private func stop(_ child: ChildProcess) {
    var deadline: ContinuousClock.Instant = .now + life
    var hasAny: Bool = ChildProcess.signalDescendants(SIGTERM)
    while hasAny {
      if holder.state.isLost { deadline = min(deadline, .now + life / 32) }
      usleep(5_000)
      _ = child.reap()
      hasAny = ChildProcess.signalDescendants(.now < deadline ? 0 : SIGKILL)
    }
  }

  /// Waits until the lock is given back; a signal ends the process at once.
  /// - Returns: why it was not held all the time.
  private func release() -> (any Error)? {
    holder.release()
    while true {
      switch holder.state.end {
      case .success?: return nil
      case .failure(let error)?: return error
      case nil: if let (number, _) = signals.next() { ProcessEnd.signal(number).imitate() }
      }
    }
  }

  /// Why the command was not started.
  private static func failure(_ error: (any Error)?) -> Failure {
    guard let error = error as? KVClientError else {
      return Failure(.internalError, "the lock has ended without a reason")
    }
    let code: ExitCode =
      switch error.code {
      case .lockHeld, .needsUpgrade: .no
      case .invalid: .usage
      case .noRoom: .noRoom
      default: .unavailable
      }
    return Failure(code, "\(error.message)\nThe command was not started.")
  }
}
