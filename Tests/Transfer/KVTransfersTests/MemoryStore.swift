import KVBasics
import KVDataCommands
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap
import KVStoreRequests
import ShardKV

struct StoredString: Hashable {
  var bytes: [UInt8]
  /// Milliseconds since 1970.
  var deadline: Int64?

  init(_ bytes: [UInt8], deadline: Int64? = nil) {
    self.bytes = bytes
    self.deadline = deadline
  }
}

/// Keys in memory that are asked in the words of the command line, as a group answers them.
struct MemoryStore {
  var keys: [[UInt8]: StoredString] = [:]
  /// Milliseconds since 1970.
  var now: Int64 = 1_763_697_600_000
  /// A value with so many bytes is the last reply in its answer.
  var answerBytes = Int.max
  let layout: ShardLayout

  init(_ layout: ShardLayout) { self.layout = layout }

  /// Takes the request as the bytes that it is sent as.
  mutating func answer(_ request: StoreRequest) throws -> StoreResult {
    let result: StoreResult
    switch try StoreRequest(encoded: request.encoded()) {
    case .commands(let commands):
      var isFull = false
      result = .commands(
        commands.map { command in
          if isFull { return .later }
          let reply = execute(command)
          if case .bulk(let value) = reply { isFull = value.count >= answerBytes }
          return .reply(reply)
        })
    case .multiExec(let transaction):
      result = .multiExec(.result(.applied(transaction.commands.map { execute($0) })))
    case .keyspace(let question):
      guard case .scan(let after, let looks, let pattern) = question.topic else {
        return .elsewhere
      }
      result = scan(question.shards, after, looks, pattern.map { GlobPattern($0) })
    case .nativeTransaction, .versions, .values, .backup, .restore, .observe: return .elsewhere
    }
    return try StoreResult(encoded: result.encoded())
  }

  private mutating func execute(_ command: KeyedCommand) -> RESPReply {
    let time = UInt64(now)
    var store = ScratchStore()
    for key in command.keys {
      guard let old = keys[key] else { continue }
      store.put(key, old.bytes, deadline: UInt64(old.deadline ?? 0), now: time)
    }
    let reply = store.run(command, now: time)
    for key in command.keys {
      keys[key] = store.content(of: key, now: time).map { value, marks in
        StoredString(value, deadline: marks.deadline == 0 ? nil : Int64(marks.deadline))
      }
    }
    return reply
  }

  private func scan(
    _ shards: Range<Int>, _ after: [UInt8]?, _ looks: Int, _ pattern: GlobPattern?
  ) -> StoreResult {
    let sorted = keys.keys.sorted { $0.lexicographicallyPrecedes($1) }
    let rest = sorted.filter { key in
      shards.contains(layout.shard(of: key).index)
        && after.map { $0.lexicographicallyPrecedes(key) } ?? true
    }
    let page = rest.prefix(looks)
    let next = rest.count >= looks ? page.last : nil
    return .scanned(
      page.filter { pattern?.matches($0) ?? true },
      next: next.map { ScanPlace(shard: shards.lowerBound, after: $0) })
  }
}

/// Keys and values of all kinds, some that only differ in their ends.
func randomBytes(_ random: inout SeededGenerator, max: Int) -> [UInt8] {
  let alphabets: [[UInt8]] = [
    Array("abc".utf8), Array("\"\\{}*?[]\r\n\t ü€😀".utf8), Array(0...255),
  ]
  let alphabet = alphabets[random.next(in: 0..<alphabets.count)]
  return (0..<random.next(in: 0..<max)).map { _ in alphabet[random.next(in: 0..<alphabet.count)] }
}
