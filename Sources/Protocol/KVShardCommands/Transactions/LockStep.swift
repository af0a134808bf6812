import KVBasics
import KVKeyspace
import KVRedisCommands
import KVSessions
import KVShardMap

/// An entry of the log for a transaction over several groups.
package enum LockStep: Equatable, Sendable {
  /// Locks all of these keys, or none. `time`: when the commands run, in milliseconds since 1970;
  /// `nil`: at the time of the first lock.
  case lock(LockOwner, keys: [[UInt8]], time: UInt64? = nil)
  /// Locks whole shards for FLUSHALL or FLUSHDB. Resolving the lock deletes their keys.
  case lockShards(LockOwner, FlushScope)
  /// At the coordinator: carries out this group's writes, stores those of the others, and unlocks.
  case commit(TransactionID, [GroupWrites], SessionNote?)
  /// The same without an earlier lock. The writes are those of the other groups.
  case commitUnlocked(TransactionID, UnlockedPart, [GroupWrites], SessionNote?)
  /// Unlocks. Before that it carries out the commands, if the lock has this serial number. For a
  /// committed flush, it deletes the next keys.
  case resolve(TransactionID, serial: UInt64, KeyedCommands)
  /// At the coordinator: these groups have carried out their writes.
  case forget([Confirmation])

  package struct Confirmation: Hashable, Sendable {
    package let id: TransactionID
    package let group: GroupID

    package init(_ id: TransactionID, _ group: GroupID) {
      self.id = id
      self.group = group
    }
  }

  /// What the session of a native client records, so that its transaction is applied only once.
  package struct SessionNote: Equatable, Sendable {
    package enum Answer: UInt8, Sendable {
      case refused = 0
      case failed = 1
      /// The transaction is committed, and the answer is that number of the key.
      case revision = 2
      case version = 3
    }

    package let id: WriteID
    package let home: ShardID
    package let answer: Answer
    /// The first key of the first command.
    package let key: [UInt8]

    /// Whether the transaction's writes count.
    package var isCommit: Bool { answer == .revision || answer == .version }

    package init(_ request: NumberedTransaction, _ answer: Answer) {
      id = request.id
      home = request.home
      self.answer = answer
      key = request.transaction.commands.first?.keys.first ?? []
    }

    fileprivate init(_ reader: inout ByteReader) throws(ByteError) {
      id = try reader.writeID()
      home = try reader.shardID("shard")
      guard let answer = Answer(rawValue: try reader.u8("answer")) else {
        throw .malformed(field: "answer", offset: reader.offset - 1)
      }
      self.answer = answer
      key = try reader.blob("key")
    }
  }

  /// The entry for a group of this feature level.
  package func entry(_ level: FeatureLevel) -> [UInt8] {
    ShardCommand.encode(.locks(self), rules: level)
  }

  /// Whether this entry resolves a transaction. Its group has agreed to it, and must not refuse it.
  package static func isResolution(_ entry: [UInt8]) -> Bool {
    entry.count > 2 && entry[0] == ShardCommand.leveledVersion
      && entry[2] == ShardCommand.Tag.resolve.rawValue
  }
}

extension ByteWriter {
  mutating func lockStep(_ step: LockStep) {
    typealias Tag = ShardCommand.Tag
    switch step {
    case .lock(let owner, let keys, let time):
      u8((time == nil ? Tag.lock : .lockAtTime).rawValue)
      lockOwner(owner)
      arguments(keys)
      if let time { varint(time) }
    case .lockShards(let owner, let scope):
      u8(Tag.lockShards.rawValue)
      lockOwner(owner)
      flushScope(scope)
    case .commit(let id, let writes, let note):
      u8(Tag.commit.rawValue)
      decision(id, writes, note)
    case .commitUnlocked(let id, let part, let others, let note):
      u8(Tag.commitUnlocked.rawValue)
      decision(id, others, note)
      varint(part.time)
      conditions(part.conditions)
      commandList(part.commands)
    case .resolve(let id, let serial, let commands):
      u8(Tag.resolve.rawValue)
      transactionID(id)
      varint(serial)
      commandList(commands)
    case .forget(let confirmations):
      u8(Tag.forget.rawValue)
      varint(confirmations.count)
      for confirmation in confirmations {
        transactionID(confirmation.id)
        groupID(confirmation.group)
      }
    }
  }

  private mutating func decision(
    _ id: TransactionID, _ writes: [GroupWrites], _ note: LockStep.SessionNote?
  ) {
    transactionID(id)
    groupWrites(writes)
    u8(note == nil ? 0 : 1)
    guard let note else { return }
    writeID(note.id)
    shardID(note.home)
    u8(note.answer.rawValue)
    blob(note.key)
  }

  package mutating func transactionID(_ id: TransactionID) {
    groupID(id.coordinator)
    u64(id.number)
  }

  package mutating func lockOwner(_ owner: LockOwner) {
    transactionID(owner.id)
    groupRecord(owner.record)
    varint(owner.began | (owner.isPipeline ? pipelineBit : 0) | (owner.onlyReads ? readingBit : 0))
  }

  /// Writes commands with the version of the parser for their arguments.
  package mutating func commandList(_ commands: KeyedCommands) {
    if commands.scriptTime == 0 {
      dialect(false)
    } else {
      u8(ShardCommand.timedDialect)
      varint(commands.scriptTime)
    }
    keyedCommands(commands)
  }

  package mutating func groupWrites(_ list: [GroupWrites]) {
    varint(list.count)
    for writes in list {
      groupID(writes.group)
      groupRecord(writes.record)
      varint(writes.serial)
      commandList(writes.commands)
    }
  }
}

extension ByteReader {
  mutating func lockStep(
    _ tag: ShardCommand.Tag, _ level: FeatureLevel
  ) throws(ByteError) -> LockStep {
    switch tag {
    case .lock: return .lock(try lockOwner(), keys: try arguments())
    case .lockAtTime:
      return .lock(try lockOwner(), keys: try arguments(), time: try lowerHalf("time"))
    case .lockShards: return .lockShards(try lockOwner(), try flushScope())
    case .commit, .commitUnlocked:
      let (id, writes) = (try transactionID(), try groupWrites(level))
      let note = try u8("session") == 1 ? try LockStep.SessionNote(&self) : nil
      guard tag == .commitUnlocked else { return .commit(id, writes, note) }
      let part = UnlockedPart(
        time: try lowerHalf("time"), conditions: try conditions(), commands: try commandList(level))
      return .commitUnlocked(id, part, writes, note)
    case .resolve:
      return .resolve(
        try transactionID(), serial: try varint("serial number"), try commandList(level))
    default:
      var confirmations: [LockStep.Confirmation] = []
      for _ in 0..<(try count("number of confirmations", limit: remaining)) {
        confirmations.append(LockStep.Confirmation(try transactionID(), try groupID("group")))
      }
      return .forget(confirmations)
    }
  }

  package mutating func transactionID() throws(ByteError) -> TransactionID {
    TransactionID(coordinator: try groupID("coordinator"), number: try u64("transaction"))
  }

  package mutating func lockOwner() throws(ByteError) -> LockOwner {
    let (id, record, began) = (try transactionID(), try groupRecord(), try varint("beginning"))
    var owner = LockOwner(
      id: id, record: record, began: began & ~(pipelineBit | readingBit),
      isPipeline: began >= pipelineBit)
    owner.onlyReads = began & readingBit != 0
    return owner
  }

  /// Refuses arguments that are not commands on keys.
  package mutating func commandList(
    _ level: FeatureLevel
  ) throws(ByteError) -> KeyedCommands {
    let dialect = try u8("dialect")
    let isTimed = dialect == ShardCommand.timedDialect && level.ordersScriptTimes
    guard dialect == ShardCommand.dialect || isTimed else {
      throw .malformed(field: "dialect", offset: offset - 1)
    }
    let time = isTimed ? try lowerHalf("time of a script") : 0
    var commands = try keyedCommands(level)
    commands.scriptTime = time
    return commands
  }

  package mutating func groupWrites(_ level: FeatureLevel) throws(ByteError) -> [GroupWrites] {
    var list: [GroupWrites] = []
    for _ in 0..<(try count("number of groups", limit: Limits.groupsMax)) {
      list.append(
        GroupWrites(
          group: try groupID("group"), record: try groupRecord(),
          serial: try varint("serial number"), commands: try commandList(level)))
    }
    return list
  }
}

/// Marks the lock of a pipeline in the time of its owner.
private let pipelineBit: UInt64 = 1 << 63
/// The same for ``LockOwner/onlyReads``.
private let readingBit = pipelineBit >> 1
