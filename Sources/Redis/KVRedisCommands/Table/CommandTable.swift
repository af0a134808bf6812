import KVRESP

/// All commands that clients may send. The table decides everything about a request that does not
/// depend on the content of its arguments: whether the command exists, how many arguments it has,
/// and which of them are keys.
package struct CommandTable: Sendable {
  /// The commands by name.
  package let commands: [CommandDescription]
  /// The commands, each followed by its subcommands.
  package let all: [CommandDescription]
  private let names: NameTable
  private let briefs: [CommandBrief]

  package static let standard = CommandTable(CommandList.commands())

  private init(_ commands: [CommandDescription]) {
    self.commands = commands.sorted { $0.name < $1.name }
    all = self.commands.flatMap { [$0] + $0.subcommands }
    names = NameTable(all.map { Array($0.name.utf8) })
    briefs = all.enumerated().map { CommandBrief($1, number: $0) }
    for (number, command) in all.enumerated() { command.take(number) }
  }

  /// Finds a command or subcommand (`container|name`), ignoring case; `nil` if there is none.
  package func command(named name: [UInt8]) -> CommandDescription? {
    names.place(of: name, in: 0..<name.count).map { all[$0] }
  }

  /// The command whose name is this part of `bytes`; `nil`: there is none.
  @inline(__always)
  func brief(named range: Range<Int>, of bytes: UnsafeRawBufferPointer) -> CommandBrief? {
    names.place(in: bytes, range).map { briefs[$0] }
  }

  /// The command of a request, if its number of arguments is valid; otherwise throws Redis' error.
  package func command(for arguments: RESPRequest) throws(CommandError) -> CommandDescription {
    guard let found = lookUp(arguments) else { throw unknown(arguments) }
    guard found.accepts(argumentCount: arguments.count) else { throw .arity(found.name) }
    return found
  }

  /// The command of a request, whatever its number of arguments; `nil` if the command or subcommand
  /// is unknown.
  package func lookUp(_ arguments: RESPRequest) -> CommandDescription? {
    // The name of a subcommand is not a command.
    guard arguments.count > 0,
      let found = names.place(of: arguments.bytes, in: arguments.range(0)),
      case let command = all[found], !command.isSubcommand
    else { return nil }
    guard !command.subcommands.isEmpty, arguments.count > 1 else { return command }
    return self.command(named: Array(command.name.utf8) + [UInt8(ascii: "|")] + arguments[1])
  }

  private func unknown(_ arguments: RESPRequest) -> CommandError {
    guard let name = arguments.first else { return CommandError("ERR empty request") }
    if arguments.count > 1, !name.contains(UInt8(ascii: "|")), let container = command(named: name)
    {
      return .unknownSubcommand(arguments[1], of: container.name)
    }
    return .unknownCommand(
      arguments, note: Self.isUnserved(arguments) ? Array(Self.unservedNote.utf8) : [])
  }

  /// Whether Redis has the command, and this server does not.
  package static func isUnserved(_ arguments: RESPRequest) -> Bool {
    let name = Substring(decoding: (arguments.first ?? []).map(asciiLowercased), as: UTF8.self)
    return !name.contains("|") && unserved.contains { $0.names.contains(name) }
  }

  /// Whether this is such a command that waits or manages the server, so that Redis does not allow
  /// it in scripts.
  package static func isUnservedForScripts(_ arguments: RESPRequest) -> Bool {
    let words = arguments.prefix(2).map {
      String(decoding: $0.map(asciiLowercased), as: UTF8.self)
    }
    let names = [words.first ?? "", words.joined(separator: "|")]
    return unserved.contains { line in
      (line.facts[1].contains("a") || line.facts[1].contains("b"))
        && line.names.contains { names.contains(String($0)) }
    }
  }

  /// How much of a request an error text quotes.
  static let shownBytesMax = 128
}
