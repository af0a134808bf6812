import KVArguments
import KVSettings

/// `shardkv-server run` as far as it reads its settings.
enum Server {
  private static let commands = CommandLineTable(
    program: "shardkv-server", summary: "", flags: ServerSettings.generalFlags,
    commands: [Command("run", summary: "", flags: ServerSettings.runFlags)])

  static func read(
    file: SettingsFile?, _ arguments: [String] = [], environment: [String: String] = [:]
  ) throws -> EffectiveSettings {
    switch commands.parse(["run"] + arguments, environment: environment) {
    case .run(let command): return try ServerSettings.table.read(command, file: file)
    case .wrong(let error): throw error
    case .help, .version: throw UsageError("it was not asked to run")
    }
  }

  /// - Parameter text: of its file, `shardkv.toml`.
  static func read(
    _ text: String? = nil, _ arguments: [String] = [], environment: [String: String] = [:]
  ) throws -> EffectiveSettings {
    let file = text.map { SettingsFile(name: "shardkv.toml", bytes: Array($0.utf8)) }
    return try read(file: file, arguments, environment: environment)
  }
}
