import KVAccess
import KVCommandList
import KVRESP
import KVRedisCommands

/// The commands that the servers know, which can be found by the bytes of their names.
struct ProxyCommandTable: Sendable {
  /// The part of a command that every request needs: small, and without references.
  struct Entry: Sendable {
    /// The command's index in ``ProxyCommandTable/commands``.
    let place: Int32
    let treatment: Treatment
    /// The position of the only key; 0: rules find the keys.
    let keyPlace: UInt8
    let isReadOnly: Bool
    /// See ``ProxyCommand/fitsReplica``.
    let fitsReplica: Bool
    let arity: Int16
    /// The right that a client needs.
    let right: Right

    func accepts(argumentCount count: Int) -> Bool {
      arity >= 0 ? count == Int(arity) : count >= -Int(arity)
    }
  }

  let commands: [ProxyCommand]
  private let entries: [Entry]
  private let names: NameTable

  /// The commands of Redis 7.4, and what nodes of shardkv have besides. The table is used until a
  /// server has answered, and for servers before 7.0, which report less.
  static let standard = ProxyCommandTable(
    CommandTable.standard.all.map { ProxyCommand($0) }
      + CommandTable.unserved.flatMap { line in
        line.names.map { ProxyCommand($0, line.facts) }
      })

  init(_ commands: [ProxyCommand]) {
    self.commands = commands
    names = NameTable(commands.map { Array($0.name.utf8) })
    let containers = Set(commands.filter { $0.name.contains("|") }.map(\.container))
    entries = commands.enumerated().map { place, command in
      var keyPlace: UInt8 = 0
      if command.keys.count == 1, let range = command.keys[0].range, range.last == 0 {
        keyPlace = UInt8(clamping: range.first)
      }
      // COMMAND does something without a subcommand, too.
      let isContainer = command.name != "command" && containers.contains(command.name[...])
      return Entry(
        place: Int32(place), treatment: isContainer ? .container : Treatment(of: command),
        keyPlace: keyPlace, isReadOnly: command.flags.contains(.readOnly),
        fitsReplica: command.fitsReplica, arity: Int16(clamping: command.arity),
        right: CommandDescription.right(toUse: command.name, command.flags))
    }
  }

  /// The command of a request, or its subcommand if it has one; `nil`: unknown.
  func find(_ request: RESPRequest) -> Entry? {
    guard let place = names.place(of: request.bytes, in: request.range(0)) else { return nil }
    let entry = entries[place]
    guard entry.treatment == .container, request.count > 1 else { return entry }
    let name = Array(commands[place].name.utf8) + [UInt8(ascii: "|")] + request[1]
    return names.place(of: name, in: name.indices).map { entries[$0] }
  }

  func command(_ entry: Entry) -> ProxyCommand { commands[Int(entry.place)] }
}
