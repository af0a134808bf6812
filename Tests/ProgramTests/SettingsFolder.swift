import Glibc
import KVArguments
import KVDaemon
import KVSettings
import Testing

/// A temporary folder with a settings file, and the password files `one` and `two`. In all texts
/// `@` stands for its path.
final class SettingsFolder {
  let path: String

  init() throws {
    var template = Array("/tmp/shardkv-reload-XXXXXX".utf8CString)
    path = try template.withUnsafeMutableBufferPointer {
      String(cString: try #require($0.baseAddress.flatMap { mkdtemp($0) }))
    }
    for name in ["one", "two"] { write("password \(name)\n", to: name) }
    write("user b on >word ~b +get\n", to: "users")
  }

  deinit {
    for name in Files.names(in: path) ?? [] { unlink("\(path)/\(name)") }
    rmdir(path)
  }

  func write(_ text: String, to name: String = "settings") {
    let file = open("\(path)/\(name)", O_WRONLY | O_CREAT | O_TRUNC, 0o600)
    EventLog.put(text.replacing("@", with: path), on: file)
    close(file)
  }

  /// Saves the settings file, and returns a source that reads it.
  func source(
    _ table: SettingsTable, _ text: String, flags: [String] = []
  ) throws -> SettingsSource {
    write(text)
    let run = Command("run", summary: "", flags: [ServerSettings.fileFlag] + table.flags)
    let line = CommandLineTable(program: table.program, summary: "", flags: [], commands: [run])
    let arguments = (["run", "--config=@/settings"] + flags).map { $0.replacing("@", with: path) }
    guard case .run(let command) = line.parse(arguments, environment: [:]) else {
      throw UsageError("not a command: \(arguments)")
    }
    return SettingsSource(command, table)
  }

  /// The settings of a node.
  func read(_ text: String, flags: [String] = []) throws -> EffectiveSettings {
    var source = try source(ServerSettings.table, text, flags: flags)
    return try source.read()
  }
}
