import KVBasics
import KVDataCommands
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVReports
import KVShardCommands
import KVShardMap
import KVStoreRequests
import ShardKV

/// Answers questions about all keys of some shards. The node that serves a shard creates the
/// cursors of SCAN that continue there, and remembers them here. `now` is the replicated clock.
struct KeyspaceReader: Sendable {
  private typealias Place = ScanPlace

  var cursors = ScanCursors()

  mutating func answer(
    _ question: KeyspaceQuestion, _ machine: ShardGroupMachine, now: UInt64, bytesMax: Int,
    _ random: inout SeededGenerator
  ) -> StoreResult {
    let shards = question.shards
    func scan(_ place: Place, _ looks: Int, _ pattern: [UInt8]?) -> ([[UInt8]], Place?) {
      machine.scan(
        from: place, before: shards.upperBound, looks: looks,
        pattern: pattern.map { GlobPattern($0) }, now: now)
    }
    switch question.topic {
    case .count: return .count(machine.keyCount(in: shards))
    case .matching(let pattern):
      return .keys(
        machine.keys(matching: GlobPattern(pattern), in: shards, now: now, bytesMax: bytesMax))
    case .scanFrom(let cursor, let looks, let pattern):
      guard let place = machine.place(ofCursor: cursor, cursors) else { return .cursorLost }
      return result(scan(place, looks, pattern), shards, machine)
    case .scan(let after, let looks, let pattern):
      let prefix = question.scannedPrefix ?? []
      let start = Self.start(in: shards.lowerBound, after: after, prefix: prefix)
      let (found, next) = scan(start, looks, pattern)
      return .scanned(found, next: next?.after?.starts(with: prefix) == false ? nil : next)
    case .scanDatabaseZero(let after, let looks):
      let (found, next) = machine.scan(
        from: Place(shard: shards.lowerBound, after: after), before: shards.upperBound,
        looks: looks, pattern: nil, database: 0, now: now)
      return .scanned(found, next: next)
    case .anyKey:
      return .keys(machine.randomKey(in: shards, now: now, random: &random).map { [$0] } ?? [])
    case .scripts(let command): return .scripts(Self.answer(command, machine))
    case .database(let number, .count):
      return .count(machine.keyCount(database: number, in: shards))
    case .database(let number, .anyKey):
      let key = machine.randomKey(in: shards, database: number, now: now, random: &random)
      return .keys(key.map { [$0] } ?? [])
    case .database(let number, .matching(let pattern)):
      return .keys(
        machine.keys(
          matching: GlobPattern(pattern), in: shards, database: number, now: now, bytesMax: bytesMax
        ))
    case .database(let number, .scan(let cursor, let looks, let pattern, let kind)):
      guard let place = machine.place(ofCursor: cursor, cursors) else { return .cursorLost }
      let found = machine.scan(
        from: place, before: shards.upperBound, looks: looks,
        pattern: pattern.map { GlobPattern($0) }, database: number,
        kind: kind.map { String(decoding: $0, as: UTF8.self) }, now: now)
      return result(found, shards, machine)
    case .restoreTicket:
      guard shards.count == 1 else { return .elsewhere }
      let ticket = machine.restoreTicket(for: ShardID(shards.lowerBound), nonce: random.next())
      return ticket.map { .restore(.ticket($0)) } ?? .elsewhere
    case .restoreAudit(let id):
      guard shards.count == 1, case let shard = ShardID(shards.lowerBound),
        let ticket = machine.restoreTicket(for: shard, nonce: random.next())
      else { return .elsewhere }
      return .restore(.audit(ticket, machine.restoreTally(id, in: shard)))
    case .unchanged(let request):
      guard shards.count == 1 else { return .elsewhere }
      return machine.unchangedKeys(request, in: ShardID(shards.lowerBound), now: now)
        .map { .unchanged($0) } ?? .elsewhere
    case .census(let withFields): return .census(machine.census(withFields: withFields))
    case .shared(.changes(let time)): return .shared(machine.sharedChanges(after: time))
    case .shared(.library(let name)): return .shared(machine.sharedLibrary(withFunction: name))
    // These are no reads.
    case .flush, .flushEverywhere, .raiseRevisions, .suspendExpiry, .notify, .supply,
      .database(_, .flush), .shared(.merge), .database(_, .swap):
      return .elsewhere
    }
  }

  /// Where a scan continues after a key, but not before the keys with its prefix.
  private static func start(in shard: Int, after: [UInt8]?, prefix: [UInt8]) -> Place {
    var place = Place(shard: shard, after: after)
    if (after ?? []).lexicographicallyPrecedes(prefix) {
      (place.after, place.isIncluded) = (prefix, true)
    }
    return place
  }

  /// The answer to KEYS in parts; `nil`: this is another question, or not one for all shards.
  static func stream(_ question: KeyspaceQuestion, _ machine: ShardGroupMachine, now: UInt64)
    -> StreamedReply?
  {
    guard question.shards == 0..<machine.layout.shardCount else { return nil }
    let (database, pattern): (Int, [UInt8])
    switch question.topic {
    case .matching(let text): (database, pattern) = (0, text)
    case .database(let number, .matching(let text)): (database, pattern) = (number, text)
    default: return nil
    }
    return machine.longAnswer(
      toKeysLike: pattern, database: database, before: question.shards.upperBound, now: now)
  }

  /// The answer to a command on slots, which only exists in clusters.
  static func answer(
    _ command: KeyspaceCommand, _ machine: ShardGroupMachine, keysMax: Int, now: UInt64
  ) -> RESPReply {
    switch command {
    case .countInSlot(let slot): .integer(Int64(machine.keyCount(slot: slot)))
    case .inSlot(let slot, let limit):
      .array(
        machine.keys(slot: slot, max: Int(min(limit, Int64(keysMax))), now: now).map { .bulk($0) })
    case .statistics(let query): query.reply(machine.slotFigures())
    case .matching, .scan, .count, .anyKey, .flush, .swap, .scripts, .functionCounts, .notify:
      .error("ERR this command concerns all keys")
    }
  }

  /// The answer to a command about the stored scripts that changes none.
  private static func answer(_ command: ScriptCommand, _ machine: ShardGroupMachine) -> RESPReply {
    switch command {
    case .exists(let digests): .array(digests.map { .integer(machine.knowsScript($0) ? 1 : 0) })
    case .text(let digest): machine.script(digest).map { .bulk($0) } ?? .null
    case .all: .array(machine.allScripts.map { .bulk($0) })
    case .libraries(let pattern, let withCode):
      machine.libraries(matching: pattern.map { GlobPattern($0) }, withCode: withCode)
    case .dumpLibraries: .bulk(machine.libraryPayload)
    case .kill, .load, .flush, .loadLibrary, .deleteLibrary, .restoreLibraries: .null
    }
  }

  /// The keys of a scan, with the cursor that continues behind them within `shards`.
  private mutating func result(
    _ found: (keys: [[UInt8]], next: Place?), _ shards: Range<Int>, _ machine: ShardGroupMachine
  ) -> StoreResult {
    let next = found.next.flatMap {
      machine.cursor(behind: $0, before: shards.upperBound, &cursors)
    }
    return .scannedFrom(found.keys, next: next)
  }
}
