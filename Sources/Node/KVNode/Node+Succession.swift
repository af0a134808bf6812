import KVBasics
import KVPorts
import KVServices
import KVShardMap
import KVWire

extension Node {
  /// Whether new requests wait, because the next leader must answer them.
  var isTransferring: Bool {
    succession.isWanted || raft.transferTarget != nil
  }

  /// Begins to transfer leadership. Active proposals and reads are finished first.
  mutating func beginTransfer(to target: ReplicaID?, for requester: Requester?) {
    succession.begin(to: target, for: requester, now: now.monotonic)
  }

  /// Whether a request must wait until the leader is known. A replica that has left the group is
  /// not told about its next leader, so there it does not wait.
  var holdsRequests: Bool {
    if raft.isLeader {
      return isTransferring && !settings.bugs.contains(.writesDuringTransfer)
    }
    return raft.leader == nil && !raft.isRemoved
      && succession.awaitsLeader(now: now.monotonic)
  }

  mutating func hold(_ request: ServiceRequest, of requester: Requester) {
    guard succession.held.count < settings.requestsMax else {
      return reply(requester, .refused(.overloaded))
    }
    succession.hold(Succession.HeldRequest(requester: requester, request: request))
  }

  /// Continues a transfer, and answers the requests that waited for it.
  mutating func continueSuccession() {
    if raft.role == .leader, isTransferring { succession.noteTransferring(now: now.monotonic) }
    succession.note(target: raft.transferTarget)
    if succession.isDraining, succession.transfer == nil, raft.role == .leader, !isAlone {
      beginTransfer(to: nil, for: nil)
    }
    advanceTransfer()
    releaseHeld()
  }

  /// Whether there is no other replica that could lead.
  var isAlone: Bool { raft.membership.voters == [identity.replica] }

  private mutating func advanceTransfer() {
    guard let current = succession.transfer else { return }
    guard raft.role == .leader else {
      let answer: Reply.Body =
        current.hasBegun ? .done(.zero) : .refused(.wrongLeader(hint: leaderAddress))
      if let requester = current.requester { reply(requester, answer) }
      succession.end()
      return
    }
    if current.hasBegun {
      guard raft.transferTarget == nil else { return }
      fail(current, "the other replica did not take over in time. This one still leads: try again.")
    } else if waiters.count == 0
      || current.isOverdue(hasProposals: !waiters.proposals.isEmpty, now: now.monotonic)
    {
      if let refusal = raft.transferLeadership(to: current.target) {
        return fail(current, "\(refusal)")
      }
      succession.noteBegun()
      settle()
    }
  }

  private mutating func fail(_ current: Succession.Transfer, _ reason: String) {
    if let requester = current.requester { reply(requester, .refused(.invalid(Reason(reason)))) }
    candidacy.noteFailedTransfer()
    succession.end()
  }

  private mutating func releaseHeld() {
    guard !succession.held.isEmpty, !holdsRequests || isAlone else { return }
    for held in succession.release() { decide(held.request, of: held.requester) }
    settle()
  }

  // Stopping.

  /// Begins to stop: new requests wait for the next leader, and the most up-to-date replica becomes
  /// the leader.
  mutating func beginDraining() {
    succession.drain(
      until: now.monotonic + settings.drainMilliseconds * nanosecondsPerMillisecond)
  }

  /// A group's only replica has no successor that could finish what other groups have begun. So it
  /// serves other nodes until they leave.
  func servesWhileStopping(_ request: ServiceRequest) -> Bool {
    if case .peer = request { isAlone } else { false }
  }

  /// Ends a node that was asked to stop, once no client waits for it and other nodes have left.
  mutating func drain() {
    guard let deadline = succession.drainDeadline else { return }
    let isLate = now.monotonic >= deadline
    if isLate {
      for request in succession.release() {
        reply(request.requester, .refused(.wrongLeader(hint: leaderAddress)))
      }
    }
    if !service.isBusy { succession.noteIdle() }
    let hasHandedOver = raft.role != .leader || isAlone
    if !succession.hasAnnouncedStop, isLate || hasHandedOver && !needsOtherNodes { announceStop() }
    guard let noticeDeadline = succession.noticeDeadline,
      callers.forwarders.isEmpty || now.monotonic >= noticeDeadline,
      isLate || hasHandedOver && isIdle
    else { return }
    if service.usage.hasLastWrites, succession.awaitsLastWrites(now: now.monotonic) { return }
    effects.stop = effects.stop ?? .drained
  }

  /// Whether work under way needs further requests of other nodes, or of this one's own clerk.
  private var needsOtherNodes: Bool {
    let usage = service.usage
    return usage.offersStreams || (isAlone ? service.isBusy || usage.hasLocks : waiters.count > 0)
  }

  /// Asks other nodes to close their connections. If this node closed them, a write that was just
  /// on its way would have an unknown outcome: its sender cannot know that it never arrived.
  private mutating func announceStop() {
    succession.announceStop(now: now.monotonic)
    for connection in callers.forwarders.sorted() { outbox.send(.stopping, on: connection) }
  }

  private var isIdle: Bool {
    waiters.proposals.isEmpty && waiters.long.count == 0 && !waiters.reads.hasRounds
      && waiters.backlog.isEmpty && waiters.slow.isEmpty && succession.held.isEmpty
      && !service.isBusy && !http.isBusy
      && disk.flight == nil && effects.sync == nil
  }
}
