import KVCommandList
import KVRESP
import KVRedisCommands

/// What the proxy knows about a command.
struct ProxyCommand: Hashable, Sendable {
  /// The name in lower case; for a subcommand `container|name`.
  let name: String
  /// The number of arguments, including the name; negative: the minimum.
  let arity: Int
  let flags: CommandDescription.Flags
  let keys: [KeyRule]
  /// Which nodes get the command, and how their answers are combined.
  let tips: [CommandDescription.Tip]

  /// The name up to that of a subcommand.
  var container: Substring { name.prefix { $0 != "|" } }

  /// Whether all masters, or all nodes, get the command.
  var isForAll: Bool { tips.contains(.allShards) || tips.contains(.allNodes) }

  /// Whether a replica answers it as its master would have a moment ago.
  var fitsReplica: Bool {
    flags.contains(.readOnly) && !flags.contains(.blocking) && !keys.isEmpty
      && !Self.boundToNode.contains(container)
  }

  /// Reads that depend on more than the data: on a cursor, loaded scripts, or times of access.
  private static let boundToNode: Set<Substring> = [
    "hscan", "sscan", "zscan", "eval_ro", "evalsha_ro", "fcall_ro", "touch", "object", "memory",
  ]

  /// The positions of the keys among the arguments of a request.
  func keyPlaces(in request: RESPRequest) -> [Int] { keys.flatMap { $0.places(in: request) } }
}

extension ProxyCommand {
  init(_ row: CommandDescription) {
    // The name of the command stands for keys that no argument names.
    let keys = row.keys.map(\.rule).filter { $0.begin != .place(0) }
    // Only those that COMMAND lists.
    let flags = CommandDescription.Flags(names: row.flags.names)
    self.init(name: row.name, arity: row.arity, flags: flags, keys: keys, tips: row.tips)
  }

  /// - Parameter facts: as in ``CommandTable/unserved``.
  init(_ name: Substring, _ facts: [Substring]) {
    let policies = zip(["request_policy", "response_policy"], facts[3].split(separator: ":"))
    self.init(
      name: String(name), arity: Int(facts[0]) ?? 0,
      flags: .init(facts[1].compactMap { Self.flags[$0] }),
      keys: facts[2].split(separator: ",").compactMap { KeyRule($0) },
      tips: policies.compactMap { .init(rawValue: "\($0):\($1)") })
  }

  private static let flags: [Character: CommandDescription.Flags] = [
    "w": .write, "r": .readOnly, "a": .admin, "b": .blocking, "k": .allowBusy,
  ]
}
