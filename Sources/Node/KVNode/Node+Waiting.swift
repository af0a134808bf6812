import KVBasics
import KVPorts
import KVServices

/// A request or a confirmed read that its service cannot serve yet.
struct BlockedRequest: Sendable {
  let reader: Reader
  let wait: Wait
  /// When it is answered in any case, in monotonic nanoseconds.
  let until: UInt64

  init(_ reader: Reader, _ wait: Wait, now: UInt64) {
    self.reader = reader
    self.wait = wait
    until = now + holdNanoseconds
  }
}

/// Requests that wait for a moment at a leader: for moving shards, locks, scripts or memory.
extension Node {
  /// Whether another request may wait.
  var mayWait: Bool { raft.role == .leader && waiters.blocked.count < settings.requestsMax }

  /// Whether a write must wait at its sender, because those that wait here take too much memory.
  /// Large ones were only read because there is memory for them.
  func isCrowded(for request: ServiceRequest) -> Bool {
    let sizes = AdmissionQueue.bytesMin...LargeRequests.bytesMin
    guard sizes.contains(request.writtenBytes) else { return false }
    let blocked = waiters.blocked.compactMap { $0.reader.request?.writtenBytes }.filter(
      sizes.contains)
    return blocked.reduce(waiters.long.nativeBytes, +) > capacity.memory.requestAllowance.budget
  }

  mutating func block(_ request: ServiceRequest, of requester: Requester, by wait: Wait) {
    if case .memory = wait { effects.rarePaths.insert(.awaitedMemory) }
    let reader = Reader(requester: requester, request: request)
    waiters.blocked.append(BlockedRequest(reader, wait, now: now.monotonic))
  }

  /// Continues the requests that are no longer blocked, and ends those that have waited too long.
  mutating func resumeBlocked() {
    let all = waiters.blocked
    waiters.blocked = []
    for blocked in all {
      guard let request = blocked.reader.request else { continue }
      let requester = blocked.reader.requester
      if now.monotonic >= blocked.until || raft.role != .leader {
        giveUp(request, of: requester, blocked.wait)
      } else if isBlocked(blocked.wait) {
        waiters.blocked.append(blocked)
      } else {
        route(request, of: requester)
      }
    }
    if waiters.blocked.count < all.count {
      beginReads()
      settle()
    }
  }

  /// Tells callers that their queued requests are not lost, unless the group commits nothing.
  mutating func confirmPendingRequests() {
    let isStuck = !waiters.proposals.isEmpty && applied == waiters.appliedAtNotice
    waiters.appliedAtNotice = applied
    for (connection, requests) in callers.takePending(now: now.monotonic) where !isStuck {
      outbox.send(.pending(requests: requests), on: connection)
    }
  }

  private mutating func isBlocked(_ wait: Wait) -> Bool {
    if case .memory = wait { awaitsMemory } else { service.isBlocked(wait) }
  }

  mutating func giveUp(_ request: ServiceRequest, of requester: Requester, _ wait: Wait) {
    if case .turn(_, _, let answer) = wait, raft.role == .leader { return reply(requester, answer) }
    let isBusy = raft.role == .leader && service.noteTimeout(of: wait)
    // These end by themselves, so they must not use up the time limit of the sender.
    let isPassing =
      switch wait {
      case .data(_, orScripts: true), .memory: true
      default: isBusy && request.writtenBytes > 0
      }
    if isPassing, raft.role == .leader {
      let level = callers[requester.connection]?.level ?? .zero
      tell(.writeTimedOut(requester, request, sender: level))
    } else if case .reply(let answer)? = service.admitAnywhere(
      request, LocalContext(applied: applied))
    {
      reply(requester, answer)
    } else {
      reply(requester, .refused(.notReady))
    }
  }
}
