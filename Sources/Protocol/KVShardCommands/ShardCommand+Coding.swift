import KVBasics
import KVEtcdMessages
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVSessions
import KVShardMap

extension ShardCommand {
  enum Tag: UInt8 {
    case write = 1
    case adopt = 2
    case installChunk = 3
    case deleteShard = 4
    case confirmDeleted = 5
    case commands = 6
    case multiExec = 7
    case flush = 8
    case lend = 9
    case endLending = 10
    case stage = 11
    case unstage = 12
    case restore = 13
    case scripted = 14
    case forgetScripts = 15
    case nativeTransaction = 16
    case lock = 17
    case commit = 18
    case resolve = 19
    case forget = 20
    case raiseRevisions = 21
    case notify = 22
    case flushDatabase = 23
    case swapDatabases = 24
    case deleteLibrary = 25
    case adoptKeeping = 26
    case startEmpty = 27
    case reroute = 28
    case follow = 29
    case evict = 30
    case part = 31
    case finishParts = 32
    case dropParts = 33
    case lockAtTime = 34
    case writes = 35
    case firstPart = 36
    case lockShards = 37
    case commitUnlocked = 38
    case followDated = 39
    case suspendExpiry = 40
    case namespace = 41
    case share = 42

    /// The feature level that a program needs to read the command, unless the entry names it.
    var level: FeatureLevel {
      switch self {
      case .lend, .endLending, .stage, .unstage: .shardCopies
      case .restore: .restores
      case .nativeTransaction: .nativeTransactions
      case .raiseRevisions: .uniqueRevisions
      case .scripted, .forgetScripts, .deleteLibrary: .scripts
      case .notify: .keyspaceEvents
      case .flushDatabase, .swapDatabases: .databases
      case .adoptKeeping, .startEmpty, .reroute: .givingUpData
      case .follow, .evict: .eviction
      case .part, .finishParts, .dropParts: .largeValues
      case .lock, .commit, .resolve, .forget: .crossGroupTransactions
      case .lockAtTime: .transactionTime
      case .writes: .sharedNativeWrites
      case .firstPart: .announcedParts
      case .lockShards: .atomicFlushes
      case .commitUnlocked: .optimisticCommits
      case .followDated: .datedEviction
      case .suspendExpiry: .suspendedExpiry
      case .namespace: .namespaces
      case .share: .sharedState
      default: .zero
      }
    }
  }

  /// The first byte of entries for which ``Tag/level`` is the feature level.
  static let version: UInt8 = 2
  /// The first byte of entries that name the feature level that they need in the second. In these,
  /// commands may have keys of several shards, and name their database.
  static let leveledVersion: UInt8 = 3
  /// The version of the parser for the arguments of Redis commands. They are parsed when they are
  /// applied, so each entry names its version, in case there will be another.
  static let dialect: UInt8 = 1
  /// The same parser, for commands that are no uses of their keys.
  static let untouchedDialect: UInt8 = 2
  /// The first one, followed by ``KeyedCommands/scriptTime``.
  static let timedDialect: UInt8 = 3

  /// - Parameter rules: the feature level whose rules the commands follow, which is the group's
  ///   (``ShardGroupMachine/rules``).
  package static func encode(_ command: ShardCommand, rules: FeatureLevel = .zero) -> [UInt8] {
    var writer = ByteWriter()
    if case .write(_, let key, let operation) = command {
      writer.reserve(key.count + operation.byteCount + 64)
    }
    switch command {
    case .commands(_, spansShards: true), .multiExec(_, spansShards: true), .nativeTransaction,
      .raiseRevisions, .scripted, .forgetScripts, .notify, .flushDatabase, .swapDatabases,
      .deleteLibrary, .locks, .writes, .suspendExpiry, .namespace:
      writer.leveledVersion(rules)
    case .share: writer.leveledVersion(max(rules, .sharedState))
    case .write where rules.allowsLargeValues: writer.leveledVersion(rules)
    default: writer.u8(version)
    }
    switch command {
    case .write(let id, let key, let operation):
      writer.u8(Tag.write.rawValue)
      writer.writeID(id)
      writer.blob(key)
      writer.writeOperation(operation)
    case .writes(let writes): writer.nativeWrites(writes)
    case .adopt(let configuration):
      writer.u8(Tag.adopt.rawValue)
      writer.configuration(configuration)
    case .adoptKeeping, .startEmpty, .reroute: writer.withoutSource(command)
    case .installChunk(let shard, let left, let bytes):
      writer.u8(Tag.installChunk.rawValue)
      writer.reserve(bytes.count + 32)
      writer.shardID(shard)
      writer.configNumber(left)
      writer.blob(bytes)
    case .deleteShard(let shard, let left):
      writer.migration(Tag.deleteShard.rawValue, shard, left)
    case .confirmDeleted(let shard, let left):
      writer.migration(Tag.confirmDeleted.rawValue, shard, left)
    case .commands(let commands, let spansShards):
      writer.u8(Tag.commands.rawValue)
      writer.dialect(spansShards, isTouching: commands.isTouching || !rules.allowsUntouchedKeys)
      writer.keyedCommands(commands)
    case .multiExec(let transaction, let spansShards):
      writer.u8(Tag.multiExec.rawValue)
      writer.dialect(
        spansShards, isTouching: transaction.commands.isTouching || !rules.allowsUntouchedKeys)
      writer.conditions(transaction.conditions)
      writer.keyedCommands(transaction.commands)
    case .nativeTransaction(let request):
      writer.u8(Tag.nativeTransaction.rawValue)
      writer.dialect(true)
      writer.numberedTransaction(request)
    case .flush(let shards): writer.shards(Tag.flush.rawValue, shards)
    case .lend(let shard, let ticket): writer.copy(Tag.lend.rawValue, shard, ticket)
    case .endLending(let shard, let ticket): writer.copy(Tag.endLending.rawValue, shard, ticket)
    case .stage(let shard, let source, let ticket):
      writer.copy(Tag.stage.rawValue, shard, ticket)
      writer.groupID(source)
    case .unstage(let shard, let ticket): writer.copy(Tag.unstage.rawValue, shard, ticket)
    case .restore(let keys): return keys.entry
    case .follow(let policies, let changedAt):
      writer.u8(changedAt > 0 ? Tag.followDated.rawValue : Tag.follow.rawValue)
      writer.evictionPolicies(policies)
      if changedAt > 0 { writer.varint(changedAt) }
    case .evict(let keys): writer.evictedKeys(Tag.evict.rawValue, keys)
    case .parts(let step): writer.step(step)
    case .locks(let step): writer.lockStep(step)
    case .raiseRevisions, .scripted, .forgetScripts, .flushDatabase, .deleteLibrary, .swapDatabases,
      .notify, .suspendExpiry, .namespace, .share:
      encodeLeveled(command, into: &writer)
    }
    return writer.bytes
  }

  /// Commands that exist from level 4 on.
  private static func encodeLeveled(_ command: ShardCommand, into writer: inout ByteWriter) {
    switch command {
    case .raiseRevisions(let shards, let least):
      writer.shards(Tag.raiseRevisions.rawValue, shards)
      writer.varint(least)
    case .suspendExpiry(let shards, let isOn):
      writer.shards(Tag.suspendExpiry.rawValue, shards)
      writer.u8(isOn ? 1 : 0)
    case .scripted(let writes):
      writer.u8(Tag.scripted.rawValue)
      writer.dialect(true)
      writer.scriptWrites(writes)
    case .forgetScripts: writer.u8(Tag.forgetScripts.rawValue)
    case .flushDatabase(let database, let shards):
      writer.shards(Tag.flushDatabase.rawValue, shards)
      writer.varint(database)
    case .deleteLibrary(let name):
      writer.u8(Tag.deleteLibrary.rawValue)
      writer.u8(name == nil ? 0 : 1)
      writer.blob(name ?? [])
    case .share(let change, let shards):
      writer.shards(Tag.share.rawValue, shards)
      writer.sharedChange(change)
    case .swapDatabases(let one, let other):
      writer.u8(Tag.swapDatabases.rawValue)
      writer.varint(one)
      writer.varint(other)
    case .notify(let letters):
      writer.u8(Tag.notify.rawValue)
      writer.text(letters)
    case .namespace(let request, let historyMax):
      writer.u8(Tag.namespace.rawValue)
      request.write(into: &writer)
      writer.varint(historyMax)
      if let id = request.id { writer.writeID(id) }
    default: invariant(false, "\(command) is older")
    }
  }

  /// The feature level whose rules the commands of an entry follow.
  package static func rules(of payload: [UInt8]) -> FeatureLevel {
    payload.count > 1 && payload[0] == leveledVersion ? FeatureLevel(rawValue: payload[1]) : .zero
  }

  /// Refuses commands that a program of this level does not know.
  /// - Parameter range: where the entry is, if the bytes contain more.
  package static func decode(
    _ bytes: [UInt8], in range: Range<Int>? = nil, level: FeatureLevel
  ) throws(ByteError) -> ShardCommand {
    var reader = range.map { ByteReader(bytes, in: $0) } ?? ByteReader(bytes)
    let (tag, isLeveled) = try readHead(&reader, level)
    let command: ShardCommand
    switch tag {
    case .write:
      command = .write(
        try reader.writeID(), key: try reader.blob("key"), try reader.writeOperation())
    case .writes: command = .writes(try reader.nativeWrites())
    case .adopt: command = .adopt(try reader.configuration())
    case .adoptKeeping, .startEmpty, .reroute: command = try reader.withoutSource(tag)
    case .installChunk:
      command = .installChunk(
        try reader.shardID("shard"), left: try reader.configNumber("fence"),
        bytes: try reader.blob("chunk"))
    case .deleteShard, .confirmDeleted:
      let (shard, left) = (try reader.shardID("shard"), try reader.configNumber("fence"))
      command =
        tag == .deleteShard ? .deleteShard(shard, left: left) : .confirmDeleted(shard, left: left)
    case .commands:
      command = .commands(try readCommands(&reader, isLeveled, level), spansShards: isLeveled)
    case .multiExec:
      command = .multiExec(try readTransaction(&reader, isLeveled, level), spansShards: isLeveled)
    case .nativeTransaction:
      try readDialect(&reader, isLeveled)
      command = .nativeTransaction(try reader.numberedTransaction(level))
    case .flush: command = .flush(try reader.shards())
    case .raiseRevisions:
      command = .raiseRevisions(try reader.shards(), above: try reader.lowerHalf("revision"))
    case .suspendExpiry:
      command = .suspendExpiry(try reader.shards(), try reader.count("switch", limit: 1) == 1)
    case .lend, .endLending, .stage, .unstage: command = try reader.copy(tag)
    case .restore:
      if let range { return try decode(Array(bytes[range]), level: level) }
      command = .restore(try RestoredKeys(bytes, &reader, hasKinds: isLeveled))
    case .scripted:
      try readDialect(&reader, isLeveled)
      command = .scripted(try reader.scriptWrites(level))
    case .forgetScripts: command = .forgetScripts
    case .notify: command = .notify(try reader.text("notifications"))
    case .flushDatabase:
      let shards = try reader.shards()
      command = .flushDatabase(try reader.count("database", limit: DatabaseNames.count - 1), shards)
    case .deleteLibrary:
      let isNamed = try reader.u8("name") == 1
      let name = try reader.blob("library")
      command = .deleteLibrary(isNamed ? name : nil)
    case .share:
      let shards = try reader.shards()
      command = .share(try reader.sharedChange(), serving: shards)
    case .swapDatabases:
      let one = try reader.count("database", limit: DatabaseNames.count - 1)
      command = .swapDatabases(
        one, try reader.count("database", limit: DatabaseNames.count - 1))
    case .follow: command = .follow(try reader.evictionPolicies())
    case .followDated:
      command = .follow(try reader.evictionPolicies(), changedAt: try reader.varint("time"))
    case .evict: command = .evict(try reader.evictedKeys())
    case .part, .firstPart, .finishParts, .dropParts: command = .parts(try reader.step(tag))
    case .lock, .lockAtTime, .lockShards, .commit, .commitUnlocked, .resolve, .forget:
      command = .locks(try reader.lockStep(tag, level))
    case .namespace: command = try readNamespace(&reader)
    }
    try reader.finish("command")
    return command
  }

  private static func readNamespace(_ reader: inout ByteReader) throws(ByteError) -> ShardCommand {
    var request: NamespaceRequest = try NamespaceRequest(from: &reader)
    let historyMax: Int = try reader.count("size")
    if !reader.isAtEnd { request.id = try reader.writeID() }
    return .namespace(request, historyMax: historyMax)
  }

  /// The bytes before the keys in an entry that stores keys of a backup.
  /// - Parameter level: from 4 on, the entry names the kind of each value.
  static func headOfRestore(_ level: FeatureLevel) -> [UInt8] {
    (level.usesLeveledFormats ? [leveledVersion, level.rawValue] : [version]) + [
      Tag.restore.rawValue
    ]
  }

  private static func readHead(
    _ reader: inout ByteReader, _ level: FeatureLevel
  ) throws(ByteError) -> (Tag, isLeveled: Bool) {
    let first = try reader.u8("version of command")
    let isLeveled = first == leveledVersion
    let needed = isLeveled ? FeatureLevel(rawValue: try reader.u8("feature level")) : .zero
    guard needed <= level else {
      throw .newer(field: "feature level of \(needed)", offset: reader.offset - 1)
    }
    guard isLeveled || first == version,
      let tag = Tag(rawValue: try reader.u8("kind of command")), tag.level <= level
    else {
      throw .malformed(field: "kind of command", offset: reader.offset)
    }
    return (tag, isLeveled)
  }
}
