import KVBasics
import KVRESP
import KVRedisCommands
import KVSavedShards
import KVShardCommands
import KVShardMap

// The form in bytes between nodes: kind, then fields. The numbers of kinds never change, since
// nodes are upgraded one by one. A node refuses an unknown kind as invalid.

extension StoreRequest {
  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    switch self {
    case .values(let keys): return ValuesRequest(keys: keys).encoded()
    case .nativeTransaction(let request):
      writer.kindOfWork(.transact)
      writer.numberedTransaction(request)
    case .commands(let commands) where commands.waiter != 0:
      writer.kindOfWork(.attemptOfWaiter)
      writer.varint(commands.waiter)
      writer.blob(entry(levelOfForm))
    case .commands, .multiExec, .restore:
      var entry = entry(levelOfForm)
      writer.kindOfWork(keyedCommands?.isAtomic == true ? .atomicRun : .entry)
      writer.varint(entry.count)
      // A long entry has spare capacity, and moving it is faster than filling new memory.
      entry.insert(contentsOf: writer.bytes, at: 0)
      return entry
    case .versions(let keys):
      writer.kindOfWork(.versions)
      writer.blobs(keys)
    case .keyspace(let question):
      writer.kindOfWork(.keyspace)
      writer.varint(question.shards.lowerBound)
      writer.varint(question.shards.upperBound)
      writer.topic(question.topic)
    case .observe(let question):
      writer.kindOfWork(.observe)
      writer.groupRead(question)
    case .backup(let question):
      writer.kindOfWork(question.wantsProof ? .provenBackup : .backup)
      question.write(into: &writer)
    }
    return writer.bytes
  }

  /// The level that the receiver's program must know. Every released one reads the form of level 0,
  /// and refuses that of a level above its own. The receiver chooses the form of its log.
  private var levelOfForm: FeatureLevel {
    if let commands = keyedCommands {
      if commands.runsScript, commands.contains(where: \.hasRules) { return .userRules }
      if !commands.isTouching { return .untouchedKeys }
    }
    return needsHigherLimits ? .largeValues : .zero
  }

  /// The request with the commands of several clients.
  package static func encoded(_ commands: EncodedCommands, _ batching: KeyedCommands.Batching)
    -> [UInt8]
  {
    var writer = ByteWriter(reserving: commands.byteCount + 32)
    writer.kindOfWork(.batch)
    writer.u8(batching.rawValue)
    writer.blob(commands.entry(.zero))
    return writer.bytes
  }

  private static func nonblockingCommands(_ reader: inout ByteReader) throws(ByteError)
    -> KeyedCommands
  {
    let place = try reader.place("commands")
    let entry = try ShardCommand.decode(reader.bytes, in: place, level: .newest)
    guard case .commands(let commands, _) = entry, !commands.isBlocking else {
      throw .malformed(field: "commands", offset: reader.offset)
    }
    return commands
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    switch try reader.kindOfWork() {
    case .entry:
      switch try ShardCommand.decode(bytes, in: try reader.place("commands"), level: .newest) {
      case .commands(let commands, _): self = .commands(commands)
      case .multiExec(let transaction, _): self = .multiExec(transaction)
      case .restore(let keys): self = .restore(keys)
      default: throw .malformed(field: "commands", offset: reader.offset)
      }
    case .attemptOfWaiter:
      let (waiter, place) = (try reader.varint("waiter"), try reader.place("commands"))
      guard
        case .commands(var commands, _) = try ShardCommand.decode(bytes, in: place, level: .newest)
      else { throw .malformed(field: "commands", offset: reader.offset) }
      commands.waiter = waiter
      self = .commands(commands)
    case .batch:
      let batching = KeyedCommands.Batching(rawValue: try reader.u8("kind of batch"))
      var commands = try Self.nonblockingCommands(&reader)
      guard batching == .replies || batching != nil && !commands.isWrite else {
        throw .malformed(field: "kind of batch", offset: reader.offset)
      }
      commands.batching = batching
      self = .commands(commands)
    case .atomicRun:
      var commands = try Self.nonblockingCommands(&reader)
      commands.isAtomic = true
      self = .commands(commands)
    case .observe: self = .observe(try reader.groupRead())
    case .versions: self = .versions(try reader.blobs("keys"))
    case .keyspace:
      let start = try reader.count("first shard", limit: ShardLayout.shardCountMax)
      let end = try reader.count("last shard", limit: ShardLayout.shardCountMax)
      guard start <= end else { throw .malformed(field: "shards", offset: reader.offset) }
      self = .keyspace(KeyspaceQuestion(topic: try Self.topic(&reader), shards: start..<end))
    case .backup: self = .backup(try BackupQuestion(from: &reader))
    case .provenBackup:
      var question = try BackupQuestion(from: &reader)
      question.wantsProof = true
      self = .backup(question)
    case .transact: self = .nativeTransaction(try reader.numberedTransaction(.newest))
    case .values: self = .values(try reader.arguments())
    default: throw reader.wrongKind
    }
    try reader.finish("work")
  }

  private static func topic(_ reader: inout ByteReader) throws(ByteError) -> KeyspaceQuestion.Topic
  {
    switch try reader.u8("kind of question") {
    case 1: return .count
    case 2: return .matching(try reader.blob("pattern"))
    case 3:
      let after = try reader.optionalBlob("key")
      let looks = try reader.count("looks")
      return .scan(after: after, looks: looks, pattern: try reader.optionalBlob("pattern"))
    case 23:
      return .scanDatabaseZero(
        after: try reader.optionalBlob("key"), looks: try reader.count("looks"))
    case 4: return .anyKey
    case 5: return .flush
    case 6:
      let cursor = try reader.u64("cursor")
      let looks = try reader.count("looks")
      return .scanFrom(cursor: cursor, looks: looks, pattern: try reader.optionalBlob("pattern"))
    case 7: return .restoreTicket
    case 20: return .restoreAudit(try reader.u64("restore"))
    case 21:
      return .unchanged(
        UnchangedKeys.Request(
          after: try reader.optionalBlob("key"), through: try reader.optionalBlob("key"),
          since: try reader.varint("change"), prefix: try reader.blob("prefix"),
          isOfDatabaseZero: try reader.u8("database") != 0))
    case 8:
      let least = try reader.varint("revision")
      guard least <= KeyspaceQuestion.leastRevisionMax else {
        throw .malformed(field: "revision", offset: reader.offset)
      }
      return .raiseRevisions(above: least)
    case 9: return .scripts(try reader.scriptCommand())
    case 10: return .notify(try reader.text("notifications"))
    case 12: return .supply(for: RESPRequest(try reader.blobs("command")))
    case 13: return .census(withFields: false)
    case 22: return .census(withFields: true)
    case 16: return .shared(try SharedRequest(from: &reader))
    case 15: return .suspendExpiry(try reader.count("switch", limit: 1) == 1)
    case 14:
      let number = try reader.count("database", limit: DatabaseNames.count)
      return .flushEverywhere(database: number == 0 ? nil : number - 1)
    case 11:
      let number = try reader.count("database", limit: DatabaseNames.count - 1)
      return .database(number, try reader.databaseQuestion())
    default: throw .malformed(field: "kind of question", offset: reader.offset)
    }
  }
}

extension ByteWriter {
  fileprivate mutating func topic(_ topic: KeyspaceQuestion.Topic) {
    switch topic {
    case .count: u8(1)
    case .matching(let pattern):
      u8(2)
      blob(pattern)
    case .scan(let after, let looks, let pattern):
      u8(3)
      optional(after)
      varint(looks)
      optional(pattern)
    case .anyKey: u8(4)
    case .flush: u8(5)
    case .scanFrom(let cursor, let looks, let pattern):
      u8(6)
      u64(cursor)
      varint(looks)
      optional(pattern)
    case .restoreTicket: u8(7)
    case .restoreAudit(let id):
      u8(20)
      u64(id)
    case .unchanged(let request):
      u8(21)
      optional(request.after)
      optional(request.through)
      varint(request.since)
      blob(request.prefix)
      u8(request.isOfDatabaseZero ? 1 : 0)
    case .scanDatabaseZero(let after, let looks):
      u8(23)
      optional(after)
      varint(looks)
    case .raiseRevisions(let least):
      u8(8)
      varint(least)
    case .scripts(let command):
      u8(9)
      scriptCommand(command)
    case .notify(let letters):
      u8(10)
      text(letters)
    case .database(let number, let question):
      u8(11)
      varint(number)
      databaseQuestion(question)
    case .supply(let command):
      u8(12)
      blobs(Array(command))
    case .census(let withFields): u8(withFields ? 22 : 13)
    case .shared(let request):
      u8(16)
      request.write(into: &self)
    case .suspendExpiry(let isOn):
      u8(15)
      u8(isOn ? 1 : 0)
    case .flushEverywhere(let database):
      u8(14)
      varint(database.map { $0 + 1 } ?? 0)
    }
  }

  fileprivate mutating func databaseQuestion(_ question: KeyspaceQuestion.DatabaseQuestion) {
    switch question {
    case .count: u8(1)
    case .anyKey: u8(2)
    case .matching(let pattern):
      u8(3)
      blob(pattern)
    case .scan(let cursor, let looks, let pattern, let kind):
      u8(4)
      u64(cursor)
      varint(looks)
      optional(pattern)
      optional(kind)
    case .flush: u8(5)
    case .swap(let other):
      u8(6)
      varint(other)
    }
  }

  fileprivate mutating func scriptCommand(_ command: ScriptCommand) {
    switch command {
    case .load(let text):
      u8(1)
      blob(text)
    case .exists(let digests):
      u8(2)
      blobs(digests)
    case .flush: u8(3)
    case .kill: u8(4)
    case .text(let digest):
      u8(5)
      blob(digest)
    case .all: u8(6)
    case .loadLibrary(let code, let isReplacing):
      u8(7)
      u8(isReplacing ? 1 : 0)
      blob(code)
    case .dumpLibraries: u8(10)
    case .restoreLibraries(let payload, let policy):
      u8(11)
      u8(policy.rawValue)
      blob(payload)
    case .deleteLibrary(let name):
      u8(8)
      optional(name)
    case .libraries(let pattern, let withCode):
      u8(9)
      u8(withCode ? 1 : 0)
      optional(pattern)
    }
  }

  mutating func blobs(_ list: [[UInt8]]) {
    varint(list.count)
    for bytes in list { blob(bytes) }
  }

  mutating func optional(_ bytes: [UInt8]?) {
    u8(bytes == nil ? 0 : 1)
    if let bytes { blob(bytes) }
  }
}

extension ByteReader {
  private mutating func library() throws(ByteError) -> ScriptCommand {
    let isReplacing = try u8("replacement") == 1
    return .loadLibrary(try blob("library"), isReplacing: isReplacing)
  }

  private mutating func restoredLibraries() throws(ByteError) -> ScriptCommand {
    guard let policy = ScriptCommand.RestorePolicy(rawValue: try u8("policy")) else {
      throw .malformed(field: "policy", offset: offset)
    }
    return .restoreLibraries(try blob("libraries"), policy)
  }

  private mutating func libraries() throws(ByteError) -> ScriptCommand {
    let withCode = try u8("code") == 1
    return .libraries(matching: try optionalBlob("pattern"), withCode: withCode)
  }

  fileprivate mutating func databaseQuestion() throws(ByteError)
    -> KeyspaceQuestion.DatabaseQuestion
  {
    switch try u8("question about a database") {
    case 1: return .count
    case 2: return .anyKey
    case 3: return .matching(try blob("pattern"))
    case 4:
      return .scan(
        cursor: try u64("cursor"), looks: try count("looks"),
        pattern: try optionalBlob("pattern"), kind: try optionalBlob("kind"))
    case 5: return .flush
    case 6: return .swap(with: try count("database", limit: DatabaseNames.count - 1))
    default: throw .malformed(field: "question about a database", offset: offset)
    }
  }

  fileprivate mutating func scriptCommand() throws(ByteError) -> ScriptCommand {
    switch try u8("command about scripts") {
    case 1: .load(try blob("script"))
    case 2: .exists(try blobs("scripts"))
    case 3: .flush
    case 4: .kill
    case 5: .text(try blob("script"))
    case 6: .all
    case 7:
      try library()
    case 8: .deleteLibrary(try optionalBlob("library"))
    case 9: try libraries()
    case 10: .dumpLibraries
    case 11: try restoredLibraries()
    default: throw .malformed(field: "command about scripts", offset: offset)
    }
  }
}
