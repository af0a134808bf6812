import KVBasics
import KVRedisPort
import KVSessions
import KVShardCommands
import KVShardMap
import ShardKV
import Testing

@testable import KVKeyFiles
@testable import KVTransfers

/// How keys of a backup become entries, and how an interrupted restore goes on.
struct RestoreQueueTests {
  private static let layout = ShardLayout(mapping: .slots, shardCount: 8)

  private static let states = (0..<8).map { shard in
    ShardRestore(
      ticket: RestoreTicket(
        session: SessionID(issued: 9, nonce: UInt64(shard)), changes: 0, keys: 0))
  }

  private func queue(_ states: [ShardRestore] = Self.states) throws -> RestoreQueue {
    RestoreQueue(try #require(Self.layout), states, isReplacing: false, entryBytes: 500)
  }

  private func fill(_ queue: inout RestoreQueue, _ count: Int = 1_000) {
    for number in 0..<count {
      queue.add(
        key: Array("key\(number)".utf8), value: [UInt8](repeating: 1, count: number % 90),
        version: 1, deadline: 0)
    }
    queue.finish()
  }

  /// Sends all that can be, and names each entry by its shard, its number and its bytes.
  private func send(
    _ queue: inout RestoreQueue, in layout: ShardLayout? = Self.layout,
    _ body: (inout RestoreQueue, RestoreQueue.Entry) -> Void
  ) throws -> [String: [UInt8]] {
    var sent: [String: [UInt8]] = [:]
    while let entry = queue.next() {
      let request = try queue.request(entry)
      guard case .restore(let keys) = request else {
        Issue.record("another request: \(request)")
        continue
      }
      #expect(keys.shard(in: try #require(layout)) == entry.shard)
      #expect(keys.id.sequence == entry.number)
      sent["\(entry.shard) \(entry.number)"] = request.entry(.three)
      body(&queue, entry)
    }
    return sent
  }

  @Test func interruptedRestoreSendsTheSameEntriesUnderTheSameNumbers() throws {
    var whole = try queue()
    fill(&whole)
    let all = try send(&whole) { $0.done($1, RestoreCounts(stored: 1, expired: 0)) }
    #expect(whole.isEmpty && whole.totals.keys == 1_000 && all.count > 80)

    var first = try queue()
    fill(&first)
    var number = 0
    _ = try send(&first) { queue, entry in
      number += 1
      // The last ones, and now and then one, are never answered.
      if number < 40, number % 7 > 0 { queue.done(entry, RestoreCounts(stored: 1, expired: 0)) }
    }
    let states = try #require(
      ProgressFormat.decode(ProgressFormat.encode(first.states), shardCount: 8))
    #expect(states == first.states)
    var second = try queue(states)
    fill(&second)
    let rest = try send(&second) { $0.done($1, RestoreCounts(stored: 1, expired: 0)) }
    #expect(second.isEmpty && second.totals == whole.totals && second.doneBytes == whole.doneBytes)
    #expect(rest.count < all.count && rest.count >= all.count - 40)
    for (name, bytes) in rest {
      let before = all[name] ?? []
      let (new, old) = (try RestoredKeys(entry: bytes), try RestoredKeys(entry: before))
      #expect(new.id.session == old.id.session)
      // Nothing that may be repeated is forgotten by the shard.
      #expect(new.id.firstUnanswered <= new.id.sequence)
      // Only the numbers at its beginning may be others.
      let head = 64
      #expect(new.count == old.count && bytes.dropFirst(head) == before.dropFirst(head))
    }
  }

  @Test func noMoreNumbersAreUsedThanTheShardRemembers() throws {
    let layout = try #require(ShardLayout(mapping: .slots, shardCount: 1))
    var queue = RestoreQueue(layout, [Self.states[0]], isReplacing: false, entryBytes: 1)
    fill(&queue)
    _ = try send(&queue, in: layout) { $0.done($1, RestoreCounts(stored: 1, expired: 0)) }
    #expect(queue.totals.keys == 512 && queue.mustSave)
    queue.saved()
    _ = try send(&queue, in: layout) { $0.done($1, RestoreCounts(stored: 1, expired: 0)) }
    #expect(queue.isEmpty)
  }

  @Test func memoryIsBounded() throws {
    var queue = RestoreQueue(
      try #require(ShardLayout(mapping: .slots, shardCount: 4_096)),
      (0..<4_096).map { _ in Self.states[0] }, isReplacing: false)
    let value = [UInt8](repeating: 7, count: 64 << 10)
    var number = 0
    while queue.wantsKeys {
      queue.add(key: Array("\(number)".utf8), value: value, version: 1, deadline: 0)
      number += 1
    }
    let most = RestoreQueue.openBytesMax + RestoreQueue.cutBytesMax + RestoreQueue.entryBytes
    #expect(number * value.count <= most + value.count)
  }

  @Test func damagedProgressIsNoneAndNeverTraps() {
    let bytes = ProgressFormat.encode(Self.states)
    #expect(ProgressFormat.decode(bytes, shardCount: 8) == Self.states)
    #expect(ProgressFormat.decode(bytes, shardCount: 7) == nil)
    for length in bytes.indices {
      #expect(ProgressFormat.decode(Array(bytes[..<length]), shardCount: 8) == nil)
    }
    for bit in 0..<bytes.count * 8 {
      var damaged = bytes
      damaged[bit / 8] ^= 1 << UInt8(bit % 8)
      #expect(ProgressFormat.decode(damaged, shardCount: 8) == nil)
    }
  }

  /// What was stored may be gone since, by FLUSHALL or with the whole cluster.
  @Test func lossOfWhatWasStoredIsSeen() {
    func ticket(changes: UInt64, keys: Int) -> RestoreTicket {
      RestoreTicket(session: SessionID(issued: 1, nonce: 1), changes: changes, keys: keys)
    }
    var state = ShardRestore(ticket: ticket(changes: 100, keys: 10))
    state.totals.stored = 50
    #expect(state.isThere(ticket(changes: 150, keys: 60), isReplacing: false))
    // Clients removed 20, or some more entries were stored.
    #expect(state.isThere(ticket(changes: 170, keys: 40), isReplacing: false))
    #expect(state.isThere(ticket(changes: 170, keys: 80), isReplacing: false))
    #expect(state.isThere(ticket(changes: 150, keys: 50), isReplacing: true))
    #expect(!state.isThere(ticket(changes: 150, keys: 10), isReplacing: true), "FLUSHALL")
    #expect(!state.isThere(ticket(changes: 150, keys: 0), isReplacing: false), "FLUSHALL")
    #expect(!state.isThere(ticket(changes: 0, keys: 0), isReplacing: false), "another cluster")
  }
}
