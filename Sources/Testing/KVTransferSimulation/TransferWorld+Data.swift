import KVClerk
import KVEtcdMessages
import KVRDB
import KVRESP
import KVRedisCommands
import KVShardMap
import KVSimulation
import KVStoreRequests
import KVTransfers

/// All that clients can read of a cluster.
struct ClusterContents {
  struct Key: Equatable {
    var value: RDBValue
    let deadline: RESPReply
  }

  var keys: [String: Key] = [:]
  /// The keys of the namespace with their values and revisions, as etcd's messages.
  var namespace: [[UInt8]] = []
  var scripts: Set<RESPReply> = []
}

/// Random data, and a reader that uses only the commands of clients.
extension TransferWorld {
  /// A hash of several parts.
  static let largeHash = "users"
  /// A deadline in milliseconds that no run reaches.
  private static let late = "9000000000000"

  /// Creates, replaces and deletes keys of all types in two databases.
  func change(keys count: Int) throws {
    for _ in 0..<count {
      let key = (random.chance(0.2) ? "\0db3\0" : "") + "key\(random.next(in: 0..<100))"
      try ask(["DEL", key])
      try store(key, type: random.next(in: 0..<9), isLarge: random.chance(0.05))
      if random.chance(0.2) { try ask(["PEXPIREAT", key, Self.late]) }
    }
    try store(Self.largeHash, type: 0, isLarge: true)
    let puts = (0..<random.next(in: 0...2) * 25).map { _ in
      var (put, operation) = (PutRequest(), RequestOp())
      (put.key, put.value) = (Array(text(4).utf8), Array(text(1_000).utf8))
      operation.put = put
      return NamespaceOperation.keys(operation)
    }
    if !puts.isEmpty { _ = try askNamespace(puts) }
    let script = ScriptCommand.load(Array("get,\(text(4))".utf8))
    for shard in try lab.query().shardOfEachGroup {
      try insist(on: .keyspace(.scripts(script), of: shard)) { $0 == .elsewhere ? nil : () }
    }
  }

  private func text(_ padding: Int) -> String {
    "\(random.next(in: 0..<1_000_000))" + String(repeating: "x", count: padding)
  }

  private func store(_ key: String, type: Int, isLarge: Bool) throws {
    let values = (0..<(isLarge ? random.next(in: 35...90) : random.next(in: 1...5))).map { _ in
      text(isLarge ? 1_000 : random.next(in: 0...200))
    }
    let pairs = values.enumerated().flatMap { ["\($0)", $1] }
    switch type {
    case 0:
      try ask(["HSET", key] + pairs)
      if random.chance(0.5) { try ask(["HPEXPIREAT", key, Self.late, "FIELDS", "2", "0", "2"]) }
    case 1: try ask(["RPUSH", key] + values)
    case 2: try ask(["SADD", key] + values)
    case 3: try ask(["ZADD", key] + pairs)
    case 4:
      try ask(["XGROUP", "CREATE", key, "group", "0", "MKSTREAM"])
      for value in values.dropFirst() { try ask(["XADD", key, "*", "field", value]) }
      try ask(["XREADGROUP", "GROUP", "group", "reader", "COUNT", "2", "STREAMS", key, ">"])
    case 5: break
    default: try ask(["SET", key, values.joined()])
    }
  }

  func read() throws -> ClusterContents {
    var contents = ClusterContents()
    for shard in 0..<layout.shardCount {
      let names = try insist(on: .keyspace(.matching(Array("*".utf8)), of: ShardID(shard))) {
        if case .keys(let names) = $0 { names } else { nil }
      }
      for key in names.map({ String(decoding: $0, as: UTF8.self) }) {
        guard case .bulk(let payload) = try ask(["DUMP", key]) else { continue }
        contents.keys[key] = ClusterContents.Key(
          value: Self.sorted(try RDBPayload.value(payload)),
          deadline: try ask(["PEXPIRETIME", key]))
      }
    }
    contents.scripts = try insist(on: .keyspace(.scripts(.all), of: ShardID(0))) {
      if case .scripts(.array(let texts)) = $0 { Set(texts) } else { nil }
    }
    var (range, operation) = (RangeRequest(), RequestOp())
    (range.key, range.rangeEnd) = ([0], [0])
    operation.range = range
    contents.namespace = try RangeResponse(protobuf: askNamespace([.keys(operation)])).keys.map(
      \.protobuf)
    return contents
  }

  private func askNamespace(_ operations: [NamespaceOperation]) throws -> [UInt8] {
    let work = NamespaceRequest(.standard, operations).encoded()
    let outcome = try client.outcome(
      of: .redis(layout.shard(of: NamespaceName.standard.key), work: work, isWrite: false))
    guard case .reply(.redis(let bytes)) = outcome,
      case .response(let response)? = try NamespaceResult.decoded(bytes).first?.outcome
    else { throw LabFailure("the namespace answers \(outcome)") }
    return response
  }

  private static func sorted(_ value: RDBValue) -> RDBValue {
    switch value {
    case .set(let members): .set(members.sorted { $0.lexicographicallyPrecedes($1) })
    case .hash(let fields): .hash(fields.sorted { $0.name.lexicographicallyPrecedes($1.name) })
    default: value
    }
  }
}
