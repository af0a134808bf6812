import Glibc
import KVBasics
import KVDaemon

/// Replaces this process with a new run of the same program and arguments. The process id remains.
/// All descriptors close on exec, which also releases the lock.
enum Restart {
  /// Returns only if the system refuses, with the error.
  static func failure() -> Failure {
    // The signal mask is inherited, and a start must be interruptible.
    var none = sigset_t()
    sigemptyset(&none)
    pthread_sigmask(SIG_SETMASK, &none, nil)
    // This link is valid even if the program's file was replaced.
    execv("/proc/self/exe", CommandLine.unsafeArgv)
    let reason = String(cString: strerror(errno))
    return Failure(
      .internalError,
      "the system did not let this process restart itself (\(reason)): start the replica, and it "
        + "gets its state from its group")
  }
}
