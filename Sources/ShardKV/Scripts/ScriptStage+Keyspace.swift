import KVACL
import KVBasics
import KVRESP
import KVRedisCommands

/// Commands of scripts on all keys.
extension ScriptStage {
  mutating func answer(_ command: KeyspaceCommand) -> RESPReply {
    guard machine.ownsAll, planner == nil else {
      return .error("ERR a script can only search all keys if one group has all of them")
    }
    guard machine.locks.isEmpty else { return interrupt(.notReady) }
    for shard in machine.shards.indices { _ = use(shard) }
    switch command {
    case .count: return .integer(Int64(machine.keyCount(database: database)))
    case .anyKey:
      return machine.randomKey(database: database, now: time, random: &random).map { .bulk($0) }
        ?? .null
    case .matching(let pattern): return keys(matching: pattern).map { .array($0) } ?? Self.tooMany
    // Nothing changes meanwhile, so the first answer can have all keys.
    case .scan(let options):
      let (found, next) = machine.scan(
        from: .init(), looks: .max, pattern: options.pattern.map { GlobPattern($0) },
        database: database, kind: options.type, now: time)
      return next == nil ? .array([.bulk("0"), .array(visible(found))]) : Self.tooMany
    case .flush, .swap, .countInSlot, .inSlot, .statistics, .scripts, .functionCounts,
      .notify:
      return .error(Self.notAllowed)
    }
  }

  private func keys(matching pattern: [UInt8]) -> [RESPReply]? {
    machine.keys(
      matching: GlobPattern(pattern), database: database, now: time,
      bytesMax: machine.replyBytesMax
    ).map(visible)
  }

  private func visible(_ keys: [[UInt8]]) -> [RESPReply] {
    keys.filter { permissions.current?.shows(key: $0, database: database) ?? true }.map {
      .bulk($0)
    }
  }

  private static let tooMany = RESPReply.error("ERR the names of all keys are too long together")
}
