import KVBasics
import KVRaftMessages
import KVServices
import KVShardCommands
import KVStoreRequests
import KVTransactions
import KVWire
import ShardKV

/// Results of the state machine as replies for native clients.
extension ShardGroupMachine {
  /// The answer to an applied entry with one request. Namespaces have answers of their own.
  @inline(__always)
  func completion(
    of entry: Entry, _ output: Output, _ pipelines: PipelineReplies, _ level: FeatureLevel
  ) -> Completion {
    switch output {
    case .write, .expired, .tooLarge, .wrongGroup:
      .reply(Self.reply(toWrite: output, level) ?? wrongGroup(entry))
    case .transacted(.answer(let answer)), .committed(.answer(let answer), _):
      .result(.nativeTransaction(answer))
    case .transacted(.expired), .committed(.expired, _): .refused(.sessionExpired)
    case .transacted(.wrongGroup): .reply(wrongGroup(entry))
    case .transacted(.notReady), .committed, .partsMissing, .notServed, .locked: .refused(.notReady)
    case .commands(let outcomes), .pipelined(_, let outcomes, _): .result(.commands(outcomes))
    case .multiExec(let outcome): .result(.multiExec(outcome))
    case .shardsChanged(let isDone), .scripted(let isDone): .result(isDone ? .ok : .elsewhere)
    case .flushed(let left): .result(left.map { .count($0) } ?? .elsewhere)
    case .answered(let reply): .result(.scripts(reply))
    case .merged: .result(.shared(sharedChanges(after: .max)))
    case .restored(let answer): .result(.restore(answer))
    case .resolved(let id, _): .result(id.flatMap { pipelines[$0] }.map { .commands($0) } ?? .ok)
    case .done, .parts: .reply(.done(configuration.number))
    case .writes, .namespace, .repeatedInNamespace, .unreadable: .refused(.outcomeUnknown)
    }
  }

  /// The answer to a native write; `nil`: another group has its key.
  static func reply(toWrite output: Output, _ level: FeatureLevel) -> Reply.Body? {
    switch output {
    case .write(let answer): .written(answer)
    case .expired: .refused(.sessionExpired)
    case .tooLarge: .refused(.tooLarge(at: level))
    case .wrongGroup: nil
    // The key is locked.
    default: .refused(.notReady)
    }
  }

  func replies(toWrites outputs: [Output], in entry: Entry, _ level: FeatureLevel) -> [Reply.Body] {
    var replies: [Reply.Body] = []
    replies.reserveCapacity(outputs.count)
    // Only a refusal needs its key.
    var writes: [NativeWrite] = []
    for output in outputs {
      if let reply = Self.reply(toWrite: output, level) {
        replies.append(reply)
        continue
      }
      if writes.isEmpty,
        case .writes(let all)? = try? ShardCommand.decode(entry.payload, level: .newest)
      {
        writes = all
      }
      // The last entry of a command in parts does not have the keys.
      replies.append(
        writes.isEmpty ? wrongGroup(entry) : wrongGroup(writes[replies.count].key))
    }
    return replies
  }

  /// The answer of any replica, whose state has this age in milliseconds, without asking another.
  func staleRead(_ key: [UInt8], age: UInt64?, _ now: Moment) -> Reply.Body {
    guard var age else { return .refused(.notReady) }
    // The transaction that has locked the key may have been acknowledged since then.
    if !locks.isEmpty { age = max(age, LockReport(self, now: now).age(of: key)) }
    switch reply(toReadOf: key) {
    case .value(let value, let version, _):
      return .stale(StaleValue(value: value, version: version, age: age))
    case .noKey: return .stale(StaleValue(value: nil, version: 0, age: age))
    case let refusal: return refusal
    }
  }
}

extension Reply.Body {
  var ifWrongGroup: Self? { if case .refused(.wrongGroup) = self { self } else { nil } }
}
