import KVBasics
import KVDataCommands
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVSessions
import KVShardCommands
import KVShardMap

extension ShardGroupMachine {
  /// The answer to a transaction that need not be proposed; `nil`: propose it.
  ///
  /// One with a condition that does not hold is proposed, too. Otherwise no session would know it,
  /// and a late copy could be carried out although the client was told that nothing is changed.
  package func answerWithoutEntry(to request: NumberedTransaction) -> TransactOutcome? {
    guard canServe(request.home) else { return awaitsData(request.home) ? .notReady : .wrongGroup }
    return switch shards[request.home.index].sessions.verdict(for: request.id) {
    case .expired: .expired
    case .repeated(let code): .answer(answer(code, request.transaction))
    case .new: nil
    }
  }

  mutating func transact(_ request: NumberedTransaction) -> Output {
    let home = request.home
    guard canServe(home) else {
      return .transacted(awaitsData(home) ? .notReady : .wrongGroup)
    }
    switch shards[home.index].sessions.admit(request.id, clock: clock) {
    case .expired: return .transacted(.expired)
    case .repeated(let code): return .transacted(.answer(answer(code, request.transaction)))
    case .new: break
    }
    let answer: TransactAnswer
    switch place(of: request.transaction.keys, spansShards: true) {
    case .served(let shard) where !locksOut(request.transaction.keys):
      answer = execute(request, in: shard)
    case .crossing, .elsewhere: answer = .failed(CommandError.crossShard.text)
    // The session does not record this, so that the request can be repeated.
    case .served, .shared, .awaited: return .transacted(.notReady)
    }
    shards[home.index].sessions.record(request.id, answer: Self.code(of: answer), clock: clock)
    return .transacted(.answer(answer))
  }

  private mutating func execute(
    _ request: NumberedTransaction, in shard: Int?
  ) -> TransactAnswer {
    let transaction = request.transaction
    guard holds(transaction.conditions, now: clock) else { return .refused(found(transaction)) }
    // A command that fails has changed nothing itself.
    let savepoint = transaction.commands.count > 1 ? savepoint(of: transaction.commands) : nil
    switch execute(transaction.commands, in: shard) {
    case .failed(let error): return .failed(error.text)
    case .applied(let replies):
      for case .error(let text, _) in replies {
        if let savepoint { rollBack(to: savepoint) }
        return .failed(text)
      }
    case .changed: break
    }
    return applied(
      to: transaction.commands.first?.keys.first, home: request.home,
      answersVersion: request.answersVersion)
  }

  /// The answer to a transaction that was just carried out, and whose first command has this key.
  func applied(to key: [UInt8]?, home: ShardID, answersVersion: Bool) -> TransactAnswer {
    let marks = key.flatMap { key in
      shards[layout.shard(of: key).index].keys.marks(of: key, now: clock)
    }
    if answersVersion { return .applied(marks?.version ?? 0) }
    return .applied(marks?.modified ?? shards[home.index].keys.changes)
  }

  /// The content of the conditions' keys now.
  private func found(_ transaction: Transaction) -> [FoundKey] {
    found(
      transaction.conditions.map(\.key), now: clock,
      bytesMax: limits.replyBytesMax(at: .smallValues))
  }

  /// The values of keys at time `now`, under the conditions of ``answer(_:now:)``; `nil` unless
  /// this group serves them together. Values that would make the answer too long are left out.
  package func values(of keys: [[UInt8]], now: UInt64, bytesMax: Int = .max) -> [FoundKey]? {
    guard case .served = place(of: keys, spansShards: true) else { return nil }
    return found(keys, now: now, bytesMax: min(bytesMax, limits.replyBytesMax))
  }

  private func found(_ keys: [[UInt8]], now: UInt64, bytesMax: Int) -> [FoundKey] {
    var room = bytesMax
    return keys.map { key in
      canServe(layout.shard(of: key))
        ? found(key, now: now, room: &room)
        : FoundKey(key: key, value: nil, version: 0, revision: 0)
    }
  }

  /// - Parameter room: how many more bytes the answer may have. Without room the value is left out.
  func found(_ key: [UInt8], now: UInt64, room: inout Int) -> FoundKey {
    key.withUnsafeBytes { name in
      shards[layout.shard(of: key).index].keys.read(name, now: now) { element in
        room -= element.value.count + key.count
        let marks = element.marks
        return FoundKey(
          key: key, value: marks.kind == .string && room >= 0 ? Array(element.value) : nil,
          version: marks.version, revision: marks.modified)
      }
    } ?? FoundKey(key: key, value: nil, version: 0, revision: 0)
  }

  // The form of an answer in a session.

  static func code(of answer: TransactAnswer) -> UInt64 {
    switch answer {
    case .refused: 0
    case .failed: 1
    case .applied(let number): 2 + number
    }
  }

  func answer(_ code: UInt64, _ transaction: Transaction) -> TransactAnswer {
    switch code {
    case 0: .refused(found(transaction))
    case 1: .failed(Array("ERR a command failed when this request first arrived".utf8))
    default: .applied(code - 2)
    }
  }
}
