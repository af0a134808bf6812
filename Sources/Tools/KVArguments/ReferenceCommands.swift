// What a program prints of its own table, for shells and for `man`.
extension Command {
  /// Every program's `completion`; ``CommandLineTable/completion(_:)`` carries it out.
  package static func completion(of program: String) -> Command {
    Command(
      "completion", operands: "bash|zsh|fish", count: 1...1,
      summary: "Print a script that completes commands and options in a shell.",
      details: """
        Packages install it. To try it in the current shell:
          bash  source <(\(program) completion bash)
          zsh   source <(\(program) completion zsh)
          fish  \(program) completion fish | source
        """)
  }
}

extension CommandLineTable {
  /// What `completion` prints.
  package func completion(_ command: ParsedCommand) throws(UsageError) -> String {
    let name = command.operands.first ?? ""
    guard let shell = Shell(rawValue: name) else {
      let shells = Shell.allCases.map(\.rawValue).joined(separator: ", ")
      throw UsageError("'\(name)' is not one of: \(shells)")
    }
    return completion(for: shell)
  }
}
