package enum Shell: String, CaseIterable, Sendable {
  case bash, zsh, fish
}

extension CommandLineTable {
  /// A completion script for commands, flags and values with a fixed choice.
  package func completion(for shell: Shell) -> String {
    switch shell {
    case .bash: bashCompletion
    case .zsh: zshCompletion
    case .fish: fishCompletion
    }
  }

  private var function: String { "_" + program.map { $0 == "-" ? "_" : String($0) }.joined() }

  private func words(_ flags: [Flag]) -> String {
    (flags.map { "--\($0.name)" } + ["--help"]).joined(separator: " ")
  }

  // If no word matches, bash completes file names.
  private var bashCompletion: String {
    let names = commands.map(\.name)
    var known: Set<String> = []
    let choices = (flags + commands.flatMap(\.flags)).filter { !$0.choices.isEmpty }
      .filter { known.insert($0.name).inserted }
      .map { "    --\($0.name)) words='\($0.choices.joined(separator: " "))' ;;" }
    let perCommand = commands.map { command in
      let words = (command.verbs + [words(command.flags + flags)]).joined(separator: " ")
      return "        \(command.name)) words='\(words)' ;;"
    }
    return """
      # bash completion for \(program)
      \(function)() {
        local word="${COMP_WORDS[COMP_CWORD]}" before="${COMP_WORDS[COMP_CWORD - 1]}"
        local command='' words='' i
        # The shell takes --flag=value apart.
        if [[ $word == '=' ]]; then
          word=''
        elif [[ $before == '=' ]]; then
          before="${COMP_WORDS[COMP_CWORD - 2]}"
        fi
        for ((i = 1; i < COMP_CWORD; i++)); do
          case "${COMP_WORDS[i]}" in
            \(names.joined(separator: " | "))) command="${COMP_WORDS[i]}" && break ;;
          esac
        done
        case "$before" in
      \(choices.joined(separator: "\n"))
          *)
            case "$command" in
      \(perCommand.joined(separator: "\n"))
              *) words='\(names.joined(separator: " ")) \(words(flags)) --version' ;;
            esac
            ;;
        esac
        mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
      }
      complete -o default -F \(function) \(program)

      """
  }

  private var zshCompletion: String {
    let summaries = commands.map { "    '\($0.name):\(zshText($0.summary))'" }
    let perCommand = commands.filter { !$0.flags.isEmpty || !$0.verbs.isEmpty }.map { command in
      let flags = command.flags.flatMap(zshFlags).map { "          \($0)" }
      var lines = ["      \(command.name))"]
      if !command.verbs.isEmpty {
        lines.append("        first='(\(command.verbs.joined(separator: " ")))'")
      }
      if !flags.isEmpty { lines += ["        flags+=("] + flags + ["        )"] }
      return lines.joined(separator: "\n") + "\n        ;;"
    }
    return """
      #compdef \(program)
      \(function)() {
        local -a commands flags
        local curcontext="$curcontext" state line first=_files
        commands=(
      \(summaries.joined(separator: "\n"))
        )
        flags=(
          '--help[Show a summary]'
      \(flags.flatMap(zshFlags).map { "    \($0)" }.joined(separator: "\n"))
        )
        _arguments -C $flags '--version[Show the version]' '1:command:->command' '*::operand:->rest'
        case $state in
          command) _describe command commands ;;
          rest)
            case $words[1] in
      \(perCommand.joined(separator: "\n"))
            esac
            _arguments $flags "1:operand:$first" '*:operand:_files'
            ;;
        esac
      }
      # Read as a file of completions it is a function of that name, which completes at once.
      if [[ $funcstack[1] == _\(program) ]]; then
        \(function) "$@"
      else
        compdef \(function) \(program)
      fi

      """
  }

  private func zshFlags(_ flag: Flag) -> [String] {
    let help = "[\(zshText(flag.summary))]"
    guard let placeholder = flag.placeholder else {
      return (["--\(flag.name)"] + (flag.short.map { ["-\($0)"] } ?? [])).map { "'\($0)\(help)'" }
    }
    let action = flag.isPath ? "_files" : "(\(flag.choices.joined(separator: " ")))"
    let value = ":\(zshText(placeholder)):\(flag.isPath || !flag.choices.isEmpty ? action : " ")"
    return ["'--\(flag.name)=\(help)\(value)'"]
      + (flag.short.map { ["'-\($0)+\(help)\(value)'"] } ?? [])
  }

  /// For use in single quotes, where brackets and colons are separators.
  private func zshText(_ text: String) -> String {
    text.map { "[]:\\".contains($0) ? "\\\($0)" : $0 == "'" ? "'\\''" : String($0) }.joined()
  }

  private var fishCompletion: String {
    let names = commands.map(\.name).joined(separator: " ")
    var lines = ["# fish completion for \(program)"]
    lines += commands.map {
      "complete -c \(program) -n \"not __fish_seen_subcommand_from \(names)\" -f -a \($0.name)"
        + " -d '\(fishText($0.summary))'"
    }
    lines += (flags + [Flag("help", short: "h", help: "Show a summary")]).map { fishLine($0, nil) }
    for command in commands {
      if !command.verbs.isEmpty {
        lines.append(
          "complete -c \(program) -n '__fish_seen_subcommand_from \(command.name)'"
            + " -a '\(command.verbs.joined(separator: " "))'")
      }
      lines += command.flags.map { fishLine($0, command) }
    }
    return lines.joined(separator: "\n") + "\n"
  }

  private func fishLine(_ flag: Flag, _ command: Command?) -> String {
    var line = "complete -c \(program)"
    if let command { line += " -n '__fish_seen_subcommand_from \(command.name)'" }
    line += " -l \(flag.name)"
    if let short = flag.short { line += " -s \(short)" }
    if flag.isPath {
      line += " -r -F"
    } else if flag.placeholder != nil {
      line += flag.choices.isEmpty ? " -x" : " -x -a '\(flag.choices.joined(separator: " "))'"
    }
    return line + " -d '\(fishText(flag.summary))'"
  }

  private func fishText(_ text: String) -> String {
    text.map { $0 == "'" || $0 == "\\" ? "\\\($0)" : String($0) }.joined()
  }
}

extension Command {
  /// The choices for the first operand, if the help lists them, as in `inspect|verify DIR`.
  fileprivate var verbs: [String] {
    let words = operands.prefix { $0 != " " }.split(separator: "|").map(String.init)
    let areListed = words.count > 1 && words.allSatisfy { $0.allSatisfy { "a"..."z" ~= $0 } }
    return areListed ? words : []
  }
}

extension Flag {
  fileprivate var isPath: Bool { placeholder == "FILE" || placeholder == "DIR" }

  /// The first clause of the help.
  fileprivate var summary: String {
    let end = help.indices.first { index in
      ".:;".contains(help[index])
        && help[help.index(after: index)...].first.map { $0 == " " } ?? true
    }
    return String(help[..<(end ?? help.endIndex)])
  }
}
