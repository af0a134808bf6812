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

  /// Takes another group's answer: for how many clients it has something.
  package mutating func continueWait(for subject: ForeignWait.Subject, supply: Int) {
    blocked.trust(subject, until: now.monotonic + Self.foreignNanoseconds)
    if supply == 0 { return askAgain(for: subject) }
    var left = supply - blocked.wokenCount(of: subject)
    while left > 0, let first = blocked.first(waitingFor: subject) {
      blocked.remove(first.order)
      wake(first)
      left -= 1
    }
  }

  /// A client that has waited has its reply, or has left. Others may get what it has not taken.
  mutating func endAttempt(of client: RedisClient) {
    guard servesOtherGroups, let wait = client.pipeline.blocked,
      let place = client.pipeline.run.first
    else { return }
    let subject = ForeignWait.Subject(client.pipeline.commands[place], order: wait.order)
    blocked.noteAttempt(wait.order, for: subject, isUnderWay: false)
    askAgain(for: subject)
  }

  private mutating func askAgain(for subject: ForeignWait.Subject) {
    guard let first = blocked.first(waitingFor: subject) else { return }
    askOtherGroups(for: subject, first.command)
  }
}
