import KVBasics
import KVRESP
import KVRedisCommands

/// The commands that a script may not call.
extension ScriptStage {
  static func unknown(_ arguments: RESPRequest) -> CommandError {
    // Redis checks that first.
    if CommandTable.isUnservedForScripts(arguments) { return CommandError(notAllowed) }
    return CommandError(
      "ERR Unknown Redis command called from script"
        + (CommandTable.isUnserved(arguments) ? " \(CommandTable.unservedNote)" : ""))
  }

  static let notAllowed = "ERR This Redis command is not allowed from script"
  private static let refusedByRedis70: Set<String> = [
    "blmove", "blpop", "brpop", "brpoplpush", "bzpopmax", "bzpopmin", "wait",
  ]
  static let outOfMemory = "OOM command not allowed when used memory > 'maxmemory'."

  func refusal(of description: CommandDescription, argumentCount: Int) -> String? {
    if !description.subcommands.isEmpty { return "ERR Unknown Redis command called from script" }
    if !description.accepts(argumentCount: argumentCount) {
      return "ERR Wrong number of args calling Redis command from script"
    }
    if allowsDebug, description.name == "debug" { return nil }
    // FLUSHALL deletes keys of other clients, and needs a right that the stage does not know.
    if description.flags.contains(.noScript) || description.right == .administer {
      return Self.notAllowed
    }
    if !machine.rules.hasNewerRedis, Self.refusedByRedis70.contains(description.name) {
      return Self.notAllowed
    }
    if isReadOnly, description.flags.contains(.write) || description.name.hasSuffix("publish") {
      return "ERR Write commands are not allowed from read-only scripts."
    }
    return nil
  }
}
