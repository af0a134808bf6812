import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVEventLoop
import KVLocalCluster
import KVNode
import KVSettings

/// One line for `--version`.
let version = "shardkv-server \(programVersion)"

private func run(_ command: ParsedCommand) throws -> ExitCode {
  switch command.command {
  case "id": try printIDs(command)
  case "start": try start(command)
  case "init": try initialize(command)
  case "settings": EventLog.put(ServerSettings.table.exampleFile, on: STDOUT_FILENO)
  case "completion": EventLog.put(try options.completion(command), on: STDOUT_FILENO)
  case "manual": EventLog.put(try manual(command).text + "\n", on: STDOUT_FILENO)
  case "move": try move(command)
  case "recover": try recover(command)
  case "journal": return try lookAtJournal(command)
  case "snapshot": return try lookAtSnapshot(command)
  case "local": throw UsageError("'local' must be the first word after shardkv-server")
  default: try serve(command)
  }
  return .done
}

private func printIDs(_ command: ParsedCommand) throws(UsageError) {
  let text = command.operands.first ?? "1"
  guard let count = Int(text), 1...10_000 ~= count else {
    throw UsageError("'\(text)' is not a number from 1 to 10000")
  }
  // Zero is not a valid id.
  let ids = (0..<count).map { _ in "\(ReplicaID(rawValue: UInt64.random(in: 1...UInt64.max)))\n" }
  EventLog.put(ids.joined(), on: STDOUT_FILENO)
}

private func manual(_ command: ParsedCommand) throws(UsageError) -> ManualPage {
  let file = "shardkv.toml"
  switch command.operands.first {
  case nil: return options.manual(section: 8)
  case file: return ServerSettings.table.manual(file: file)
  case let name?: throw UsageError("there is no manual for '\(name)', only for \(file)")
  }
}

openStandardStreams()
keepExitCodesOfChildren()
// A closed log or output must not end a replica, and a write beyond the file size limit must return
// an error.
signal(SIGPIPE, SIG_IGN)
signal(SIGXFSZ, SIG_IGN)
let arguments = givenArguments(of: "shardkv-server")
if arguments.first == "local" {
  // `local` has its own command line.
  let own = Array(arguments.dropFirst())
  exit(LocalCluster.run(own, program: CommandLine.arguments[0], version: version).rawValue)
}
exit(options.execute(arguments, version: version, run).rawValue)
