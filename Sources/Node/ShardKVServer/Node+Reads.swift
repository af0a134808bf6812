import Fronts
import Basics
import Raft
import ShardMap
import Wire

/// Linearizable reads. They need an index that is not older than any of them. A leader gets it from
/// its followers, and a follower from its leader. The reads are answered once that index is applied
/// here.
extension Node {
  /// A read that this replica answers even though it does not lead.
  mutating func readHere(_ requester: Requester, _ body: Request.Body) {
    guard !succession.isDraining else { return reply(requester, .refused(.noLeader)) }
    guard waiters.reads.count < settings.requestsMax else {
      effects.rarePaths.insert(.overloaded)
      return reply(requester, .refused(.overloaded))
    }
    waiters.reads.add(Reader(requester: requester, body: body))
  }

  /// Asks for one index for all reads of this turn.
  mutating func beginReads() {
    guard let (context, count) = waiters.reads.beginRound(now: now.monotonic) else { return }
    if settings.tellsWhatIsApplied { effects.readsAsked.append(context) }
    if raft.role == .leader {
      if raft.holdsLease {
        counters.leaseReads += UInt64(count)
        effects.rarePaths.insert(.readsUnderLease)
      }
      raft.read(context: context)
    } else {
      raft.readAnywhere(context: context)
    }
  }

  mutating func finishRead(_ outcome: ReadOutcome) {
    switch outcome {
    case .confirmed(let context, let index):
      guard let (count, since) = waiters.reads.confirm(context, at: index) else { return }
      measures.readIndexes.record(nanoseconds: elapsed(since: since))
      if settings.tellsWhatIsApplied { effects.readsConfirmed.append((context, index)) }
      if raft.role != .leader {
        counters.followerReads += UInt64(count)
        effects.rarePaths.insert(.readsOnFollower)
      }
    case .dropped(let context):
      guard let readers = waiters.reads.drop(context) else { return }
      effects.rarePaths.insert(.readsDropped)
      refuse(readers)
    }
  }

  /// Answers the confirmed reads whose index is applied.
  mutating func serveReads() {
    while let readers = waiters.reads.takeServable(at: applied) {
      for reader in readers { serve(reader) }
    }
  }

  /// Answers the reads that have waited for their connections, as far as these take more.
  mutating func serveBacklog() {
    guard !waiters.backlog.isEmpty else { return }
    let readers = waiters.backlog
    waiters.backlog = []
    for reader in readers where callers.contains(reader.requester.connection) { serve(reader) }
  }

  /// Whether ``serveBacklog()`` has something to do in the next turn.
  var canServeBacklog: Bool {
    waiters.backlog.contains { !callers.isCongested($0.requester.connection) }
  }

  private mutating func serve(_ reader: Reader) {
    // A few short requests can ask for gigabytes.
    if callers.isBackedUp(reader.requester.connection) { return waiters.backlog.append(reader) }
    if reader.requester.connection.door == .http {
      return http.confirmed(reader.requester, replicaState.room, leader: leaderAddress, &clerk)
    }
    if service.hasLocks, let wait = service.lockWait(of: reader.requester, reader.body) {
      let until = now.monotonic + LockedRead.patience
      return waiters.locked.append(LockedRead(reader: reader, wait: wait, until: until))
    }
    answer(reader)
  }

  /// Answers the reads whose keys are no longer locked. Call this after each entry, because the
  /// next one may lock them again.
  mutating func serveLockedReads() {
    let all = waiters.locked
    waiters.locked = []
    for read in all {
      if !service.isLocked(read.wait) {
        let isBackedUp = callers.isBackedUp(read.reader.requester.connection)
        if isBackedUp { waiters.backlog.append(read.reader) } else { answer(read.reader) }
      } else if now.monotonic < read.until {
        waiters.locked.append(read)
      } else {
        reply(read.reader.requester, .refused(.notReady))
      }
    }
  }

  private mutating func answer(_ reader: Reader) {
    switch reader.body {
    case .redis?, nil:
      let time = raft.role == .leader ? raft.nextStamp() : 0
      let form = reader.body == nil ? .parts : callers.answers(on: reader.requester.connection)
      if let answer = service.confirmed(
        reader.requester, reader.body, form, at: time, applied: applied)
      {
        reply(reader.requester, answer)
      } else {
        measure(reader.requester, .ok)
      }
    case let body?:
      let answer = answer(body)
      service.count(body, answer: answer)
      reply(reader.requester, answer)
    }
  }

  /// The machine's answer. An answer with a configuration also names the node to ask for the next
  /// one.
  private func answer(_ body: Request.Body) -> Reply.Body {
    let answer = service.read(body)
    guard case .configuration(let configuration, _) = answer else { return answer }
    return .configuration(configuration, controllers: roster.members.map(\.address.peer))
  }

  /// Leadership has ended, so unconfirmed reads must be sent to the next leader.
  mutating func abandonReads() {
    let (asked, new) = waiters.reads.takeUnconfirmed()
    if !asked.isEmpty { effects.rarePaths.insert(.readsAbandoned) }
    refuse(asked + new)
  }

  private mutating func refuse(_ readers: [Reader]) {
    for reader in readers {
      if settings.bugs.contains(.readsOutliveLeadership), let body = reader.body {
        reply(reader.requester, service.read(body))
      } else if let body = reader.body, service.isForAnyReplica(body) {
        reply(reader.requester, .refused(.noLeader))
      } else {
        reply(reader.requester, .refused(.wrongLeader(hint: leaderAddress)))
      }
    }
  }
}
