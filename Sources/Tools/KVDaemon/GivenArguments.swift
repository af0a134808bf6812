import Glibc
import KVBasics

/// The arguments after the program's name.
///
/// Swift's runtime reads them from `/proc`. Without `/proc` there would seem to be none, and the
/// program would run the wrong command. So this exits with ``ExitCode/configuration``.
package func givenArguments(of program: String) -> [String] {
  guard access("/proc/self/cmdline", R_OK) == 0 else {
    EventLog.put(
      "\(program): cannot read the command line, because /proc is not mounted\n", on: STDERR_FILENO)
    exit(ExitCode.configuration.rawValue)
  }
  return Array(CommandLine.arguments.dropFirst())
}
