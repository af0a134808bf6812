import KVBasics

/// The limits of a ``SessionTable``. They affect answers, so all replicas must have the same.
package struct SessionLimits: Hashable, Sendable {
  /// The most sessions. One more replaces the session that was unused for the longest time.
  package var sessionsMax: Int
  /// The most answers of one session. One more replaces the answer with the lowest number.
  package var answersMax: Int
  /// After so many milliseconds of the replicated clock, an unused session is deleted.
  package var idleMilliseconds: UInt64

  package init(
    sessionsMax: Int = 4096, answersMax: Int = 1024, idleMilliseconds: UInt64 = 3_600_000
  ) {
    self.sessionsMax = sessionsMax
    self.answersMax = answersMax
    self.idleMilliseconds = idleMilliseconds
  }
}

/// What a ``SessionTable`` knows about a write.
package enum SessionVerdict: Hashable, Sendable {
  /// The write was not applied before: apply it and record the answer.
  case new
  /// The write was applied before, with this answer: do not apply it again.
  case repeated(UInt64)
  /// It is no longer known whether the write was applied, or no client waits for it: do not apply
  /// it.
  case expired
}

/// Stores the answers to writes, so that a repeated write changes nothing.
///
/// An answer is a number whose meaning only the table's owner knows. Sessions are in ascending
/// order of their ids, which is nearly the order of their creation. So the table needs no hashing,
/// and has the same order on every replica.
///
/// When a session is deleted, ``floor`` rises to the time at which it was issued. An unknown
/// session issued at or before that time may be a deleted one, so its writes are refused. A write
/// may therefore be refused without need, but is never applied twice.
package struct SessionTable: Equatable, Sendable {
  package struct Answer: Hashable, Sendable {
    package var sequence: UInt64
    package var value: UInt64
  }

  package struct Session: Hashable, Sendable {
    var id: SessionID
    /// The replicated clock at the session's last write.
    var lastUsed: UInt64
    /// No client waits for writes with lower numbers, because they were answered or given up.
    var firstUnanswered: UInt64
    /// In ascending order of their numbers, possibly with gaps, because requests may arrive in any
    /// order.
    package var answers: [Answer] = []
  }

  package let limits: SessionLimits
  /// Unknown sessions that were issued at or before this time are refused.
  package internal(set) var floor: UInt64 = 0
  package internal(set) var sessions: [Session] = []
  /// No session was last used before this time, which saves looking at each of them.
  var oldestUse = UInt64.max

  package init(limits: SessionLimits = SessionLimits()) { self.limits = limits }

  /// Compares the content, and not when each table next looks for unused sessions.
  package static func == (left: Self, right: Self) -> Bool {
    left.limits == right.limits && left.floor == right.floor && left.sessions == right.sessions
  }

  package var count: Int { sessions.count }
  package var isEmpty: Bool { sessions.isEmpty && floor == 0 }

  /// Issues a new session. It enters the table with its first write, so that opening a session
  /// needs no log entry.
  package func issue(nonce: UInt64, clock: UInt64) -> SessionID {
    SessionID(issued: max(clock, floor + 1), nonce: nonce)
  }

  /// What is known about a write before it is proposed. `new` may change, because entries of the
  /// log are not applied yet; the other results are final.
  package func verdict(for id: WriteID) -> SessionVerdict {
    let position = position(of: id.session)
    guard position < sessions.count, sessions[position].id == id.session else {
      return id.session.issued <= floor || id.sequence < id.firstUnanswered ? .expired : .new
    }
    return verdict(for: id, in: position)
  }

  /// Decides whether to apply a committed write; `clock` is the replicated clock at the write. If
  /// the result is `new`, call ``record(_:answer:clock:)`` next.
  package mutating func admit(_ id: WriteID, clock: UInt64) -> SessionVerdict {
    expireIdle(clock: clock)
    let position = position(of: id.session)
    guard position < sessions.count, sessions[position].id == id.session else {
      // No session is issued in the future. Otherwise a forged id could raise the floor to its time
      // when it is deleted.
      let isIssued = id.session.issued <= max(clock, floor + 1)
      let isUnknown = id.session.issued > floor && id.sequence >= id.firstUnanswered
      return isIssued && isUnknown ? .new : .expired
    }
    let verdict = verdict(for: id, in: position)
    sessions[position].lastUsed = max(sessions[position].lastUsed, clock)
    forgetAnswers(below: id.firstUnanswered, in: position)
    return verdict
  }

  /// Stores the answer to a write for which ``admit(_:clock:)`` has returned `new`.
  package mutating func record(_ id: WriteID, answer: UInt64, clock: UInt64) {
    var position = position(of: id.session)
    if position == sessions.count || sessions[position].id != id.session {
      if sessions.count >= limits.sessionsMax {
        evictLeastRecentlyUsed()
        position = self.position(of: id.session)
      }
      let used = max(clock, id.session.issued)
      sessions.insert(
        Session(id: id.session, lastUsed: used, firstUnanswered: id.firstUnanswered), at: position)
      oldestUse = min(oldestUse, used)
    }
    insert(Answer(sequence: id.sequence, value: answer), in: position)
  }

  /// From now on, unknown sessions that were issued up to `moment` are refused.
  package mutating func raiseFloor(to moment: UInt64) { floor = max(floor, moment) }

  /// The number of sessions with lower ids than `id`, which is the session's index if it exists.
  func position(of id: SessionID) -> Int {
    var low = 0
    var high = sessions.count
    while low < high {
      let middle = (low + high) / 2
      if sessions[middle].id < id { low = middle + 1 } else { high = middle }
    }
    return low
  }

  private func verdict(for id: WriteID, in position: Int) -> SessionVerdict {
    let first = max(sessions[position].firstUnanswered, id.firstUnanswered)
    if id.sequence < first { return .expired }
    let place = place(of: id.sequence, in: position)
    let answers = sessions[position].answers
    if place < answers.count, answers[place].sequence == id.sequence {
      return .repeated(answers[place].value)
    }
    return .new
  }

  /// The number of stored answers with lower numbers than `sequence`.
  private func place(of sequence: UInt64, in position: Int) -> Int {
    let answers = sessions[position].answers
    guard let last = answers.last, last.sequence >= sequence else { return answers.count }
    var low = 0
    var high = answers.count
    while low < high {
      let middle = (low + high) / 2
      if answers[middle].sequence < sequence { low = middle + 1 } else { high = middle }
    }
    return low
  }

  private mutating func insert(_ answer: Answer, in position: Int) {
    let place = place(of: answer.sequence, in: position)
    if place == sessions[position].answers.count {
      sessions[position].answers.append(answer)
    } else {
      sessions[position].answers.insert(answer, at: place)
    }
    if sessions[position].answers.count > limits.answersMax {
      let lowest = sessions[position].answers[0].sequence
      forgetAnswers(below: lowest + 1, in: position)
    }
  }

  private mutating func forgetAnswers(below sequence: UInt64, in position: Int) {
    guard sequence > sessions[position].firstUnanswered else { return }
    sessions[position].firstUnanswered = sequence
    let place = place(of: sequence, in: position)
    if place == sessions[position].answers.count {
      sessions[position].answers.removeEach()
    } else if place > 0 {
      sessions[position].answers.removeFirst(place)
    }
  }

  private mutating func evictLeastRecentlyUsed() {
    guard var victim = sessions.indices.first else { return }
    // Sessions are in ascending order of ids, so among equally old ones the first is deleted.
    for index in sessions.indices where sessions[index].lastUsed < sessions[victim].lastUsed {
      victim = index
    }
    raiseFloor(to: sessions[victim].id.issued)
    sessions.remove(at: victim)
  }

  private mutating func expireIdle(clock: UInt64) {
    let (limit, isEarly) = clock.subtractingReportingOverflow(limits.idleMilliseconds)
    guard !isEarly, oldestUse < limit else { return }
    var newFloor = floor
    var oldest = UInt64.max
    for session in sessions {
      if session.lastUsed < limit {
        newFloor = max(newFloor, session.id.issued)
      } else {
        oldest = min(oldest, session.lastUsed)
      }
    }
    sessions.removeAll { $0.lastUsed < limit }
    floor = newFloor
    oldestUse = oldest
  }
}
