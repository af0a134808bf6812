import KVBasics
import KVRESP
import KVRedisCommands

/// A script with its arguments.
package struct ScriptCall: Sendable {
  package let text: [UInt8]
  package let digest: SHA1
  package let keys: ArraySlice<[UInt8]>
  package let arguments: ArraySlice<[UInt8]>
  package var part = Part.whole

  /// What is wanted of the text.
  package enum Part: Hashable, Sendable {
    /// The result of the whole script.
    case whole
    /// A list of the functions that it registers: name, description and flags of each.
    case functions
    /// The result of the function with this name.
    case function([UInt8])
  }

  package init(
    text: [UInt8], digest: SHA1, keys: ArraySlice<[UInt8]>, arguments: ArraySlice<[UInt8]>
  ) {
    self.text = text
    self.digest = digest
    self.keys = keys
    self.arguments = arguments
  }
}

/// How a script ended.
package enum ScriptEnd: Hashable, Sendable {
  /// It returned this, or failed with this error. What it wrote counts.
  case finished(RESPReply)
  /// It was ended from outside, for this reason. What it wrote does not count.
  case ended(CommandError)
  /// It is no valid script, and should not be remembered.
  case invalid(CommandError)
}

/// Runs scripts, one at a time. A value belongs to one thread.
package protocol ScriptEngine {
  /// Runs a script, which calls commands with ``ScriptStage/call(_:)``.
  mutating func run(_ call: ScriptCall, on stage: inout ScriptStage) -> ScriptEnd
  /// The error if the text is no valid script.
  mutating func check(_ text: [UInt8]) -> CommandError?

  /// Whether others wait, so that the present batch should end. While a script runs, the engine
  /// passes this to ``ScriptStage/mustEnd(isAskedToYield:)``.
  var isAskedToYield: Bool { get }
}

extension ScriptEngine {
  package var isAskedToYield: Bool { false }
}

extension CommandError {
  /// The answer of a script that was ended from outside.
  package static let scriptKilled = CommandError(
    "ERR Script killed by user with SCRIPT KILL, or because it ran for too long. Nothing was "
      + "changed")
}
