import Glibc

/// Signals that end a process by default, although people and programs often send them for harmless
/// reasons, such as reopening a log or reading settings again.
package enum HarmlessSignals {
  private static let names = [
    SIGHUP: "SIGHUP", SIGQUIT: "SIGQUIT", SIGUSR1: "SIGUSR1", SIGUSR2: "SIGUSR2",
    SIGALRM: "SIGALRM", SIGVTALRM: "SIGVTALRM", SIGPROF: "SIGPROF", SIGPOLL: "SIGPOLL",
    SIGPWR: "SIGPWR", SIGSTKFLT: "SIGSTKFLT",
  ]

  /// The signals that are worth a log line, for ``Loop/catchSignals(_:)``.
  package static var numbers: [Int32] { names.keys.sorted() }

  /// The usual name; `nil` for all other signals.
  package static func name(of number: Int32) -> String? { names[number] }

  /// Ignores all these signals, including those without a name here. Call this first of all;
  /// signals that a loop catches are still reported.
  package static func ignore() {
    for number in numbers { signal(number, SIG_IGN) }
    for number in __libc_current_sigrtmin()...__libc_current_sigrtmax() { signal(number, SIG_IGN) }
  }
}
