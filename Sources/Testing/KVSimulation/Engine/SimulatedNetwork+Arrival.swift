import KVBasics
import KVLinks

/// Delivers bytes to their receivers, or holds them back.
extension SimulatedNetwork {
  /// The most bytes that can wait on a closed path. More of them break the connection.
  private static let waitingBytesMax = 4 << 20

  mutating func arrive(_ bytes: [UInt8], _ direction: Int, _ now: UInt64) {
    if mustWait(bytes, direction, now) { return }
    guard isReceived(direction) else { return refuse(direction, now) }
    if isCut(from: ends[direction].host, to: ends[direction ^ 1].host) {
      counters[.cutOffDeliveries] += 1
      if conditions.cutStyle == .reset { breakLink(direction, "connection timed out", now) }
      return
    }
    if !directions[direction].waiting.isEmpty {
      directions[direction].waiting += bytes
    } else if bytes.count > 1, generator.chance(conditions.splitting) {
      counters[.splitDeliveries] += 1
      let cut = generator.next(in: 1..<bytes.count)
      deliver(direction ^ 1, .received(ends[direction ^ 1].id, Array(bytes[..<cut])))
      directions[direction].waiting = Array(bytes[cut...])
      let delay = UInt64(generator.next(in: 0...2_000_000))
      schedule(now + delay, .flush(direction: direction, generation: generations[direction / 2]))
    } else {
      deliver(direction ^ 1, .received(ends[direction ^ 1].id, bytes))
    }
  }

  private func isReceived(_ direction: Int) -> Bool {
    let state = ends[direction ^ 1].state
    return state == .open || state == .connecting
  }

  /// Handles bytes that arrive at a closed end.
  private mutating func refuse(_ direction: Int, _ now: UInt64) {
    let (from, to) = (ends[direction].host, ends[direction ^ 1].host)
    if !hosts[to].isSilent, !isCut(from: to, to: from) {
      notifyLater(direction, "connection reset", now)
    }
  }

  mutating func flush(_ direction: Int, _ now: UInt64) {
    let receiver = direction ^ 1
    guard !isCut(from: ends[direction].host, to: ends[receiver].host),
      directions[direction].stall == nil
    else { return }
    let bytes = directions[direction].waiting
    directions[direction].waiting = []
    guard isReceived(direction) else {
      if !bytes.isEmpty { refuse(direction, now) }
      return
    }
    if !bytes.isEmpty { deliver(receiver, .received(ends[receiver].id, bytes)) }
    if directions[direction].isFinishWaiting { end(direction) }
  }

  mutating func finish(_ direction: Int, _ now: UInt64) {
    if mustWait([], direction, now) || !directions[direction].waiting.isEmpty
      || isCut(from: ends[direction].host, to: ends[direction ^ 1].host)
    {
      directions[direction].isFinishWaiting = true
    } else {
      end(direction)
    }
  }

  /// Tells the receiver that nothing follows. The end that accepted the connection may still
  /// answer.
  private mutating func end(_ direction: Int) {
    let receiver = direction ^ 1
    directions[direction].isFinishWaiting = false
    if NetworkEnd.isAccepted(receiver), ends[receiver].state == .open, !directions[receiver].isEnded
    {
      deliver(receiver, .finished(ends[receiver].id))
    } else {
      markGone(receiver, "closed by peer")
    }
  }

  // This simulates the sender's kernel: it sends lost bytes again after pauses that double, and
  // sends nothing new before. So a connection that survives a network failure stays silent for
  // about as long again.

  /// Whether arriving bytes must wait, because they or earlier ones were lost.
  private mutating func mustWait(_ bytes: [UInt8], _ direction: Int, _ now: UInt64) -> Bool {
    let (from, to) = (ends[direction].host, ends[direction ^ 1].host)
    if directions[direction].stall == nil {
      guard isLost(direction), conditions.cutStyle == .stall || hosts[to].isSilent else {
        return false
      }
      let stall = Stall(since: now)
      directions[direction].stall = stall
      scheduleResending(direction, stall, now)
      // The bytes arrive, but their acknowledgement is lost.
      if !hosts[to].isSilent, !isCut(from: from, to: to) { return false }
    }
    counters[.cutOffDeliveries] += 1
    directions[direction].waiting += bytes
    if directions[direction].waiting.count > Self.waitingBytesMax {
      breakLink(direction, "connection timed out", now)
    }
    return true
  }

  private func isLost(_ direction: Int) -> Bool {
    let (from, to) = (ends[direction].host, ends[direction ^ 1].host)
    return hosts[to].isSilent || isCut(from: from, to: to) || isCut(from: to, to: from)
  }

  mutating func resend(_ direction: Int, _ now: UInt64) {
    guard var stall = directions[direction].stall else { return }
    guard isLost(direction) else {
      directions[direction].stall = nil
      return flush(direction, now)
    }
    if now >= stall.since + patience(of: direction) {
      let reason = "connection timed out"
      markGone(direction, reason)
      // The other end notices it only when its kernel probes the connection.
      let (link, later) = (direction / 2, now + Self.acceptedPatience)
      schedule(later, .broke(end: direction ^ 1, generation: generations[link], reason: reason))
      return
    }
    stall.pause = min(2 * stall.pause, Stall.pauseMax)
    directions[direction].stall = stall
    scheduleResending(direction, stall, now)
  }

  private mutating func scheduleResending(_ direction: Int, _ stall: Stall, _ now: UInt64) {
    let time = min(now + stall.pause, stall.since + patience(of: direction))
    schedule(time, .resend(direction: direction, generation: generations[direction / 2]))
  }

  /// How long the event loop keeps a connection on which nothing arrives.
  private func patience(of direction: Int) -> UInt64 {
    NetworkEnd.isAccepted(direction)
      ? Self.acceptedPatience : LinkPatience.deliveryMilliseconds * nanosecondsPerMillisecond
  }

  private static var acceptedPatience: UInt64 { 120_000 * nanosecondsPerMillisecond }
}
