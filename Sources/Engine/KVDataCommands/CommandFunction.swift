import KVRESP
import KVRedisCommands

/// What a command on keys does. Its row in ``CommandTable`` has everything that is known before the
/// arguments are read.
struct CommandFunction: Sendable {
  typealias Body = @Sendable (inout CommandCall) throws -> RESPReply

  let names: [String]
  let run: Body

  /// - Parameter names: the commands that do the same.
  init(_ names: String..., run: @escaping Body) {
    self.names = names
    self.run = run
  }

  static let groups =
    strings + bits + keyspace + hashes + fieldDeadlines + sets + sortedSets + sortedSetRanges
    + lists + blocking
    + streams + streamGroups + sorting + places + hyperLogLogs + dumps + conditionalDeletes
    + streamDeletes

  /// A function alone. As an element of an array it would be wrapped in another one.
  struct Step: Sendable {
    let run: Body
  }

  /// The functions by the numbers of their rows; for a command without keys one that refuses.
  static let steps: [Step] = {
    var found: [String: CommandFunction] = [:]
    for function in groups {
      for name in function.names { found[name] = function }
    }
    return CommandTable.standard.all.map { row in
      guard let run = found[row.name]?.run else {
        return Step { _ in throw CommandError("ERR '\(row.name)' has no keys") }
      }
      guard row.flags.contains(.scansKeys) else { return Step(run: run) }
      return Step { call in
        try call.checkTemporaryMemory()
        return try run(&call)
      }
    }
  }()
}
