import Glibc
import KVArguments
import KVSettings
import Testing

@testable import KVDaemon

/// Settings that are read again when a file changes.
struct SettingsSourceTests {
  private static func command(_ arguments: [String]) throws -> ParsedCommand {
    let table = CommandLineTable(
      program: "shardkv-server", summary: "", flags: ServerSettings.generalFlags,
      commands: [Command("run", summary: "", flags: ServerSettings.runFlags)])
    guard case .run(let command) = table.parse(["run"] + arguments, environment: [:]) else {
      throw UsageError("not a command")
    }
    return command
  }

  @Test func filesWithPasswordsAreWatched() throws {
    var template = Array("/tmp/shardkv-settings-XXXXXX".utf8CString)
    let folder = String(cString: try #require(mkdtemp(&template)))
    let names = ["settings", "redis", "ada"].map { "\(folder)/\($0)" }
    defer {
      for name in names { unlink(name) }
      rmdir(folder)
    }
    func write(_ name: String, _ text: String) {
      let file = open(name, O_WRONLY | O_CREAT | O_TRUNC, 0o600)
      EventLog.put(text, on: file)
      close(file)
    }
    write(names[0], "[[users]]\nname = \"ada\"\npassword-file = \"\(names[2])\"\n")
    write(names[1], "one")
    write(names[2], "two")
    var source = SettingsSource(
      try Self.command(["--config", names[0], "--redis-password-file", names[1]]),
      ServerSettings.table)
    _ = try source.read()
    var changes = [source.takeChange()]
    for name in names {
      write(name, "another text")
      changes += [source.takeChange(), source.takeChange()]
    }
    let password = "a password file has changed"
    #expect(
      changes == [nil, nil, "the settings file has changed", nil, password, nil, password])
    // A file that could not be read before can be readable with another owner or mode.
    chmod(names[1], 0o640)
    changes = [source.takeChange(), source.takeChange(), source.takeChange()]
    #expect(changes == [nil, password, nil])
  }
}
