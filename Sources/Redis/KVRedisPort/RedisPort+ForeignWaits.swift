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

  /// No question could be sent, so the clients must try again by themselves.
  package mutating func continueUnasked(_ subject: ForeignWait.Subject) {
    blocked.distrust(subject)
  }

  /// Takes the outcome of a question to another group.
  package mutating func continueWait(after answer: ForeignWait.Answer?) {
    guard let answer, case let subject = answer.subject else { return }
    if answer.isMissing {
      blocked.silentGroups.insert(answer.group)
    } else {
      blocked.silentGroups.remove(answer.group)
    }
    guard let supply = answer.supply else { return blocked.distrust(subject) }
    blocked.trust(subject, until: now.monotonic + Self.foreignNanoseconds)
    if supply == 0 { return askAgain(for: subject) }
    var left = subject.isForAll ? .max : supply - blocked.wokenCount(of: subject)
    while left > 0, let first = blocked.first(waitingFor: subject) {
      blocked.remove(first.order)
      wake(first)
      left -= 1
    }
  }

  /// Whether the next attempt of a blocked client must wait until the owner of the shard answers.
  /// If only the answers are lost, the attempt would take an element that nobody gets.
  mutating func postponesAttempt(of client: RedisClient, at shard: ShardID?) -> Bool {
    guard client.pipeline.blocked != nil, let shard, let command = client.pipeline.awaitedCommand
    else { return false }
    let group = configuration.owner(of: shard)
    if group == ownGroup { return server.replica.leader == nil }
    guard blocked.silentGroups.contains(group) else { return false }
    foreignWaits.append(ForeignWait(subject: .init(command), command: command, shards: [shard]))
    return true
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
