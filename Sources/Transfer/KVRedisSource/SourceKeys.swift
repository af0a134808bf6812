import KVBasics
import KVEventLoop
import KVLiveCopy
import KVRDB
import KVRESP
import KVRedisCommands
import KVShardMap

/// Reads the keys of a source for a comparison. Keys have the names under which the cluster stores
/// them.
package struct SourceKeys {
  /// The most bytes of values that are requested together.
  private static let batchBytes: Int64 = 8 << 20

  private let masters: [(master: SourceMaster, connection: RedisConnection)]

  package init(_ source: RedisSource) throws(SourceError) {
    masters = try source.masters().map { master throws(SourceError) in
      (master, try source.connect(to: master))
    }
  }

  package var connections: [RedisConnection] { masters.map(\.connection) }

  /// Throws if a server is a replica that is cut off from its master, so that its keys may be old.
  package func checkLinks() throws(SourceError) {
    for connection in connections {
      guard let status = try connection.information("replication")["master_link_status"],
        status != "up"
      else { continue }
      throw SourceError(
        "it is a replica whose link to its master is down, so its keys may be out of date"
      ).at(connection.address)
    }
  }

  /// Calls `body` with all keys, some at a time. A key may come twice.
  package func scan(_ body: ([[UInt8]]) throws -> Void) throws {
    for connection in connections {
      let names: [String] = try connection.information("keyspace").keys.sorted()
      for database in names.compactMap({ $0.hasPrefix("db") ? Int($0.dropFirst(2)) : nil }) {
        guard database < DatabaseNames.count else {
          throw SourceError(
            "it has keys in database \(database), and the cluster has only \(DatabaseNames.count)",
            isPermanent: true
          ).at(connection.address)
        }
        var cursor: String = "0"
        repeat {
          try connection.ask("SELECT", "\(database)")
          guard case .array(let parts) = try connection.ask("SCAN", cursor, "COUNT", "2000"),
            parts.count == 2,
            case (.bulk(let next), .array(let keys)) = (parts[0], parts[1])
          else {
            throw SourceError("its answer to SCAN is malformed", isPermanent: true).at(
              connection.address)
          }
          cursor = String(decoding: next, as: UTF8.self)
          try body(
            keys.compactMap {
              if case .bulk(let name) = $0 { DatabaseNames.prefix(database) + name } else { nil }
            })
        } while cursor != "0"
      }
    }
  }

  /// The code of the libraries of functions at all masters; `nil`: one does not tell it.
  package func libraries() throws(SourceError) -> Set<[UInt8]>? {
    var all: Set<[UInt8]> = []
    for connection in connections {
      guard case .bulk(let payload) = try connection.attempt(["FUNCTION", "DUMP"]),
        let codes = RDBPayload.libraries(payload)
      else { return nil }
      all.formUnion(codes)
    }
    return all
  }

  /// Those of these keys that the source does not have.
  package func missing(_ keys: [[UInt8]]) throws -> [[UInt8]] {
    var found: [[UInt8]] = []
    try forEachPart(of: keys) { connection, part in
      try connection.send(part.map { [Array("EXISTS".utf8), $0.name] })
      for key in part
      where try connection.checked(try connection.reply(), to: "EXISTS") == .integer(0) {
        found.append(keys[key.place])
      }
    }
    return found
  }

  package func digests(of keys: [[UInt8]]) throws -> [KeyDigest] {
    var digests: [KeyDigest?] = Array(repeating: nil, count: keys.count)
    try forEachPart(of: keys) { connection, part in
      // DUMP of a huge key would hold the server up. A server that refuses to say has none.
      try connection.send(part.map { [Array("MEMORY".utf8), Array("USAGE".utf8), $0.name] })
      var (batches, room): ([[Key]], Int64) = ([], 0)
      for key in part {
        let size: Int64 = if case .integer(let bytes) = try connection.reply() { bytes } else { 0 }
        guard size <= Limits.payloadBytesMax else { continue }
        if room <= 0 { (batches, room) = (batches + [[]], Self.batchBytes) }
        batches[batches.count - 1].append(key)
        room -= max(0, size)
      }
      for batch in batches {
        try connection.send(
          batch.flatMap { [[Array("DUMP".utf8), $0.name], [Array("PEXPIRETIME".utf8), $0.name]] })
        let now: UInt64 = Loop.now().wall
        for key in batch {
          let dump: RESPReply = try connection.checked(try connection.reply(), to: "DUMP")
          let deadline: RESPReply = try connection.checked(
            try connection.reply(), to: "PEXPIRETIME")
          digests[key.place] = KeyDigest(dump: dump, deadline: deadline, now: now)
        }
      }
      for key in part where digests[key.place] == nil {
        digests[key.place] = try PagedDigest.of(key.name) { command in
          try connection.send([command])
          return try connection.reply()
        }
      }
    }
    return digests.compactMap(\.self)
  }

  /// The position of a key in a list, and its name in its database.
  private typealias Key = (place: Int, name: [UInt8])

  /// Calls `body` with the keys of each master and database, which is selected then.
  private func forEachPart(
    of keys: [[UInt8]], _ body: (RedisConnection, [Key]) throws -> Void
  ) throws {
    var parts: [Int: [Key]] = [:]
    for (place, key) in keys.enumerated() {
      let (database, name): (Int, [UInt8]) = DatabaseNames.split(key)
      let slot: Int = ShardLayout.slot(of: name)
      let master: Int = masters.firstIndex { $0.master.has(slot: slot) } ?? 0
      parts[master * DatabaseNames.count + database, default: []].append((place, name))
    }
    for (number, part) in parts.sorted(by: { $0.key < $1.key }) {
      let connection: RedisConnection = masters[number / DatabaseNames.count].connection
      try connection.ask("SELECT", "\(number % DatabaseNames.count)")
      try body(connection, part)
    }
  }
}
