import Glibc
import KVBasics

/// Asks the user to type `answer`, so that confirming does not become a habit.
/// - Parameter what: explains it, such as `the group's number`.
package func confirm(typing answer: String, _ what: String) throws(Failure) {
  guard isatty(STDIN_FILENO) == 1 else {
    throw Failure(.usage, "nothing was changed: to confirm without a terminal, add --yes")
  }
  EventLog.put("Type \(answer), \(what), to continue: ", on: STDERR_FILENO)
  guard readLine()?.split(separator: " ").joined(separator: " ") == answer else {
    throw Failure(.usage, "nothing was changed")
  }
}
