import KVBasics

/// A long command keeps a node from sending and answering, although nothing has failed. Times are
/// monotonic nanoseconds.
extension Clerk {
  /// The most time by which an operation outlasts its deadline, in nanoseconds.
  private static let extensionMax: UInt64 = 600_000 * nanosecondsPerMillisecond
  /// A leader that is busy for longer is replaced, in nanoseconds.
  private static let ungreetedTimeMax: UInt64 = 120_000 * nanosecondsPerMillisecond
  /// Enough for a leader to carry out or send back a write that is no script, in nanoseconds.
  private static let answerTimeMax: UInt64 = 5_000 * nanosecondsPerMillisecond

  /// Lets an operation outlast its deadline, by ten minutes at most: as long as the node that has
  /// its request says that it works or sends long answers, as long as the requests before it make
  /// progress, and see ``wasBusy(since:for:)``.
  package mutating func waitForBusyNodes(_ id: OperationID) {
    guard let slot = operations.slot(of: id) else { return }
    operations.items[slot].patience = Pending.Patience(
      submittedAt: now.monotonic, until: operations.items[slot].deadline + Self.extensionMax)
  }

  /// Lets an operation that ``waitForBusyNodes(_:)`` wait until this time for the answer of a node
  /// that cannot say whether it still works on it.
  package mutating func allowOlderNodes(_ id: OperationID, until time: UInt64) {
    if let slot = operations.slot(of: id) { operations.items[slot].olderNodesDeadline = time }
  }

  /// The caller's turn at `begin` has taken `duration` nanoseconds, and nothing was sent until its
  /// end. That time does not count for the requests of that turn, nor for operations that
  /// ``waitForBusyNodes(_:)`` and were begun or sent in it, or were waiting for a busy leader. It
  /// counts for the others, so that a caller that is always busy still notices a silent node.
  package mutating func wasBusy(since begin: UInt64, for duration: UInt64) {
    let delayed: [UInt64] = operations.keys { pending in
      guard let patience = pending.patience else { return false }
      return pending.excusedUntil > begin
        || (openAttempt(of: pending)?.sentAt ?? patience.submittedAt) >= begin
    }
    for key in delayed {
      operations[key]?.deadline += duration
      if operations[key]?.excusedUntil ?? 0 > begin { operations[key]?.excusedUntil += duration }
    }
    for request in attempts.keys(where: { $0.sentAt >= begin }) {
      attempts[request]?.sentAt += duration
    }
  }

  /// A replica has named this endpoint as its leader. If that accepts connections but does not
  /// greet, it is busy with a long command: a leader that hangs would no longer be named.
  mutating func excuse(_ id: OperationID, forLeaderAt index: Int) {
    guard let since = endpoints[index].ungreetedSince, now.monotonic < since + Self.ungreetedTimeMax
    else { return }
    operations[id]?.excusedUntil = now.monotonic + 2 * settings.attemptTimeout
  }

  /// Ends an operation whose deadline has come, or gives it a later one.
  mutating func expireOrExtend(_ id: OperationID) {
    guard let pending = operations[id], let patience = pending.patience else { return expire(id) }
    let excusedUntil: UInt64 = max(
      pending.excusedUntil, queueDeadline(of: pending),
      openAttempt(of: pending).map { excuse(for: $0, pending) } ?? 0)
    let answerDeadline: UInt64 = answerDeadline(of: pending, patience)
    if answerDeadline > now.monotonic { operations[id]?.sendBy = 0 }
    let deadline: UInt64 = min(max(pending.deadline, excusedUntil, answerDeadline), patience.until)
    guard deadline > now.monotonic else { return expire(id) }
    timers.push(.deadline(id), at: deadline)
    extendedUntil = max(extendedUntil, deadline)
  }

  /// Until when an operation may wait for its turn on a connection; 0: it does not wait for that.
  private func queueDeadline(of pending: Pending) -> UInt64 {
    guard case .queued = pending.state, let index = pending.patience?.endpoint,
      endpoints[index].advancedAt > 0
    else { return 0 }
    return endpoints[index].advancedAt + Self.answerTimeMax
  }

  /// The time that a request has spent behind others that made progress does not count.
  @inline(__always)
  mutating func restartTimeAfterQueue(_ slot: Int, on index: Int) {
    guard let patience = operations.items[slot].patience, operations.items[slot].attempts == 0,
      endpoints[index].advancedAt > patience.submittedAt
    else { return }
    operations.items[slot].deadline += endpoints[index].advancedAt - patience.submittedAt
  }

  /// Until when the node that has the request may take for its answer.
  private func excuse(for attempt: Attempt, _ pending: Pending) -> UInt64 {
    let confirms = endpoints[attempt.endpoint].welcome?.level.confirmsPendingRequests ?? false
    let own =
      !confirms
      ? pending.olderNodesDeadline
      : attempt.confirmedAt > 0 ? attempt.confirmedAt + Self.answerTimeMax : 0
    return max(own, endpoints[attempt.endpoint].large.excusedUntil(settings))
  }

  /// A write that was refused and sent again gets its whole time for the answer. Otherwise its
  /// outcome would be unknown although nothing has failed. 0: there is no such write.
  private func answerDeadline(of pending: Pending, _ patience: Pending.Patience) -> UInt64 {
    guard pending.work.isForOnce, pending.attempts > 1, let attempt = openAttempt(of: pending),
      pending.deadline > patience.submittedAt
    else { return 0 }
    return attempt.sentAt + min(pending.deadline - patience.submittedAt, Self.answerTimeMax)
  }

  private func openAttempt(of pending: Pending) -> Attempt? {
    if case .inFlight(let request) = pending.state { attempts[request] } else { nil }
  }
}
