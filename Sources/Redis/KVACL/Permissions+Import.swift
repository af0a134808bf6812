import KVAccess
import KVRDB
import KVRESP
import KVRedisCommands

/// The check for the commands of `shardkv-cli import`, which stores each collection by RESTORE so
/// that it appears at once and can be sent twice.
extension Permissions {
  /// Like ``denial(of:if:)``, but a RESTORE is also allowed if the user may build the same value
  /// with other commands. `-@dangerous` forbids RESTORE because Redis may trust its payload, which
  /// is always checked here.
  package func denial(ofImport commands: some Sequence<KeyedCommand>) -> Denial? {
    for command in commands {
      guard let refusal = denial(of: CollectionOfOne(command), if: []) else { continue }
      guard let names = Self.equivalents(of: command) else { return refusal }
      for name in names {
        if let denial = denial(of: name, key: command.arguments[1], .write) { return denial }
      }
    }
    return nil
  }

  /// The commands that together do what a RESTORE does; `nil`: this is another command, or its
  /// payload has an unknown type.
  private static func equivalents(of command: KeyedCommand) -> [String]? {
    let arguments = command.arguments
    guard command.description.name == "restore", arguments.count > 3,
      let kind = arguments.bytes[arguments.range(3)].first.flatMap({ RDBKind(type: $0) })
    else { return nil }
    let building: [String] =
      switch kind {
      case .string: ["set"]
      case .list: ["rpush"]
      case .set: ["sadd"]
      case .sortedSet: ["zadd"]
      case .hash: ["hset"]
      case .hashWithDeadlines: ["hset", "hpexpireat"]
      case .stream: ["xadd", "xsetid", "xgroup|create", "xclaim"]
      }
    return building + ["del"] + (arguments[2] == Array("0".utf8) ? [] : ["pexpireat"])
  }
}
