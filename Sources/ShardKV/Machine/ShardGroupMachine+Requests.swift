import KVBasics
import KVKeyspace
import KVRedisCommands
import KVSessions
import KVShardMap

extension ShardGroupMachine {
  /// Why the leader should not propose a write; `nil`: it should. Entries that are not applied yet
  /// may change the result, so owner and session are checked again when the write is applied.
  /// - Parameter level: the feature level of the group.
  package func refusal(
    write id: WriteID, key: [UInt8], operation: WriteOperation, level: FeatureLevel
  ) -> WriteRefusal? {
    let shard = layout.shard(of: key)
    guard canServe(shard) else { return awaitsData(shard) ? .notReady : .wrongGroup }
    switch shards[shard.index].sessions.verdict(for: id) {
    case .expired: return bugs.contains(.expiredSessionsWrite) ? nil : .expired
    case .repeated(let code):
      if case .write(let answer) = AnswerCode.decode(code) { return .answered(answer) }
      return .tooLarge
    case .new: return Self.isTooLarge(key: key, operation, level) ? .tooLarge : nil
    }
  }

  /// Reads from the applied state. The caller must use Raft to ensure that the state is new enough.
  package func read(key: [UInt8]) -> ReadAnswer {
    let shard = layout.shard(of: key)
    guard canServe(shard) else { return awaitsData(shard) ? .notReady : .wrongGroup }
    guard let entry = shards[shard.index].keys.value(of: key, now: clock) else { return .noKey }
    let marks = entry.marks
    guard marks.kind == .string else { return .otherKind(marks.kind) }
    return .value(entry.value, version: marks.version, revision: marks.modified)
  }

  /// A new session for a shard; `nil` if this group does not serve it. `nonce` is random.
  package func issueSession(shard: ShardID, nonce: UInt64) -> SessionID? {
    guard canServe(shard) else { return nil }
    return shards[shard.index].sessions.issue(nonce: nonce, clock: clock)
  }

  mutating func applyWrite(_ id: WriteID, key: [UInt8], _ operation: WriteOperation) -> Output {
    let shard = layout.shard(of: key)
    guard canServe(shard) || bugs.contains(.ownershipOnlyWhenProposing) else { return .wrongGroup }
    if locksOut([key]) { return .locked(isSweep: false) }
    switch shards[shard.index].sessions.admit(id, clock: clock) {
    case .expired:
      return bugs.contains(.expiredSessionsWrite)
        ? perform(operation, on: key, in: shard.index) : .expired
    case .repeated(let code) where !bugs.contains(.repeatsOnlyWhenProposing):
      return AnswerCode.decode(code)
    case .new, .repeated: break
    }
    let output = perform(operation, on: key, in: shard.index)
    noteDeadline(shard.index)
    shards[shard.index].sessions.record(id, answer: AnswerCode.encode(output), clock: clock)
    return output
  }

  private mutating func perform(_ operation: WriteOperation, on key: [UInt8], in shard: Int)
    -> Output
  {
    if Self.isTooLarge(key: key, operation, rules) { return .tooLarge }
    let output = key.withUnsafeBytes { key -> Output in
      guard joined != nil, case .put(let value) = operation else {
        return shards[shard].keys.perform(operation, on: key, now: clock, rules: rules)
      }
      return .write(.written(version: shards[shard].keys.put(key, keeping: value, now: clock)))
    }
    if listsEvents { note(operation, on: key, output) }
    return output
  }

  /// Lists a write of a native client as the same command of a Redis client.
  private mutating func note(_ operation: WriteOperation, on key: [UInt8], _ output: Output) {
    guard case .write(.written) = output else { return }
    let event =
      switch operation {
      case .put, .compareAndSet: KeyEvent(.string, "set", key)
      case .append: KeyEvent(.string, "append", key)
      case .delete: KeyEvent(.general, "del", key)
      }
    events.append(event)
  }

  private static func isTooLarge(
    key: [UInt8], _ operation: WriteOperation, _ level: FeatureLevel
  ) -> Bool {
    if key.count > Limits.keyBytesMax { return true }
    switch operation {
    case .put(let value), .append(let value), .compareAndSet(_, let value):
      return value.count > Limits.valueBytesMax(at: level)
    case .delete: return false
    }
  }
}

extension Keyspace {
  fileprivate mutating func perform(
    _ operation: WriteOperation, on key: UnsafeRawBufferPointer, now: UInt64, rules: FeatureLevel
  ) -> Output {
    switch operation {
    case .put(let value):
      let version = value.withUnsafeBytes { put(key, $0, now: now) }
      return .write(.written(version: version))
    case .append(let suffix):
      // What is not a string has no room for more.
      let size = read(key, now: now) { $0.marks.kind == .string ? $0.value.count : .max } ?? 0
      guard size <= Limits.valueBytesMax(at: rules) - suffix.count else { return .tooLarge }
      let version = suffix.withUnsafeBytes { append(key, $0, now: now) }
      return .write(.written(version: version))
    case .delete: return .write(remove(key, now: now) ? .written(version: 0) : .missing)
    case .compareAndSet(let expected, let value):
      let found = read(key, now: now) { element in
        element.marks.kind == .string && expected?.elementsEqual(element.value) ?? false
      }
      guard found ?? (expected == nil) else { return .write(.compareFailed) }
      let version = value.withUnsafeBytes { put(key, $0, now: now) }
      return .write(.written(version: version))
    }
  }
}
