import Glibc
import KVBasics
import KVEventLoop
import KVLinks
import KVNode
import KVWire
import Synchronization

/// Sends a leader's heartbeats while its node is busy with a long command, so that its followers do
/// not elect another one, and tells the nodes that wait for its answers that it works.
///
/// The node's thread lends its event loop to this one for the time of each turn, in which it does
/// not need it itself. Nothing else changes hands: a heartbeat of this thread answers no read and
/// extends no lease.
final class HeartbeatThread: @unchecked Sendable {
  /// Who may use the loop and ``link``.
  private enum Owner {
    static let node: UInt8 = 0
    /// Nobody: the node is busy.
    static let none: UInt8 = 1
    static let heartbeats: UInt8 = 2
  }

  /// The first heartbeat comes so long after the beginning of a turn.
  private static let patience = 150 * nanosecondsPerMillisecond
  /// The time between two checks.
  private static let pause = 100 * nanosecondsPerMillisecond
  /// A leader that has not computed for this time counts as hung, and must be replaced.
  private static let idleTimeMax = 10_000 * nanosecondsPerMillisecond

  private let owner = Atomic<UInt8>(Owner.node)
  private let busySince = Atomic<UInt64>(0)
  private let isLeading = Atomic<Bool>(false)
  private let wakeup = Wakeup()
  private let loop: Loop
  private var link = LeaderLink()
  private var nextUpdate: UInt64 = 0
  /// The clock of the processor time of the node's thread.
  private var nodeClock = clockid_t()
  /// That time in units of ``pause``, and when it last changed.
  private var progress: (time: UInt64, at: UInt64) = (0, 0)

  /// Call this in the node's thread.
  init(_ loop: Loop) {
    self.loop = loop
    pthread_getcpuclockid(pthread_self(), &nodeClock)
    startThread { self.run() }
  }

  /// The node begins a turn at this time, in monotonic nanoseconds.
  func begin(_ now: UInt64) {
    busySince.store(now, ordering: .relaxed)
    owner.store(Owner.none, ordering: .releasing)
  }

  /// The node has ended its turn.
  func end() {
    // The other thread only keeps the loop to send a few bytes.
    while !owner.compareExchange(
      expected: Owner.none, desired: Owner.node, ordering: .acquiring
    ).exchanged {}
  }

  /// Notes after a turn whom the node leads, and who may wait for it.
  func learn(_ node: Node, _ now: UInt64) {
    link.commit = node.commitIndex
    // The first request on a new connection may be a long one.
    let hasOtherForwarders: Bool = link.forwarders.count != node.forwarders.count
    guard link.term != node.ledTerm || hasOtherForwarders || now >= nextUpdate else { return }
    nextUpdate = now + Self.pause
    link.term = node.ledTerm
    link.followers = node.ledTerm == nil ? [] : node.followerLinks
    link.forwarders = node.forwarders
    let leads = link.term != nil && !(link.followers.isEmpty && link.forwarders.isEmpty)
    if isLeading.exchange(leads, ordering: .relaxed) != leads, leads { wakeup.signal() }
  }

  private func run() {
    while true {
      let leads = isLeading.load(ordering: .relaxed)
      wakeup.wait(until: leads ? Loop.monotonic() + Self.pause : nil)
      guard
        owner.compareExchange(
          expected: Owner.none, desired: Owner.heartbeats, ordering: .acquiring
        ).exchanged
      else { continue }
      let now = Loop.monotonic()
      let busy = now - min(now, busySince.load(ordering: .relaxed))
      if Self.patience...LeaderLink.busyTimeMax ~= busy, isComputing(now) || busy < Self.idleTimeMax
      {
        send()
      }
      owner.store(Owner.none, ordering: .releasing)
    }
  }

  /// Whether the node's thread has lately used the processor.
  private func isComputing(_ now: UInt64) -> Bool {
    var clock = timespec()
    guard clock_gettime(nodeClock, &clock) == 0 else { return false }
    let time =
      (UInt64(clock.tv_sec) * 1_000 * nanosecondsPerMillisecond + UInt64(clock.tv_nsec))
      / Self.pause
    if time != progress.time { progress = (time, now) }
    return now < progress.at + Self.idleTimeMax
  }

  private func send() {
    loop.perform(
      link.heartbeats.map { connection, message in
        .send(connection, FrameCodec.encode(.raft(message)))
      })
    if link.term != nil {
      loop.perform(link.forwarders.map { .send($0, FrameCodec.encode(.queued)) })
    }
    loop.flush()
  }
}
