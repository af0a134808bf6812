import KVBasics
import KVRedisCommands
import KVShardMap

/// Blocked clients with keys of other groups. Those with the same subject share one question to
/// each group. The answer says how many to wake, and the next question follows their attempts.
extension RedisPort {
  package var hasForeignWaits: Bool { !foreignWaits.isEmpty }

  /// What other groups must be asked for.
  package mutating func takeForeignWaits() -> [ForeignWait] {
    defer { foreignWaits = [] }
    return foreignWaits
  }

  mutating func askOtherGroups(for subject: ForeignWait.Subject, _ command: KeyedCommand) {
    // This node sees its own group's keys change, but not what a shard brings along.
    keyChecks.addAtOnce(command.awaitedKeys)
    var groups: Set = [ownGroup]
    let all = command.awaitedKeys.map { layout.shard(of: $0) }
    let others = all.filter { groups.insert(configuration.owner(of: $0)).inserted }
    // Without any question the clients would poll.
    let shards = others.isEmpty ? Array(all.prefix(1)) : others
    foreignWaits.append(ForeignWait(subject: subject, command: command, shards: shards))
  }

  /// Takes another group's answer: for how many clients it has something; `nil`: there was none.
  package mutating func continueWait(for subject: ForeignWait.Subject, supply: Int?) {
    guard let supply else { return blocked.distrust(subject) }
    blocked.trust(subject, until: now.monotonic + Self.foreignNanoseconds)
    if supply == 0 { return askAgain(for: subject) }
    var left = subject.isForAll ? .max : supply - blocked.wokenCount(of: subject)
    while left > 0, let first = blocked.first(waitingFor: subject) {
      blocked.remove(first.order)
      wake(first)
      left -= 1
    }
  }

  /// Call this when a client may have got a reply or an error.
  @inline(__always)
  mutating func endFinishedAttempt(of client: RedisClient) {
    if client.foreignAttempt != nil, client.pipeline.blocked == nil { endAttempt(of: client) }
  }

  /// A client that was woken has its reply, or has left. Others may get what it has not taken.
  @inline(never)
  mutating func endAttempt(of client: RedisClient) {
    guard let (order, subject) = client.foreignAttempt.take() else { return }
    blocked.noteAttempt(order, for: subject, isUnderWay: false)
    if !settings.bugs.contains(.sharedQuestionsEnd) { askAgain(for: subject) }
  }

  private mutating func askAgain(for subject: ForeignWait.Subject) {
    guard let first = blocked.first(waitingFor: subject) else { return }
    askOtherGroups(for: subject, first.command)
  }
}
