import Glibc
import KVArguments
import KVBasics
import KVDaemon

// If the caller has closed a standard stream, a connection must not get its number. Here /dev/null
// is opened in the wrong direction, so that reading or writing fails instead of losing data.
for descriptor in [STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO]
where fcntl(descriptor, F_GETFD) < 0 {
  _ = open("/dev/null", descriptor == STDIN_FILENO ? O_WRONLY : O_RDONLY)
}
signal(SIGPIPE, SIG_IGN)
keepExitCodesOfChildren()

private func put(_ text: String) { Console.data(Array(text.utf8)) }

private func run(_ command: ParsedCommand) throws -> ExitCode {
  switch command.command {
  case "completion": put(try commandTable.completion(command))
  case "manual": put(commandTable.manual(section: 1).text + "\n")
  default: return try App(command, environment: processEnvironment()).run()
  }
  return .done
}

exit(
  commandTable.execute(
    givenArguments(of: "shardkv-cli"), version: "shardkv-cli \(programVersion)", output: put, run
  ).rawValue)
