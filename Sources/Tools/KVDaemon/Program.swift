import Glibc
import KVArguments
import KVBasics

extension CommandLineTable {
  /// Parses a command line and runs the command, or prints help, the version or an error.
  /// - Parameters:
  ///   - name: printed before errors and warnings; `nil`: ``program``.
  ///   - version: the output of `--version` without the commit.
  ///   - output: prints help and the version.
  package func execute(
    _ arguments: [String], name: String? = nil, version: String,
    output: (String) -> Void = { EventLog.put($0, on: STDOUT_FILENO) },
    _ run: (ParsedCommand) throws -> ExitCode
  ) -> ExitCode {
    let name = name ?? program
    func report(_ failure: Failure) -> ExitCode {
      if !failure.isLogged {
        let message = maskingPasswords(in: failure.message, of: arguments)
        EventLog.put("\(name): \(message)\n", on: STDERR_FILENO)
      }
      return failure.code
    }
    let environment = processEnvironment()
    switch parse(arguments, environment: environment) {
    case .help(let text):
      output(text + "\n")
      return .done
    case .version:
      output("\(version)\(commitRemark)\n")
      return .done
    case .wrong(let error):
      return report(Failure(.usage, error.description))
    case .run(let command):
      for warning in warnings(environment: environment) {
        EventLog.put("\(name): \(warning)\n", on: STDERR_FILENO)
      }
      do {
        return try run(command)
      } catch let error as UsageError {
        return report(
          Failure(
            .usage, "\(error)\nSee '\(program) \(command.command) --help' for more information."))
      } catch let failure as Failure {
        return report(failure)
      } catch {
        return report(Failure(.internalError, "\(error)"))
      }
    }
  }
}

/// Follows the version, such as ` (495c0cf4aecd)`; empty if the commit is unknown.
package let commitRemark = programCommit.isEmpty ? "" : " (\(programCommit))"

package func processEnvironment() -> [String: String] {
  var variables: [String: String] = [:]
  var next = environ
  while let entry = next.pointee {
    let parts = String(cString: entry).split(separator: "=", maxSplits: 1)
    if parts.count == 2 { variables[String(parts[0])] = String(parts[1]) }
    next += 1
  }
  return variables
}

/// The folder for the state of shardkv programs according to the XDG Base Directory Specification;
/// `nil`: no variable defines it.
package func stateFolder(_ environment: [String: String]) -> String? {
  // The specification says to ignore relative paths.
  if let state = environment["XDG_STATE_HOME"], state.first == "/" { return state + "/shardkv" }
  guard let home = environment["HOME"], home.first == "/" else { return nil }
  return home + "/.local/state/shardkv"
}

/// Raises the soft limit for open files to the hard limit, and returns it.
package func raiseDescriptorLimit() -> Int {
  var limit = rlimit()
  let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
  guard getrlimit(resource, &limit) == 0 else { return 1_024 }
  limit.rlim_cur = limit.rlim_max
  _ = setrlimit(resource, &limit)
  return ProcessUse.openFilesMax
}
