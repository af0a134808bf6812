import KVRaftMessages

extension RaftNode {
  /// The number of the next tick that may have an effect, counted from 1; the ticks before it only
  /// count time. The number stays valid until an input other than a tick arrives. So the caller may
  /// sleep until then, and report the passed time with ``pass(ticks:)``.
  package var ticksUntilAction: UInt64 {
    standing == .leader ? leaderTicksUntilAction : followerTicksUntilAction
  }

  /// So many ticks have passed since the last turn, besides the one for which ``tick()`` follows
  /// after this turn's messages. A process that was busy or stopped must not act because of the
  /// time alone: the messages that have arrived in the meantime come first, and must not seem older
  /// than they are.
  package mutating func pass(ticks count: UInt64) {
    guard count > 0 else { return }
    ticks += count
    timers.diskWait = awaitsDisk ? timers.diskWait + Int(clamping: count) : 0
    guard standing != .leader else { return }
    timers.elapsed += Int(clamping: count)
    timers.sinceLeader += Int(clamping: count)
  }

  private var followerTicksUntilAction: UInt64 {
    var first = UInt64(clamping: max(timers.timeout - timers.elapsed, 1))
    if let question = followerReads.asked.first {
      let patience = UInt64(settings.electionTicks.lowerBound)
      first = min(first, ticksUntil(question.askedTick + patience))
    }
    return first
  }

  private var leaderTicksUntilAction: UInt64 {
    // A transfer of leadership, and entries that wait for a disk that does not respond, are checked
    // at each tick.
    guard leadership.transfer == nil, heirWithRoom == nil, hearsQuorum(at: ticks + 1) else {
      return 1
    }
    if awaitsNear { return 1 }
    var first = UInt64.max
    if awaitsDisk {
      first = UInt64(clamping: max(settings.diskPatienceTicks - timers.diskWait, 1))
    }
    let heartbeat = UInt64(settings.heartbeatTicks)
    if settings.leaseReads { first = min(first, ticksUntil(leadership.roundTick + heartbeat)) }
    let patience = UInt64(settings.electionTicks.lowerBound)
    for position in leadership.peers.indices {
      // The fields are read where they are, because a copy of everything takes longer.
      if leadership.peers[position].phase == .replicate,
        leadership.peers[position].commitSent < min(commitIndex, leadership.peers[position].match)
      {
        return 1
      }
      first = min(first, ticksUntil(leadership.peers[position].sentTick + heartbeat))
      // After this time more silence makes no difference.
      let silent = leadership.peers[position].heardTick + patience + 1
      if silent > ticks { first = min(first, silent - ticks) }
      if let end = leadership.peers[position].catchUpEnd, end > ticks {
        first = min(first, end - ticks)
      }
      if leadership.peers[position].phase == .snapshot,
        let sending = leadership.peers[position].sending
      {
        first = min(first, ticksUntil(sending.askedTick + sending.retryTicks))
      }
    }
    return first
  }

  private func ticksUntil(_ tick: UInt64) -> UInt64 { tick > ticks ? tick - ticks : 1 }

  /// Whether entries were handed out that are not known to be durable yet.
  var awaitsDisk: Bool { !hasLostDisk && handed.unsynced.contains { $0.upTo > durable } }
}
