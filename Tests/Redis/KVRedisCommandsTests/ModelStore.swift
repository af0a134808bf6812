import KVBasics
import KVDataCommands
import ShardKV

@testable import KVRESP
@testable import KVRedisCommands

/// The keys of a server that is alone.
struct ModelStore {
  private var store = ScratchStore()
  var now: Int64 = 1_893_456_000_000
  private var time: UInt64 { UInt64(now) }

  mutating func run(_ request: [[UInt8]]) -> RESPReply {
    let request = RESPRequest(request)
    do throws(CommandError) {
      let (description, stored) = try CommandTable.standard.command(for: request)
        .stored(request, in: 0)
      let command = try RedisRequest(description, description.keys(in: stored))
      guard case .keyed(let keyed) = command else { return .error("ERR not on keys") }
      return run(keyed)
    } catch {
      return .error(error.text)
    }
  }

  mutating func run(_ line: String) -> RESPReply {
    run(line.split(separator: " ").map { Array($0.utf8) })
  }

  mutating func run(_ command: KeyedCommand) -> RESPReply { store.run(command, now: time) }

  mutating func run(_ transaction: Transaction) -> Transaction.Result {
    let watched = transaction.conditions
    guard
      zip(watched, versions(watched.map(\.key))).allSatisfy({
        $0 == .init(key: $0.key, revision: $1)
      })
    else { return .changed }
    return .applied(transaction.commands.map { run($0) })
  }

  mutating func run(_ command: KeyspaceCommand) -> RESPReply {
    let alive = store.keys(now: time)
    switch command {
    case .matching(let pattern): return .array(keys(pattern).map { .bulk($0) })
    case .count: return .integer(Int64(alive.count))
    case .anyKey: return alive.first.map { .bulk($0) } ?? .null
    case .flush:
      for key in alive { _ = run([Array("DEL".utf8), key]) }
      return .ok
    case .scan: return .array([.bulk("0"), .array(alive.map { .bulk($0) })])
    case .countInSlot: return .integer(0)
    case .inSlot, .statistics: return .array([])
    case .scripts, .functionCounts, .notify, .swap: return .null
    }
  }

  func versions(_ keys: [[UInt8]]) -> [UInt64?] {
    keys.map { store.content(of: $0, now: time)?.marks.modified }
  }

  /// Keys that are alive and match, in order.
  func keys(_ pattern: [UInt8]) -> [[UInt8]] {
    let glob = GlobPattern(pattern)
    return store.keys(now: time).filter { glob.matches($0) }
  }
}
