import KVBasics
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap

/// A request between the leaders of groups about a transaction. Each may be repeated.
package enum TransactionMessage: Equatable, Sendable {
  /// To a participant; the result is ``StoreResult/prepared(_:)``.
  case prepare(Preparation)
  /// To a participant: see ``LockStep/resolve(_:serial:_:)``. Without commands it only unlocks. The
  /// result is ``StoreResult/ok``, or the replies if they are known and the lock is a pipeline's.
  case resolve(TransactionID, serial: UInt64, KeyedCommands)
  /// To the coordinator, from a group whose lock is overdue. The result is
  /// ``StoreResult/outcome(_:)``.
  case outcome(TransactionID, for: GroupID)

  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    switch self {
    case .prepare(let preparation):
      var kind: PeerRequest.Kind = preparation.terms == nil ? .prepare : .prepareWithTerms
      if preparation.owner.isPipeline, preparation.terms != nil { kind = .preparePipeline }
      writer.kindOfWork(preparation.scope == nil ? kind : .prepareFlush)
      writer.lockOwner(preparation.owner)
      if let scope = preparation.scope {
        writer.flushScope(scope)
        break
      }
      writer.blobs(preparation.keys)
      writer.conditions(preparation.conditions)
      writer.blobs(preparation.shown)
      writer.u8(preparation.wantsScriptTime ? 2 : preparation.showsValues ? 1 : 0)
      writer.commandList(preparation.writes)
      writer.commandList(preparation.commands)
      guard let terms = preparation.terms else { break }
      writer.varint(terms.time)
      writer.varint(terms.announcedBytes)
      writer.varint(terms.replyBytesMax)
    case .resolve(let id, let serial, let commands):
      writer.kindOfWork(.resolve)
      writer.transactionID(id)
      writer.varint(serial)
      writer.commandList(commands)
    case .outcome(let id, let group):
      writer.kindOfWork(.outcome)
      writer.transactionID(id)
      writer.groupID(group)
    }
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    let kind = try reader.kindOfWork()
    switch kind {
    case .prepare, .prepareWithTerms, .preparePipeline:
      var preparation = Preparation(owner: try reader.lockOwner())
      preparation.keys = try reader.blobs("keys")
      preparation.conditions = try reader.conditions()
      preparation.shown = try reader.blobs("keys")
      let wanted = try reader.u8("values")
      (preparation.showsValues, preparation.wantsScriptTime) = (wanted == 1, wanted == 2)
      preparation.writes = try reader.commandList(.newest)
      preparation.commands = try reader.commandList(.newest)
      if kind != .prepare {
        preparation.terms = Preparation.Terms(
          time: try reader.varint("time"),
          announcedBytes: try reader.count("announced bytes", limit: Limits.commandBytesMax),
          replyBytesMax: try reader.count("bytes of replies"))
      }
      self = .prepare(preparation)
    case .prepareFlush:
      var preparation = Preparation(owner: try reader.lockOwner())
      preparation.scope = try reader.flushScope()
      self = .prepare(preparation)
    case .resolve:
      self = .resolve(
        try reader.transactionID(), serial: try reader.varint("serial number"),
        try reader.commandList(.newest))
    case .outcome: self = .outcome(try reader.transactionID(), for: try reader.groupID("group"))
    default: throw reader.wrongKind
    }
    try reader.finish("work")
  }
}

/// What a coordinator says about a transaction to a group that has a lock of it.
package enum TransactionState: UInt8, Hashable, Sendable {
  /// It is open or committed. Released programs do not say which.
  case notOver = 0
  /// The coordinator has nothing more to send, so the group may unlock.
  case over = 1
  /// It is committed, and the group has not confirmed its writes.
  case committed = 2
  /// The coordinator still works on it.
  case open = 3
}

extension ByteWriter {
  mutating func prepared(_ answer: Prepared) {
    switch answer {
    case .refused: u8(0)
    case .tooLong: u8(1)
    case .busy: u8(6)
    case .locked(let trial):
      if let time = trial.scriptTime {
        u8(7)
        varint(time)
      }
      // Only a request with terms gets a validity.
      u8((trial.holds ? 2 : 3) + (trial.validity == nil ? 0 : 2))
      varint(trial.serial)
      foundKeys(trial.shown)
      varint(trial.replies.count)
      var scratch = ReplyWriter(version: .three, isForNode: true)
      for next in trial.replies { reply(next, using: &scratch) }
      guard let validity = trial.validity else { return }
      u64(validity.from)
      u64(validity.until)
    }
  }
}

extension ByteReader {
  mutating func prepared() throws(ByteError) -> Prepared {
    var kind = try u8("answer")
    let scriptTime = kind == 7 ? try lowerHalf("time of a script") : nil
    if kind == 7 { kind = try u8("answer") }
    if kind < 2 { return kind == 0 ? .refused : .tooLong }
    if kind == 6 { return .busy }
    guard kind < 6 else { throw .malformed(field: "answer", offset: offset - 1) }
    var trial = Prepared.DryRun(
      serial: try varint("serial number"), holds: kind % 2 == 0, replies: [], shown: try foundKeys()
    )
    trial.scriptTime = scriptTime
    for _ in 0..<(try count("number of answers", limit: remaining)) {
      trial.replies.append(try reply())
    }
    if kind >= 4 {
      trial.validity = Prepared.Validity(from: try u64("time"), until: try u64("deadline"))
    }
    return .locked(trial)
  }
}
