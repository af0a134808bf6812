import KVClerk
import KVHTTPAPI
import KVMetrics
import KVPorts
import KVServices
import KVShardMap
import KVWire
import Raft

/// Linearizable reads. They need an index that is not older than any of them. A leader gets it from
/// its followers, and a follower from its leader. The reads are answered once that index is applied
/// here.
extension Node {
  /// A read that this replica answers even though it does not lead.
  mutating func readHere(_ request: ServiceRequest, of requester: Requester) {
    guard !succession.isDraining else { return reply(requester, .refused(.noLeader)) }
    guard waiters.reads.count < settings.requestsMax else {
      effects.rarePaths.insert(.overloaded)
      return reply(requester, .refused(.overloaded))
    }
    waiters.reads.add(Reader(requester: requester, request: request))
  }

  /// Begins the reads of HTTP and etcd clients whose keys this follower has.
  mutating func takeReadsOfClerk() {
    while let (id, operation) = clerk.takeOwnRead() {
      let configuration = service.configuration
      var request: ServiceRequest?
      switch operation {
      case .get(let key, _) where configuration.owner(ofKey: key) == identity.group:
        request = .native(.get(key: key))
      case .namespace(let key, let work, _) where configuration.owner(ofKey: key) == identity.group:
        request = ServiceRequest(.redis(configuration.layout.shard(of: key), work: work))
      default: break
      }
      guard let request else {
        clerk.resolve(id, with: nil)
        continue
      }
      var requester = Requester(part: .clerk, request: id.rawValue)
      (requester.operation, requester.since) = (Self.operation(of: request), now.monotonic)
      waiters.reads.add(Reader(requester: requester, request: request, mayDecline: true))
    }
  }

  private static func operation(of request: ServiceRequest) -> Int {
    guard case .native(let body) = request else {
      return RequestOperation(.redis(ShardID(0), work: [])).rawValue
    }
    return RequestOperation(body).rawValue
  }

  /// Sends the reads to the leader whose index this follower has not applied in the turn of its
  /// answer. It lacks entries, or has many to apply.
  mutating func declineLateReads() {
    for reader in waiters.reads.takeImpatient() {
      if settings.bugs.contains(.laggingFollowerAnswers) { serve(reader) } else { decline(reader) }
    }
  }

  /// This does not count as a failed request, because the leader will answer it.
  private mutating func decline(_ reader: Reader) {
    effects.rarePaths.insert(.followerReadDeclined)
    if reader.requester.origin == .clerk {
      clerk.resolve(OperationID(rawValue: reader.requester.request), with: nil)
    } else {
      tell(.refused(reader.requester, .refused(.notReady)))
    }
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
    case .confirmed(let context, let index, let clock):
      guard let (count, since) = waiters.reads.confirm(context, at: index, leaderTime: clock)
      else { return }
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
      for reader in readers { if waiters.slow.admits() { serve(reader) } else { postpone(reader) } }
      waiters.reads.reuse(consume readers)
    }
  }

  @inline(never)
  private mutating func postpone(_ reader: Reader) {
    switch reader.requester.origin {
    case .native: callers.noteQueued(reader.requester, now: now.monotonic)
    case .redis: break
    case .clerk: return decline(reader)
    default: return serve(reader)
    }
    waiters.slow.append(reader)
  }

  /// Answers some of the reads that earlier turns had no time for.
  @inline(never)
  mutating func serveSlowReads() {
    var slow = SlowReads()
    swap(&slow, &waiters.slow)
    let (next, left) = slow.take(now: now.monotonic, hasLeft: hasGivenUp)
    waiters.slow = slow
    for reader in left { reply(reader.requester, .refused(.notReady)) }
    for (place, reader) in next.enumerated() {
      if waiters.slow.isSpent { return waiters.slow.putBack(next[place...]) }
      serve(reader)
    }
  }

  /// Answers the reads that have waited for their connections, as far as these take more.
  mutating func serveBacklog() {
    let readers = waiters.backlog
    waiters.backlog = []
    for reader in readers where callers.contains(reader.requester.connection) { serve(reader) }
  }

  /// Whether ``serveBacklog()`` has something to do in the next turn.
  var canServeBacklog: Bool {
    waiters.backlog.contains { !callers.isCongested($0.requester.connection) }
  }

  @inline(never)
  private mutating func confirmHealth(to requester: Requester) {
    http.confirmed(requester, replicaState.room, leader: leaderAddress, status(), &clerk)
  }

  private mutating func serve(_ reader: Reader) {
    // A few short requests can ask for gigabytes.
    if callers.isBackedUp(reader.requester.connection) { return waiters.backlog.append(reader) }
    if reader.requester.origin == .http {
      return confirmHealth(to: reader.requester)
    }
    answer(reader, hasWaited: false)
  }

  /// Answers the reads whose keys are no longer locked. Call this after each entry, because the
  /// next one may lock them again.
  mutating func serveLockedReads() {
    let all = waiters.locked
    waiters.locked = []
    for read in all {
      if !service.isBlocked(read.wait) {
        let isBackedUp = callers.isBackedUp(read.reader.requester.connection)
        if isBackedUp {
          waiters.backlog.append(read.reader)
        } else {
          answer(read.reader, hasWaited: true)
        }
      } else if now.monotonic < read.until {
        waiters.locked.append(read)
      } else {
        if raft.role == .leader { service.noteTimeout(of: read.wait) }
        reply(read.reader.requester, .refused(.notReady))
      }
    }
  }

  private mutating func answer(_ reader: Reader, hasWaited: Bool) {
    let requester = reader.requester
    var context = ReadContext(applied: applied)
    (context.hasWaited, context.mayDecline) = (hasWaited, reader.mayDecline)
    if reader.mayDecline { context.time = reader.leaderTime }
    switch reader.request {
    case .native?: break
    case .peer?:
      context.form = callers.answers(on: requester.connection)
      fallthrough
    case nil: if raft.role == .leader { context.time = raft.nextStamp() }
    }
    switch service.read(reader.request, of: requester, context) {
    // An answer with a configuration also names the nodes to ask for the next one.
    case .reply(.configuration(let configuration, _, let leaders)):
      let controllers = roster.members.map(\.address.peer)
      reply(requester, .configuration(configuration, controllers: controllers, leaders: leaders))
    case .reply(let body): reply(requester, body)
    case .taken: measure(requester, .ok)
    case .scanned(let bytes, let body):
      waiters.slow.noteScan(bytes: bytes)
      if let body { reply(requester, body) } else { measure(requester, .ok) }
    case .wait(let wait): waiters.locked.append(BlockedRequest(reader, wait, now: now.monotonic))
    case .declined: decline(reader)
    }
  }

  /// Leadership has ended, so unconfirmed reads must be sent to the next leader.
  mutating func abandonReads() {
    let (asked, new) = waiters.reads.takeUnconfirmed()
    if !asked.isEmpty { effects.rarePaths.insert(.readsAbandoned) }
    refuse(asked + new)
  }

  private mutating func refuse(_ readers: [Reader]) {
    for reader in readers {
      if settings.bugs.contains(.readsOutliveLeadership), reader.request != nil {
        answer(reader, hasWaited: true)
      } else if reader.mayDecline {
        decline(reader)
      } else if reader.request?.isForAnyReplica == true {
        reply(reader.requester, .refused(.noLeader))
      } else {
        reply(reader.requester, .refused(.wrongLeader(hint: leaderAddress)))
      }
    }
  }
}
