import KVACL
import KVBasics
import KVRESP
import KVRedisCommands
import KVShardMap
import KVStoreRequests

/// Commands of scripts that name no keys.
extension ScriptStage {
  /// Whether no other group has keys.
  var hasAllKeys: Bool { machine.ownsAll && planner == nil }

  /// The shards with all keys that a command of the present database concerns; `nil`: other groups
  /// have some.
  func shards(for command: KeyspaceCommand) -> Range<Int>? {
    guard let shard = onlyShard(for: command) else {
      return hasAllKeys ? machine.shards.indices : nil
    }
    // If the shard has just left, the command must be sent to its new owner.
    let assignment = machine.configuration.shards[shard.index]
    return assignment.owner == machine.group || assignment.source == machine.group
      ? shard.index..<shard.index + 1 : nil
  }

  private func onlyShard(for command: KeyspaceCommand) -> ShardID? {
    planner == nil ? command.onlyShard(inDatabase: database, machine.layout) : nil
  }

  mutating func answer(_ request: RedisRequest, _ description: CommandDescription) -> RESPReply {
    switch request {
    case .keyspace(let command): return answer(command)
    case .connection(.ping(let text)): return text.map { .bulk($0) } ?? .simple("PONG")
    case .connection(.echo(let text)): return .bulk(text)
    case .connection(.select(let number)):
      guard 0..<DatabaseNames.count ~= Int(number) else {
        return .error("ERR DB index is out of range")
      }
      database = Int(number)
      return .ok
    case .server(.debug(let debug)): return debug.reply(version: .three)
    case .server(.time):
      let now = clock.read()
      return .array([.bulk("\(now / 1_000_000)"), .bulk("\(now % 1_000_000)")])
    // No replica has the script's writes before it ends.
    case .server(.wait) where description.name == "wait": return .integer(0)
    case .server(.info(let sections)): return information(sections)
    case .server(.help(let name)):
      return CommandTable.standard.command(named: Array(name.utf8))?.helpReply ?? .null
    // The commands that subscribe are refused before.
    case .messages(let command): return answer(command)
    default: return .error(Self.notAllowed)
    }
  }

  /// - Parameter call: the ``KeyedCommand/keylessCall`` of the command; `nil`: a script has called
  ///   it, which may not flush.
  mutating func answer(_ command: KeyspaceCommand, flushingBy call: KeyedCommand? = nil)
    -> RESPReply
  {
    guard let shards = shards(for: command) else { return .error(CommandError.needsOneGroup.text) }
    let isLocked =
      onlyShard(for: command) == nil
      ? !machine.locks.isEmpty : machine.hasLocks(in: shards, upTo: .max)
    guard !isLocked, machine.areServed(shards) else { return interrupt(.notReady) }
    for shard in shards { _ = use(shard) }
    switch command {
    case .count: return .integer(Int64(machine.keyCount(database: database)))
    case .anyKey:
      return machine.randomKey(database: database, now: time, random: &random).map { .bulk($0) }
        ?? .null
    case .matching(let pattern): return keys(matching: pattern).map { .array($0) } ?? Self.tooMany
    case .scan(let options): return scan(options)
    case .flush:
      guard let call else { return .error(Self.notAllowed) }
      machine.flush(by: call)
      note(call)
      return .ok
    case .swap, .countInSlot, .inSlot, .statistics, .scripts, .functionCounts,
      .notify:
      return .error(Self.notAllowed)
    }
  }

  private mutating func scan(_ options: ScanOptions) -> RESPReply {
    guard let place = machine.place(ofCursor: options.cursor, cursors) else {
      return .error("ERR \(ScanCursors.lost)")
    }
    let (found, next) = machine.scan(
      from: place, looks: Int(clamping: options.count),
      pattern: options.pattern.map { GlobPattern($0) }, database: database, kind: options.type,
      now: time)
    let cursor = next.flatMap { machine.cursor(behind: $0, before: machine.shards.count, &cursors) }
    if let cursor, let key = cursors.key(of: cursor) {
      // Only the last ones can reach a client, which may continue there.
      newCursors = newCursors.suffix(255) + [(cursor, key)]
    }
    return .array([.bulk("\(cursor ?? 0)"), .array(visible(found))])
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
