import KVBasics
import KVClerk
import KVHTTPAPI
import KVJournal
import KVLinks
import KVMetrics
import KVPorts
import KVRaftMessages
import KVRedisCommands
import KVServices
import KVShardMap
import KVWire
import Raft

/// One replica of one group as a value: ``turn(_:_:)`` takes inputs and returns what must be done.
/// The program around it (a loop with real sockets and files, or a simulator) carries out these
/// effects without knowing what they mean. A forgotten copy of a node would keep the whole state
/// of its moment in memory, so its owners cannot be copied. The node itself can, because the
/// compiler would otherwise track each of its hundreds of fields in each of its functions.
///
/// Each turn has these steps, and the order of ``NodeEffects`` continues them outside:
///
/// 1. The clock is set, and ticks in which nothing could happen are counted. No timer expires yet,
///    so that a process that was stopped first handles the waiting events.
/// 2. Raft is told about finished syncs, and all received messages are handled. Requests of the
///    service's own clients are only queued.
/// 3. Raft gets the ticks that are due, and a leader starts its background requests.
/// 4. The node takes what Raft has ready: entries go to the journal; messages that promise nothing
///    leave now; votes and acknowledgements wait for the sync; committed entries are applied and
///    answered. Then the first of the service's own clients start their requests, and the node
///    takes what Raft has ready for these, too.
/// 5. The journal's batch is written, and one sync is ordered for everything in it.
///
/// *Upkeep* is all that no request waits for. A busy node does it once a tick, so that it costs
/// requests nothing.
package struct Node: Sendable {
  package let identity: ReplicaIdentity
  var settings: NodeSettings
  private let anchor = Anchor()

  var now: Moment
  var schedule: Schedule
  package internal(set) var raft: RaftNode
  /// Not a generic parameter, so that the node is compiled once, and side by side with services.
  package internal(set) var service: any NodeService
  /// What the service needed at the end of the last turn.
  var demand = ServiceDemand()
  var disk: NodeDisk
  var capacity = Capacity()
  var random: SeededGenerator
  var clerk: Clerk
  package internal(set) var http: HTTPAPI
  var effects = NodeEffects()

  var applying: Applying

  var roster: Roster
  var callers: Callers
  var peers = PeerLinks()
  var linkWatch = LinkWatch()
  var relays = Relays()
  /// The bytes to send at the end of this turn, in the order of first use.
  var outbox = Outbox()

  var waiters = Waiters()
  /// The age of the applied state, for reads that any replica answers.
  var freshness = Freshness()
  var backgroundRequests = BackgroundRequests()
  var succession = Succession()
  var candidacy = Candidacy()

  var comparison = StateComparison()
  var clockWatch = ClockWatch()

  /// The role and term in the last log line about a change.
  private var told = (role: Role.follower, term: Term.zero)
  package internal(set) var counters = NodeCounters()
  /// The end of the log when the node started.
  let lastIndexAtStart: LogIndex
  var measures = NodeMeasures()
  var slowRequests = SlowRequests()
  /// The results of the last hour, and what else happened in it.
  var history = NodeHistory()

  /// Carries out one whole turn.
  package mutating func turn(_ now: Moment, _ inputs: [NodeInput]) -> NodeEffects {
    let lastTurn: UInt64 = self.now.monotonic
    self.now = now
    (applying.bytes, applying.commands, applying.newCommands) = (0, 0, 0)
    waiters.slow.beginTurn()
    service.beginTurn(now)
    http.beginTurn(now)
    raft.setTime(now)
    var isUpkeepDue = schedule.beginTurn(now.monotonic, hasInputs: !inputs.isEmpty)
    passTicks()
    var clerkInputs: [LinkInput] = []
    for input in inputs {
      if !input.isRoutine { isUpkeepDue = true }
      switch input {
      case .synced(let number): synced(number)
      case .diskSpace(let space): measured(space)
      case .memorySpace(let space): measured(space)
      case .folderLost: folderIsLost()
      case .diskProbed(let fault): diskWasProbed(fault)
      case .background(let result): backgroundDone(result)
      case .scripts(let results): tell(.scriptsFinished(results))
      case .wasBusy(let duration): wasBusy(since: lastTurn, for: duration)
      case .idleTime(let isLeft): tell(.idleTimeChanged(isLeft: isLeft))
      case .inputLeft: tell(.inputLeft)
      case .measured(let process): counters.process = process
      case .noticed(let notices): counters.notices = notices
      case .settings(let new):
        // The callers of relays must log in again.
        effects.links += relays.closeAll()
        take(new)
      case .machine(let view): take(view)
      case .machineClient(let connection): http.noteMachineClient(connection)
      case .stop: beginDraining()
      case .link(let link): handle(link, &clerkInputs)
      }
    }
    if case .rebuild? = effects.stop { return endForRebuild() }
    isUpkeepDue = isUpkeepDue || !clerkInputs.isEmpty || needsUpkeep
    noteJournalCapacity()
    if !demand.reservations.isEmpty || isUpkeepDue && usesMemoryQueue { serveMemoryQueue() }
    if isUpkeepDue { upkeepBeforeRequests() }
    runBackgroundRequests(clerkInputs)
    if isUpkeepDue { noteFindings() }
    beginReads()
    proposeClock()
    settle()
    if waiters.long.count > 0, proposeParts() { settle() }
    if !waiters.backlog.isEmpty { serveBacklog() }
    if !waiters.slow.isEmpty { serveSlowReads() }
    if !waiters.locked.isEmpty { serveLockedReads() }
    if !waiters.blocked.isEmpty { resumeBlocked() }
    if serveOwnClients() {
      beginReads()
      settle()
    }
    if case .rebuild? = effects.stop { return endForRebuild() }
    isUpkeepDue = isUpkeepDue || isTransferring
    if isUpkeepDue { upkeepAfterRequests() }
    updateFreshness()
    flushJournal()
    if succession.drainDeadline != nil { drain() }
    demand = service.demand
    raft.hasListeners = demand.hasListeners
    if demand.pausesCommits != raft.pausesCommits { raft.pauseCommits(demand.pausesCommits) }
    schedule.nextTurn = deadline(afterUpkeep: isUpkeepDue)
    flushPorts()
    var result = NodeEffects()
    swap(&result, &effects)
    return result
  }

  @inline(__always)
  private mutating func flushPorts() {
    callers.flushBatches(into: &outbox)
    outbox.flush(into: &effects.links)
    callers.flush(into: &effects.links, now: now.monotonic)
    service.flush(into: &effects.links, &effects.events)
    http.flush(into: &effects.links, &effects.events)
  }

  private mutating func upkeepBeforeRequests() {
    advanceTime()
    noteGroupCapacity()
    noteClocks()
    sendAwayRivalOfLeader()
    if now.monotonic >= callers.pendingDeadline { confirmPendingRequests() }
    checkCopies()
    searchGroup()
  }

  private mutating func upkeepAfterRequests() {
    continueSuccession()
    shortenLog()
    writeSnapshot()
    discardGivenUp()
  }

  /// Takes what Raft has ready until there is no more, because applying an entry can cause another
  /// proposal. If many committed entries arrive at once, as after a start, the next turns apply the
  /// rest.
  mutating func settle() {
    followMembership()
    while effects.stop == nil, case let applies = appliesMore, raft.hasReady(applying: applies) {
      var ready = raft.takeReady(applying: applies)
      if let index = ready.contradiction { return giveUpContradicted(at: index) }
      if let trust = ready.trust { noteDoubt(trust) }
      counters.elections += raft.term > told.term && raft.role != .follower ? 1 : 0
      if let first = ready.entries.first, first.index <= disk.journal.last.index {
        effects.rarePaths.insert(.logTruncated)
      }
      disk.append(ready)
      noteRole()
      for message in ready.messages where !holds(message) { send(message) }
      disk.hold(ready.messagesAfterSync)
      for entry in ready.committed where effects.stop == nil {
        applying.bytes += entry.weight
        apply(entry)
        if !waiters.locked.isEmpty { serveLockedReads() }
      }
      if !ready.committed.isEmpty, refusesGrowth { noteDeletes() }
      // Nothing else here changes the membership.
      if !ready.entries.isEmpty || !ready.committed.isEmpty { followMembership() }
      for outcome in ready.reads { finishRead(outcome) }
      for chunk in ready.receivedSections { disk.received.append(chunk) }
      for wanted in ready.wantedSections { orderSection(wanted) }
      for wanted in ready.wantedEntries { orderEntries(wanted) }
      raft.reuseArrays(of: &ready)
      serveReads()
    }
    if waiters.reads.hasRounds, !raft.isLeader { declineLateReads() }
    // A leader that steps down because no quorum answers has nothing to store or send.
    if effects.stop == nil { noteRole() }
  }

  @inline(__always)
  private var appliesMore: Bool {
    applying.bytes < settings.appliedBytesMax
      && applying.commands < settings.appliedCommandsMax && !holdsEntries
  }

  private mutating func apply(_ entry: Entry) {
    invariant(
      entry.index == applied.next, "\(identity.replica) applies \(entry.id) after \(applied)")
    var proposal =
      waiters.proposals.isEmpty ? nil : waiters.proposals.removeValue(forKey: entry.index)
    let clock = service.clock
    // The entry of another leader may be in the place of the proposal, which is then lost for good.
    let isOverwritten = proposal.map { $0.term != entry.term } ?? false
    let isAnswered =
      entry.kind == .command && (!isOverwritten || settings.bugs.contains(.answersByIndexAlone))
    if entry.kind == .command {
      applyCommand(entry, for: isAnswered ? proposal.take() : nil)
    } else {
      if entry.kind == .membership { noteMembership(entry) }
      service.advanceClock(to: entry.stamp)
      applied = entry.index
      if entry.kind == .clock, !entry.payload.isEmpty, !captureRange(entry.payload) {
        stop(at: entry, "it names an unknown range of the state")
      }
    }
    if let proposal {
      if isOverwritten { effects.rarePaths.insert(.proposalOverwritten) }
      reply(proposal, .refused(.wrongLeader(hint: leaderAddress)))
    }
    let later = service.clock
    raft.raiseClock(to: later)
    captureForComparison(passing: clock, to: later)
  }

  private mutating func applyCommand(_ entry: Entry, for proposal: Proposal?) {
    let outcome = service.apply(entry, for: proposal?.requester, proposal?.others ?? [])
    if case .unreadable(let reason) = outcome { return stop(at: entry, reason) }
    // A replica that wins right after its start applies old changes again, as the leader.
    if case .reply(_, let change?) = outcome,
      entry.id.term == raft.term || entry.id.index > lastIndexAtStart
    {
      noteChange(change, for: proposal?.requester)
    }
    applied = entry.index
    applying.commands += outcome.commandCount
    if entry.index > applying.lastAtStart { applying.newCommands += outcome.commandCount }
    discardGivenUp()
    if settings.tellsWhatIsApplied {
      var command = AppliedCommand(entry: entry.id, payload: entry.payload)
      if case .reply(let body, _) = outcome { command.replies = [body] }
      if case .replies(let bodies) = outcome { command.replies = bodies }
      effects.applied.append(command)
    }
    guard let proposal else { return }
    switch outcome {
    case .reply(let body, _): reply(proposal, body)
    case .replies(let bodies):
      reply(proposal.requester, bodies[0])
      for (share, body) in zip(proposal.others, bodies.dropFirst()) { reply(share.requester, body) }
    case .delivered(_, let body):
      if let body { reply(proposal.requester, body) } else { measure(proposal.requester, .ok) }
      // Native requests are measured with their replies.
      for share in proposal.others where share.requester.origin != .native {
        measure(share.requester, .ok)
      }
    case .again, .unreadable:
      effects.rarePaths.insert(.proposalDecidedAnew)
      guard let request = proposal.request else {
        return reply(proposal, .refused(.wrongLeader(hint: leaderAddress)))
      }
      return lead(request, of: proposal.requester)
    }
    measures.commits.record(nanoseconds: elapsed(since: proposal.since))
    if settings.tellsWhatIsApplied { effects.answered.append((proposal.term, entry.id)) }
  }

  /// A newer program wrote an entry that this one cannot read. If it skipped the entry, its state
  /// would differ from the other replicas'.
  private mutating func stop(at entry: Entry, _ reason: String) {
    leave(
      because: "entry \(entry.id) in the log of group \(identity.group) cannot be applied: "
        + "\(reason). A newer program wrote it: run that program on this folder")
  }

  private mutating func noteMembership(_ entry: Entry) {
    effects.rarePaths.insert(.membershipApplied)
    forgetRelocation()
    guard settings.tellsWhatIsApplied, let membership = try? Membership(encoded: entry.payload)
    else { return }
    effects.memberships.append(AppliedMembership(entry: entry.id, membership: membership))
  }

  /// Logs changes of the role, and answers clients whose requests may never finish.
  @inline(__always)
  private mutating func noteRole() {
    if raft.role != told.role || raft.term != told.term { noteNewRole() }
  }

  @inline(never)
  private mutating func noteNewRole() {
    let led = told.role == .leader
    if raft.role == .leader {
      counters.leaderships += 1
      if identity.group != .none {
        tell(.beganLeading(seed: random.next()))
        beginResumption()
      }
      effects.events.append(
        LogEvent(.info, "became leader of term \(raft.term)", isInHistory: true))
      tellOfCopies()
    } else if led {
      effects.events.append(
        LogEvent(.info, "stopped leading in term \(raft.term)", isInHistory: true))
    }
    if led { candidacy.endLeading(in: told.term, now: now.monotonic) }
    told = (raft.role, raft.term)
    if led {
      effects.rarePaths.insert(.steppedDown)
      if raft.role != .leader { tell(.endedLeading) }
      abandonLeadership()
    }
  }
}

extension Node {
  /// The last applied entry, which `service` contains.
  package internal(set) var applied: LogIndex {
    get { applying.last }
    set { applying.last = newValue }
  }

  /// The latest time for the next turn, in monotonic nanoseconds.
  package var nextDeadline: UInt64 { schedule.nextTurn }
}

/// The progress of applying the log.
struct Applying: Sendable {
  var last: LogIndex
  /// The last entry that was in the log at the start. Everything up to it was written before.
  let lastAtStart: LogIndex
  /// The size of the entries that were applied in this turn.
  var bytes = 0
  var commands = 0
  /// How many of ``commands`` were written since the start.
  var newCommands = 0

  init(last: LogIndex, lastAtStart: LogIndex) {
    self.last = last
    self.lastAtStart = lastAtStart
  }
}
