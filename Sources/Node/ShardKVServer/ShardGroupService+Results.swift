import Raft
import ShardKV
import StoreRequests
import Wire

extension ShardGroupService {
  /// What the client of an applied entry gets.
  @inline(__always)
  mutating func result(of output: Output, _ entry: Entry) -> Applied<StoreResult> {
    switch output {
    case .write(let answer): return .reply(.written(answer))
    case .expired: return .reply(.refused(.sessionExpired))
    case .tooLarge: return .reply(.refused(tooLarge))
    case .wrongGroup: return .reply(wrongGroup(entry))
    case .commands(let outcomes): return .outcome(.commands(outcomes), commands: outcomes.count)
    case .transaction(let outcome): return .outcome(.transaction(outcome), commands: 1)
    case .transacted(.answer(let answer)): return .outcome(.transact(answer), commands: 1)
    case .transacted(.wrongGroup): return .reply(wrongGroup(entry))
    case .transacted(.expired): return .reply(.refused(.sessionExpired))
    case .transacted(.notReady), .partsMissing: return .reply(.refused(.notReady))
    case .shardsChanged(let isWhole):
      return .outcome(isWhole ? .shardsChanged : .elsewhere, commands: 1)
    case .flushed(let left):
      return .outcome(left.map { .count($0) } ?? .elsewhere, commands: 1)
    case .answered(let reply): return .outcome(.scripts(reply), commands: 1)
    case .scripted(let isApplied):
      return .outcome(isApplied ? .shardsChanged : .elsewhere, commands: 1)
    case .restored(let answer): return .outcome(.restore(answer), commands: 1)
    case .locked(let isSweep):
      if isSweep { orders.transactions.participant.makeRoomForSweep(now: now.monotonic) }
      return .reply(.refused(.notReady))
    case .committed(let outcome, let unlocked):
      noteLocks(unlocked: unlocked)
      if case .answer(let answer) = outcome { return .outcome(.transact(answer), commands: 1) }
      return .reply(.refused(outcome == .expired ? .sessionExpired : .notReady))
    case .resolved(let unlocked):
      noteLocks(unlocked: unlocked)
      return .outcome(.shardsChanged, commands: 1)
    case .done, .parts: return .reply(.done(machine.configuration.number))
    case .unreadable(let reason): return .unreadable(reason)
    }
  }
}
