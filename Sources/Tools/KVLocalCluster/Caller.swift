/// How the user called this program, so that messages can suggest commands to copy.
struct Caller: Equatable, Sendable {
  /// The prefix of messages, such as `shardkv-server`.
  var name: String
  /// The start of a command, such as `shardkv-server local` or `scripts/cluster.sh`.
  var command: String
  /// A `shardkv-cli` command for this cluster.
  var client: String
  /// Whether a script passed its arguments on.
  var isScript = false

  /// - Parameters:
  ///   - program: the path that the program was called by.
  ///   - folder: the value of `--dir`; `nil`: the next call finds the folder itself.
  init(program: String, folder: String?) {
    name = program.split(separator: "/").last.map(String.init) ?? program
    command = "\(program) local" + (folder.map { " --dir \(Self.quoted($0))" } ?? "")
    client = "\(command) cli"
  }

  /// - Parameter script: passes all its arguments on.
  init(script: String) {
    name = script.split(separator: "/").last.map(String.init) ?? script
    command = script
    client = "\(script) cli"
    isScript = true
  }

  /// The same caller, but without addresses for `shardkv-cli` if the cluster uses the standard
  /// ports and the program is in PATH.
  func reaching(_ ports: LocalPorts, clientIsInPath: Bool) -> Caller {
    var caller = self
    if !isScript, clientIsInPath, ports.base == LocalPorts.standardBase {
      caller.client = "shardkv-cli"
    }
    return caller
  }

  static func quoted(_ word: String) -> String {
    let isPlain = word.allSatisfy { $0.isLetter || $0.isNumber || "/._-+:,@%".contains($0) }
    return isPlain ? word : "'\(word.map { $0 == "'" ? "'\\''" : String($0) }.joined())'"
  }
}
