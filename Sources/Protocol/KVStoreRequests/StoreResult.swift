import KVBasics
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVSavedShards
import KVShardCommands
import KVShardMap

/// The result of a request.
package enum StoreResult: Hashable, Sendable {
  case commands([CommandOutcome])
  case multiExec(TransactionOutcome)
  case nativeTransaction(TransactAnswer)
  case versions([UInt64?])
  /// What keys contained at one moment, in the order of the request.
  case values([FoundKey])
  case count(Int)
  /// `nil`: the keys have too many bytes.
  case keys([[UInt8]]?)
  case scanned([[UInt8]], next: ScanPlace?)
  /// The result of a scan with a cursor. `next` is the cursor with which it continues; `nil`: all
  /// requested shards are done.
  case scannedFrom([[UInt8]], next: UInt64?)
  /// It is no longer known where the cursor continues.
  case cursorLost
  /// The request was carried out, and has no other result.
  case ok
  case restore(RestoreAnswer)
  /// The receiver does not serve all of the shards.
  case elsewhere
  indirect case backup(BackupAnswer)
  indirect case unchanged(UnchangedKeys)
  /// The answer of one group, which the front combines with others or passes on.
  case scripts(RESPReply)
  /// The answer to the first command is long, and the node at this address has it for an
  /// ``AnswerPartRequest``. The other commands must be requested again.
  case longAnswer(ticket: UInt64, address: String)
  case prepared(Prepared)
  case outcome(TransactionState)
  indirect case observed(GroupReadAnswer)
  indirect case changes(KeyChanges)
  case census([InfoFacts.Database])
  indirect case shared(SharedReply)

  private static let backupKind: UInt8 = 12

  /// Whether these bytes are a piece of a backup.
  package static func isOfBackup(_ bytes: [UInt8]) -> Bool { bytes.first == backupKind }

  /// Whether it only says that the answer would be too long.
  package var isTooLong: Bool {
    switch self {
    case .keys(nil): true
    case .commands(let outcomes):
      if case .reply(let reply)? = outcomes.first { reply.isTooLong } else { false }
    default: false
    }
  }

  /// One reply per executed command. The last ones are missing if the shard moves or the replies
  /// get too large.
  package var replies: [RESPReply] {
    guard case .commands(let outcomes) = self else { return [] }
    return outcomes.prefix { if case .reply = $0 { true } else { false } }.compactMap {
      if case .reply(let reply) = $0 { reply } else { nil }
    }
  }
}

extension CommandError {
  /// Redis' answer while a script runs for too long.
  package static let scriptBusy = CommandError(
    "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.")

  package static let outcomeUnknown = CommandError(
    "ERR outcome unknown: the group's leader changed or was lost before it answered. The command "
      + "may or may not have been carried out, and was not sent again")

  /// Another group has certainly not carried the command out.
  package static func unavailable(_ reason: String) -> CommandError {
    CommandError("TRYAGAIN nothing was changed: \(reason)")
  }
}

// The form in bytes between nodes: kind, then fields, as that of a request.

extension StoreResult {
  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    switch self {
    case .commands(let outcomes):
      writer.u8(1)
      writer.outcomes(outcomes)
    case .multiExec(let outcome):
      writer.u8(2)
      writer.outcome(outcome)
    case .versions(let versions):
      writer.u8(3)
      writer.versions(versions)
    case .count(let count):
      writer.u8(4)
      writer.varint(count)
    case .keys(nil): writer.u8(5)
    case .keys(let keys?):
      writer.u8(6)
      writer.blobs(keys)
    case .scanned(let keys, let next):
      writer.u8(7)
      writer.blobs(keys)
      writer.scanPlace(next)
    case .ok: writer.u8(8)
    case .elsewhere: writer.u8(ResultKind.elsewhere)
    case .scannedFrom(let keys, let next):
      writer.u8(10)
      writer.blobs(keys)
      writer.u64(next ?? 0)  // 0 begins a scan, and never continues one.
    case .cursorLost: writer.u8(11)
    case .backup(let answer):
      writer.u8(Self.backupKind)
      answer.write(into: &writer)
    case .restore(let answer):
      writer.u8(13)
      answer.write(into: &writer)
    case .unchanged(let keys): writer.unchanged(keys)
    case .nativeTransaction(let answer): return answer.encoded()
    case .values(let found):
      writer.u8(ResultKind.values)
      writer.foundKeys(found)
    case .scripts(let reply):
      writer.u8(16)
      writer.reply(reply)
    case .prepared(let answer):
      writer.u8(17)
      writer.prepared(answer)
    case .outcome(let state):
      writer.u8(18)
      writer.u8(state.rawValue)
    case .longAnswer(let ticket, let address):
      writer.u8(19)
      writer.u64(ticket)
      writer.text(address)
    case .observed(let answer):
      writer.u8(20)
      writer.observed(answer)
    case .changes(let changes):
      writer.u8(21)
      changes.write(into: &writer)
    case .census(let databases):
      writer.census(databases)
    case .shared(let reply):
      writer.u8(23)
      reply.write(into: &writer)
    }
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    switch try reader.u8("kind of result") {
    case 1:
      var outcomes: [CommandOutcome] = []
      for _ in 0..<(try reader.count("outcomes", limit: reader.remaining)) {
        switch try reader.u8("outcome") {
        case 1: outcomes.append(.reply(try reader.reply()))
        case 2: outcomes.append(.wrongGroup)
        case 3: outcomes.append(.notReady)
        case 4: outcomes.append(.later)
        default: throw .malformed(field: "outcome", offset: reader.offset)
        }
      }
      self = .commands(outcomes)
    case 2: self = .multiExec(try Self.outcome(&reader))
    case 3:
      var versions: [UInt64?] = []
      for _ in 0..<(try reader.count("versions", limit: reader.remaining)) {
        versions.append(try reader.u8("version") == 1 ? try reader.varint("version") : nil)
      }
      self = .versions(versions)
    case 4: self = .count(try reader.count("count"))
    case 5: self = .keys(nil)
    case 6: self = .keys(try reader.blobs("keys"))
    case 7:
      let keys = try reader.blobs("keys")
      var next: ScanPlace?
      if try reader.u8("place") == 1 {
        next = ScanPlace(
          shard: try reader.count("shard", limit: ShardLayout.shardCountMax),
          after: try reader.optionalBlob("key"))
      }
      self = .scanned(keys, next: next)
    case 8: self = .ok
    case ResultKind.elsewhere: self = .elsewhere
    case 10:
      let keys = try reader.blobs("keys")
      let next = try reader.u64("cursor")
      self = .scannedFrom(keys, next: next == 0 ? nil : next)
    case 11: self = .cursorLost
    case Self.backupKind: self = .backup(try BackupAnswer(from: &reader))
    case 13: self = .restore(try RestoreAnswer(from: &reader))
    case ResultKind.transact: self = .nativeTransaction(try reader.transactAnswer())
    case ResultKind.values: self = .values(try reader.foundKeys())
    case 16: self = .scripts(try reader.reply())
    case 17: self = .prepared(try reader.prepared())
    case 18: self = .outcome(TransactionState(rawValue: try reader.u8("outcome")) ?? .notOver)
    case 19:
      self = .longAnswer(ticket: try reader.u64("ticket"), address: try reader.text("address"))
    case let kind: self = try reader.newerResult(kind)
    }
    try reader.finish("result")
  }

  private static func outcome(_ reader: inout ByteReader) throws(ByteError)
    -> TransactionOutcome
  {
    switch try reader.u8("outcome") {
    case 1:
      guard case .array(let replies) = try reader.reply() else {
        throw .malformed(field: "answers", offset: reader.offset)
      }
      return .result(.applied(replies))
    case 2: return .result(.changed)
    case 3:
      let text = String(decoding: try reader.blob("error"), as: UTF8.self)
      return .result(.failed(CommandError(text)))
    case 4: return .wrongGroup
    case 5: return .notReady
    default: throw .malformed(field: "outcome", offset: reader.offset)
    }
  }
}

extension ByteReader {
  /// Reads a result that only programs from feature level 6 on ask for.
  fileprivate mutating func newerResult(_ kind: UInt8) throws(ByteError) -> StoreResult {
    switch kind {
    case 20: return .observed(try observed())
    case 21: return .changes(try KeyChanges(from: &self))
    case 26: return .unchanged(try UnchangedKeys(from: &self))
    case 22, 27:
      var databases: [InfoFacts.Database] = []
      for _ in 0..<(try count("number of databases", limit: DatabaseNames.count)) {
        databases.append(
          InfoFacts.Database(
            number: try count("database"), keys: try count("keys"), withDeadline: try count("keys"),
            meanLifeMilliseconds: try varint("time to live"),
            withFieldDeadlines: kind == 27 ? try count("hashes") : 0))
      }
      return .census(databases)
    case 23: return .shared(try SharedReply(from: &self))
    default: throw .malformed(field: "kind of result", offset: offset)
    }
  }
}

extension ByteWriter {
  fileprivate mutating func unchanged(_ keys: UnchangedKeys) {
    u8(26)
    keys.write(into: &self)
  }

  fileprivate mutating func census(_ databases: [InfoFacts.Database]) {
    let hasFields = databases.contains { $0.withFieldDeadlines > 0 }
    u8(hasFields ? 27 : 22)
    varint(databases.count)
    for database in databases {
      for number in [database.number, database.keys, database.withDeadline] { varint(number) }
      varint(database.meanLifeMilliseconds)
      if hasFields { varint(database.withFieldDeadlines) }
    }
  }

  fileprivate mutating func versions(_ versions: [UInt64?]) {
    varint(versions.count)
    for version in versions {
      u8(version == nil ? 0 : 1)
      if let version { varint(version) }
    }
  }

  fileprivate mutating func scanPlace(_ place: ScanPlace?) {
    u8(place == nil ? 0 : 1)
    guard let place else { return }
    varint(place.shard)
    optional(place.after)
  }

  fileprivate mutating func outcomes(_ outcomes: [CommandOutcome]) {
    varint(outcomes.count)
    var scratch = ReplyWriter(version: .three, isForNode: true)
    for outcome in outcomes {
      switch outcome {
      case .reply(let reply):
        u8(1)
        self.reply(reply, using: &scratch)
      case .wrongGroup: u8(2)
      case .notReady: u8(3)
      case .later: u8(4)
      }
    }
  }

  fileprivate mutating func outcome(_ outcome: TransactionOutcome) {
    switch outcome {
    case .result(.applied(let replies)):
      u8(1)
      self.reply(.array(replies))
    case .result(.changed): u8(2)
    case .result(.failed(let error)):
      u8(3)
      blob(error.text)
    case .wrongGroup: u8(4)
    case .notReady: u8(5)
    }
  }

  /// Writes a reply in the third version of the protocol, which distinguishes all types.
  mutating func reply(_ reply: RESPReply) {
    var writer = ReplyWriter(version: .three, isForNode: true)
    self.reply(reply, using: &writer)
  }

  /// The same for one of many replies, which reuse the memory of `scratch`.
  mutating func reply(_ reply: RESPReply, using scratch: inout ReplyWriter) {
    scratch.write(reply)
    blob(scratch.bytes)
    scratch.bytes.removeAll(keepingCapacity: true)
  }
}
