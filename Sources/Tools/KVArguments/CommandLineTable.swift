/// A flag of a program.
package struct Flag: Sendable {
  /// Lower case without the dashes; words are joined by `-`.
  package var name: String
  /// The letter after a single dash.
  package var short: Character?
  /// The value's name in the help, such as `HOST:PORT`; `nil`: a switch.
  package var placeholder: String?
  package var help: String
  /// The default.
  package var fallback: String?
  /// All possible values, for completion.
  package var choices: [String]
  /// A table of settings checks the value later, to report all mistakes at once. So the parser
  /// accepts any text for a switch from a variable.
  package var isSetting = false
  /// The variable for this flag, such as `SHARDKV_DATA_DIR` for `data-dir`. Empty: none.
  package var environmentName: String

  package init(
    _ name: String, short: Character? = nil, value placeholder: String? = nil,
    default fallback: String? = nil, choices: [String] = [], variable: String? = nil, help: String
  ) {
    self.name = name
    self.short = short
    self.placeholder = placeholder
    self.fallback = fallback
    self.help = help
    self.choices = choices
    environmentName =
      variable ?? "SHARDKV_" + name.uppercased().map { $0 == "-" ? "_" : String($0) }.joined()
  }

  var isBytes: Bool { placeholder == "BYTES" || name.hasSuffix("bytes") }
}

package struct Command: Sendable {
  package var name: String
  package var summary: String
  /// The operands in the help, such as `KEY [VALUE]`.
  package var operands: String
  package var operandCount: ClosedRange<Int>
  /// In addition to the program's flags.
  package var flags: [Flag]
  /// More lines for `COMMAND --help`, already wrapped.
  package var details: String
  /// A flag with a list that the operands can also give. They override its variable.
  package var operandsFlag: String?
  /// The operands are another command line: flags after the first operand are not parsed.
  package var takesCommand: Bool

  package init(
    _ name: String, operands: String = "", count operandCount: ClosedRange<Int> = 0...0,
    takesCommand: Bool = false, summary: String, flags: [Flag] = [], details: String = ""
  ) {
    self.name = name
    self.takesCommand = takesCommand
    self.operands = operands
    self.operandCount = operandCount
    self.summary = summary
    self.flags = flags
    self.details = details
  }
}

/// The commands and flags of a program. The parser, the help and the variables are derived from it.
package struct CommandLineTable: Sendable {
  package var program: String
  package var summary: String
  /// Command lines at the top of the help.
  package var examples: [String]
  /// Allowed before and after every command. Does not contain `--help` and `--version`.
  package var flags: [Flag]
  package var commands: [Command]
  /// The end of the help.
  package var footer: String

  package init(
    program: String, summary: String, examples: [String] = [], flags: [Flag] = [],
    commands: [Command], footer: String = ""
  ) {
    self.program = program
    self.summary = summary
    self.examples = examples
    self.flags = flags
    self.commands = commands
    self.footer = footer
  }
}

/// The result of parsing a command line.
package enum Invocation: Sendable {
  case run(ParsedCommand)
  /// Text for stdout; the exit code is 0.
  case help(String)
  /// `--version`, or `version` if the table has no such command.
  case version
  /// Text for stderr; the exit code is 64.
  case wrong(UsageError)
}

/// A mistake in a command line, with advice for the user.
package struct UsageError: Error, Hashable, Sendable, CustomStringConvertible {
  package var description: String
  package init(_ description: String) { self.description = description }
}
