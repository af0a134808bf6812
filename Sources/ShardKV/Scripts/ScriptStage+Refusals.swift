import KVACL
import KVAccess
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

  /// Whether the present script may use a command; `nil`: there is no such command.
  package func isAllowed(_ words: [[UInt8]]) -> Bool? {
    let request = RESPRequest(words)
    guard let command = CommandTable.standard.lookUp(request) else { return nil }
    guard let rules = permissions.current else { return command.right < .administer }
    guard command.accepts(argumentCount: request.count) else { return nil }
    return command.right < .administer
      && rules.denial(of: command, request, database: database) == nil
  }

  /// The error for a call that the rules of the script's user forbid; `nil`: they allow it.
  mutating func deny(_ command: CommandDescription, _ request: RESPRequest) -> RESPReply? {
    guard let denial = permissions.current?.denial(of: command, request, database: database)
    else { return nil }
    note([denial.arriving(by: .lua)])
    return .error("ERR ACL failure in script: \(denial.redisText)")
  }

  mutating func note(_ more: [Denial]) { denials += more.prefix(Self.linesMax - denials.count) }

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
