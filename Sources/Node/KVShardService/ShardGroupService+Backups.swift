import KVBasics
import KVRaftMessages
import KVShardMap
import KVStoreRequests
import KVWire
import ShardKV

/// The requests of backups: for cuts, and for the pieces of shards.
extension ShardGroupService {
  /// The answer if the shard is held already; `nil`: its present state is wanted.
  mutating func continueBackup(_ question: BackupQuestion, of shard: ShardID) -> Reply.Body? {
    if let answer = backups.answer(question, of: shard, now: now.monotonic) {
      return reply(answer, to: question, of: shard)
    }
    guard let cut = question.cut else { return nil }
    let answer = cuts.shard(shard, of: cut).map {
      backups.begin(
        question, of: shard, $0.state, identity.group, identity.groupIdentity, index: $0.index,
        now: now.monotonic)
    }
    return reply(answer ?? .lost, to: question, of: shard)
  }

  /// Holds the present state of a shard for a backup.
  /// - Parameter isOlder: whether the state may be older than the request.
  mutating func beginBackup(
    _ question: BackupQuestion, of shard: ShardID, applied: LogIndex, isOlder: Bool
  ) -> Reply.Body {
    guard let state = machine.hold(shard) else { return machine.refusal(of: shard) }
    let answer = backups.begin(
      question, of: shard, state, identity.group, identity.groupIdentity, index: applied,
      isOlder: isOlder, now: now.monotonic)
    return reply(answer, to: question, of: shard)
  }

  private mutating func reply(
    _ answer: BackupAnswer, to question: BackupQuestion, of shard: ShardID
  )
    -> Reply.Body
  {
    guard case .piece(var piece) = answer else {
      return .redis(StoreResult.backup(answer).encoded())
    }
    if piece.next == nil {
      measures.noteBackup(of: shard, at: now.wall)
      leadership?.traffic.measures.noteBackup(of: shard, at: now.wall)
      if let cut = question.cut { cuts.release(shard, of: cut) }
    }
    piece.isOfLeader = isLeading
    return .redis(StoreResult.backup(.piece(piece)).encoded())
  }

  /// Call this after a linearizable read if the request ``CutRequest/needsLeader``. That shows that
  /// no other leader has committed anything, and that everything committed here is applied.
  mutating func answer(_ request: CutRequest, applied: LogIndex) -> CutAnswer {
    let (ticket, time) = (request.ticket, now.monotonic)
    hasCuts = true
    switch request.step {
    case .pause(let milliseconds):
      if let refusal = cuts.refusal(now: time) { return refusal }
      guard !cuts.contains(ticket) else { return .again }
      let number = random.next() ^ time
      return leadership?.pause.begin(ticket, number: number, milliseconds: milliseconds, now: time)
        .map { .paused($0) } ?? .again
    case .capture(let pause):
      if leadership?.pause.end(ticket, now: time) == pause {
        cuts.add(ticket, machine, index: applied, now: time)
      }
      return cuts.capture(of: ticket, at: directory.ownPeerAddress) ?? .again
    case .complete(let pending):
      let isIgnored = settings.bugs.contains(.cutsWithoutDecisions)
      return cuts.complete(ticket, with: isIgnored ? [] : pending, now: time)
    case .keep: return cuts.keep(ticket, now: time)
    case .release:
      leadership?.pause.end(ticket, now: time)
      cuts.release(ticket)
      backups.release(cut: ticket)
      return .done
    }
  }

  /// When a pause or a state expires, in monotonic nanoseconds.
  var cutDeadline: UInt64 { min(leadership?.pause.deadline ?? .max, cuts.deadline) }

  var pausesCommits: Bool {
    leadership?.pause.isActive == true && !settings.bugs.contains(.cutsUnpaused)
  }

  @inline(never)
  mutating func expireCuts() {
    leadership?.pause.expire(now: now.monotonic)
    cuts.expire(now: now.monotonic)
    hasCuts = cutDeadline < .max || cuts.hasDiscarded
  }
}
