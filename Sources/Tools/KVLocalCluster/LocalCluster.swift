import Glibc
import KVArguments
import KVBasics
import KVDaemon

/// `shardkv-server local`: a whole cluster on this machine, with one process per node.
package enum LocalCluster {
  /// - Parameters:
  ///   - arguments: those after `local`.
  ///   - program: the path that this program was called by.
  ///   - version: the output of `--version` without the commit.
  package static func run(_ arguments: [String], program: String, version: String) -> ExitCode {
    let environment = processEnvironment()
    // A script that passes its arguments on sets this. Child processes must not see it.
    let script = environment["SHARDKV_LOCAL_CALLER"]
    unsetenv("SHARDKV_LOCAL_CALLER")
    let table = LocalCommands.table(program: script ?? "\(program) local")
    let name = Caller(program: script ?? program, folder: nil).name
    return table.execute(LocalCommands.completed(arguments), name: name, version: version) {
      command in
      let isOwn = command.source(of: "dir") == .flag("dir")
      let caller =
        script.map { Caller(script: $0) }
        ?? Caller(program: program, folder: isOwn ? command["dir"] : nil)
      let folder = StateFolder(path: try folder(command, environment))
      try LocalCommand(
        command: command, folder: folder, caller: caller, environment: environment
      ).run()
      return .done
    }
  }

  /// The value of `--dir`, or a folder in ``stateFolder(_:)``.
  static func folder(
    _ command: ParsedCommand, _ environment: [String: String]
  ) throws(Failure) -> String {
    if var given = command["dir"], !given.isEmpty {
      while given.count > 1, given.last == "/" { given.removeLast() }
      return given
    }
    guard let state = stateFolder(environment) else {
      throw Failure(.usage, "HOME is not set: name a folder for the cluster with --dir")
    }
    return "\(state)/local"
  }
}
