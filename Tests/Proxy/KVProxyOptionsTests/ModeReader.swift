import KVArguments
import KVProxyOptions
import KVSettings
import Testing

/// Reads settings as one mode of the proxy does.
struct ModeReader<Workers> {
  let table: SettingsTable
  /// The setting that the operands of the command are for.
  var operands = "backends"
  /// Reads what the workers get.
  let read: (inout SettingsReading) -> Workers

  typealias Given = (process: ProcessSettings, workers: Workers, effective: EffectiveSettings)

  /// - Parameter text: of the file `proxy.toml`.
  func given(
    _ text: String? = nil, _ arguments: [String] = [], environment: [String: String] = [:]
  ) throws -> Given {
    let file = text.map { SettingsFile(name: "proxy.toml", bytes: Array($0.utf8)) }
    var serve = Command(
      "serve", operands: "SERVER", count: 0...100, summary: "", flags: table.flags)
    serve.operandsFlag = operands
    let commands = CommandLineTable(program: "shardkv-proxy", summary: "", commands: [serve])
    switch commands.parse(["serve"] + arguments, environment: environment) {
    case .run(let command):
      var reading = table.reading(command, file: file)
      let (process, workers) = (ProcessSettings(&reading), read(&reading))
      return (process, workers, try reading.checked())
    case .wrong(let error): throw error
    case .help, .version: throw UsageError("it was not asked to serve")
    }
  }

  func mistakes(_ text: String? = nil, _ arguments: [String] = []) -> [String] {
    let error = #expect(throws: SettingsError.self) { try given(text, arguments) }
    return error?.problems.map(\.description) ?? []
  }
}
