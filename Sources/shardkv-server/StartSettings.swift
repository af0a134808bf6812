import KVArguments
import KVDaemon
import KVServices
import KVSettings

/// What `start` reads and checks before it changes anything.
struct StartSettings {
  let command: ParsedCommand
  private(set) var source: SettingsSource
  let given: EffectiveSettings
  let encryption: NodeEncryption
  /// The machine's data folder.
  let path: String
  let found: MachineFolder.Contents
  let setup: MachineSetup
  let node: NodeSettings

  /// Throws if the machine cannot start with this command.
  init(_ typed: ParsedCommand) throws {
    command = InstalledMachine.complete(typed)
    source = SettingsSource(command, ServerSettings.table)
    given = try source.read()
    encryption = try NodeEncryption(given)
    path = given["data"] ?? MachineFolder.usualName
    found = try MachineFolder.look(at: path, adopts: command.isOn("adopt"))
    try MachineProtections.requireWhole(source, given, inMachine: path)
    setup = try MachineSetup(command, given, found.file)
    node = try setup.nodeSettings(given)
    try EventLog.checkFiles(of: given)
  }
}
