import KVKeyspace
import KVRDB
import KVRedisCommands
import KVSavedShards
import KVShardCommands
import KVShardMap

/// Values of all types, in the forms that clients and files can give to the store.
enum ValueSamples {
  private static func text(_ text: String) -> [UInt8] { Array(text.utf8) }

  private static let stream: RDBStream = {
    var stream = RDBStream()
    stream.entries = (1...3).map { .init(.init($0, 1), [text("field"), text("value")]) }
    (stream.last, stream.added) = (.init(4, 0), 5)
    var group = RDBStream.Group(text("g"), last: .init(2, 1), read: 2)
    group.consumers = [.init(text("c"), seen: 9), .init(text("d"), seen: 8)]
    group.pending = [.init(.init(1, 1), consumer: text("c"), time: 7, count: 1)]
    stream.groups = [group]
    return stream
  }()

  /// Under keys of one shard.
  static let values: [(key: String, value: RDBValue)] = [
    ("0T", .string(text("text"))),
    // A HyperLogLog: one register is 5.
    ("0P", .string(text("HYLL") + [1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x80, 0x90, 0x7F, 0xFE])),
    ("0H", .hash([.init(text("a"), text("1")), .init(text("b"), text("2"))])),
    ("0L", .list([text("a"), text("b"), text("a")])),
    ("0S", .set([text("a"), text("b"), text("-7")])),
    ("0Z", .sortedSet([.init(text("a"), -1.5), .init(text("b"), .infinity)])),
    ("0X", .stream(stream)),
  ]

  /// An entry that stores the values as RESTORE does.
  static let storeEntry: [UInt8] = {
    let commands = values.compactMap { key, value in
      KeyedCommand([
        text("RESTORE"), text(key), text("0"), RDBPayload.bytes(value), text("REPLACE"),
      ])
    }
    return ShardCommand.encode(.commands(KeyedCommands(commands)))
  }()

  /// An entry that restores the values from a backup, with more elements for each collection.
  static func entry(_ ticket: RestoreTicket) -> [UInt8] {
    var keys = RestoredKeys.Builder()
    keys.add(key: text("0x"), value: [1, 2, 3], version: 9, deadline: 0)
    keys.add(key: text("0y"), value: [], version: 1 << 33, deadline: 90_000)
    for (key, value) in values {
      let parts = PortableParts(value)
      keys.add(key: text(key), value: parts.value, version: 5, deadline: 0, kind: parts.kind)
      guard parts.kind != .string else { continue }
      var count = HeldShard.elementCount(ofPart: parts.value)
      for part in parts.kind == .stream ? (parts.more + parts.deadlines) : [parts.value] {
        keys.add(
          key: text(key), value: part, version: 5, deadline: 0, kind: parts.kind, before: count)
        count += HeldShard.elementCount(ofPart: part)
      }
    }
    return keys.entry(ticket, number: 2, first: 1, isReplacing: true)
  }

  /// The same in a tracked restore, which stages the collections and leaves the last unfinished.
  static func trackedEntry(_ ticket: RestoreTicket) -> [UInt8] {
    var keys = RestoredKeys.Builder(isTracked: true)
    for (key, value) in values {
      let parts = PortableParts(value)
      let more = parts.kind == .stream ? parts.more : parts.kind == .string ? [] : [parts.value]
      var count: Int?
      for (place, part) in ([parts.value] + more).enumerated() {
        keys.add(
          key: text(key), value: part, version: 5, deadline: 0, kind: parts.kind, before: count,
          isContinued: place < more.count)
        count = (count ?? 0) + part.withUnsafeBytes(ShardDigest.elements)
      }
    }
    keys.add(
      key: text("0x"), value: [0, 1, 0, 0], version: 1, deadline: 0, kind: .list, isContinued: true)
    return keys.entry(
      ticket, number: 3, first: 1, isReplacing: true,
      tracking: RestoredKeys.Tracking(ShardID(0), id: 7, databases: 1))
  }

  /// Types and values as RDB files have them: those that are written here, and older and packed
  /// encodings.
  static let payloads: [[UInt8]] =
    values.map { RDBPayload.bytes($0.value).dropLast(10) } + [
      // Compressed: 40 times the same letter.
      [0, 0xC3, 5, 40, 0, 0x61, 0xE0, 30, 0],
      // Numbers as strings in a list.
      [1, 3, 0xC0, 0xFF, 0xC1, 0, 1, 0xC2, 0, 0, 0, 1],
      // Scores as texts.
      [3, 2, 1, 0x61, 3, 0x31, 0x2E, 0x35, 1, 0x62, 254],
      // A zipmap, a ziplist with a text and numbers, an intset, and listpacks.
      [9, 8, 1, 1, 0x61, 2, 0, 0x31, 0x32, 0xFF],
      [10, 19, 19, 0, 0, 0, 15, 0, 0, 0, 3, 0, 0, 1, 0x61, 3, 0xF3, 2, 0xFE, 9, 0xFF],
      [11, 12, 2, 0, 0, 0, 2, 0, 0, 0, 1, 0, 2, 0],
      [16, 12, 12, 0, 0, 0, 2, 0, 0x81, 0x61, 2, 5, 1, 0xFF],
      [18, 1, 2, 12, 12, 0, 0, 0, 2, 0, 0x81, 0x61, 2, 5, 1, 0xFF],
      // A hash with deadlines of fields, and a value of a module.
      [24, 9, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 0x61, 1, 0x62],
      [7, 9, 2, 5, 4, 0, 0, 0, 0, 0, 0, 0, 0, 5, 1, 0x61, 0],
      // A hash whose field expires in the year 2039.
      [24, 0, 0, 0, 0, 0, 2, 0, 0, 2, 1, 1, 0x61, 1, 0x62, 0, 1, 0x62, 1, 0x63],
    ]

  /// Commands that read and change a key, whatever type it has. Texts are so long that a small
  /// collection becomes a large one.
  private static let uses: [String] = {
    let long = String(repeating: "l", count: 300)
    return [
      "GET k", "DUMP k", "OBJECT ENCODING k", "MEMORY USAGE k", "SORT k ALPHA",
      "PFCOUNT k", "PFADD k x", "PFMERGE k k", "GEOPOS k a b", "GEODIST k a b", "GEOHASH k a",
      "GEOSEARCH k FROMMEMBER a BYRADIUS 9000 km WITHHASH WITHDIST", "BITFIELD k INCRBY u9 3 5",
      "HGETALL k", "HRANDFIELD k -3", "HSCAN k 0", "HDEL k a", "HSET k c \(long) d \(long)",
      "HPEXPIRE k 5000 FIELDS 2 b c", "HTTL k FIELDS 2 a b", "HGETEX k PERSIST FIELDS 1 a",
      "HSET k e \(long) f \(long) g \(long)", "HDEL k b c d", "LRANGE k 0 -1",
      "LINSERT k BEFORE a \(long)", "LPUSH k \(long) \(long)", "RPUSH k \(long) \(long)",
      "LREM k 0 a", "LPOP k 3", "LTRIM k 1 -2", "SMEMBERS k", "SRANDMEMBER k 2",
      "SADD k c\(long) d\(long) e\(long) f\(long)", "SPOP k 2", "SREM k a b c\(long)",
      "ZRANGE k 0 -1 WITHSCORES", "ZRANK k a", "ZADD k 3 c\(long) 4 d\(long) 5 e\(long)",
      "ZADD k 1 a 2 f\(long)", "ZRANGEBYLEX k - +", "ZPOPMIN k 2", "ZREM k a b",
      "XRANGE k - +", "XINFO STREAM k FULL", "XADD k * f \(long)", "XADD k * f \(long)",
      "XREADGROUP GROUP g c STREAMS k >", "XPENDING k g - + 9", "XACK k g 1-1 2-1",
      "XAUTOCLAIM k g d 0 0", "XGROUP DELCONSUMER k g c", "XDEL k 1-1", "XTRIM k MAXLEN 1",
      "COPY k \(copy)", "DEL k",
    ]
  }()

  private static let copy = "0copy"

  /// An entry that uses all keys of ``values`` and a few others.
  static let useEntry: [UInt8] = {
    var commands: [KeyedCommand] = []
    for key in values.map(\.key) + ["0b", "0h", "0l", "1s", "1z", "2x"] {
      for use in uses {
        let words = use.split(separator: " ").map { text($0 == "k" ? key : String($0)) }
        if let command = KeyedCommand(words) { commands.append(command) }
      }
    }
    return ShardCommand.encode(.commands(KeyedCommands(commands)))
  }()
}
