import KVArguments
import KVDaemon

/// The machine that the package's unit `shardkv` runs.
enum InstalledMachine {
  /// Whether the command is for its data folder.
  static func isMeant(by command: ParsedCommand) -> Bool { has(command["data"]) }

  private static func has(_ folder: String?) -> Bool {
    guard let path = folder.flatMap(Files.resolved) else { return false }
    return path == Files.resolved(InstalledNodes.machineFolder)
  }

  /// Adds the machine's settings to a command for its data folder. What the command has stays.
  /// - Parameter folder: that of the machine, if the command names one within it.
  static func complete(_ command: ParsedCommand, forFolder folder: String? = nil) -> ParsedCommand {
    guard has(folder ?? command["data"]) else { return command }
    var command = command
    // The unit has these variables, but a command in a shell does not.
    let variables = command.command == "start" ? [:] : InstalledNodes.machineVariables()
    for flag in options.command(named: command.command)?.flags ?? [] where flag.placeholder != nil {
      if let value = variables[flag.environmentName], !value.isEmpty {
        command.add(value, for: flag.name)
      }
    }
    if let file = InstalledNodes.file(of: "shardkv") { command.add(file, for: "config") }
    return command
  }
}
