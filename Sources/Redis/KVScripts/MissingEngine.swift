import KVRedisCommands
import ShardKV

/// Answers scripts on a machine without an engine for them.
package struct MissingEngine: ScriptEngine {
  private let error: CommandError

  /// - Parameter reason: what is missing, and how to install it.
  package init(reason: String) { error = CommandError("ERR \(reason)") }

  package func run(_ call: ScriptCall, on stage: inout ScriptStage) -> ScriptEnd { .invalid(error) }

  package func check(_ text: [UInt8]) -> CommandError? { error }
}
