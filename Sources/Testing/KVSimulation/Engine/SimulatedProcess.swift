import KVBasics
import KVJSON
import KVNode

/// A process on a host: a node or a client. It only decides; the ``Simulator`` performs its
/// effects.
package protocol SimulatedProcess: AnyObject {
  func turn(_ now: Moment, _ inputs: [NodeInput]) -> NodeEffects
  /// The time of its next turn without inputs, in nanoseconds of its own monotonic clock.
  var nextDeadline: UInt64? { get }
  /// This process if it is a node. A cast after each turn would be slower.
  var simulatedNode: (any SimulatedNode)? { get }
}

extension SimulatedProcess {
  package var simulatedNode: (any SimulatedNode)? { nil }
}

/// The clocks of one host, calculated from virtual time.
package struct HostClock: Sendable {
  /// The value of the monotonic clock at the virtual time 0.
  package var bootOffset: UInt64 = 0
  /// How much faster than virtual time the monotonic clock runs, in parts per million.
  package private(set) var driftPPM: Int64 = 0
  /// The virtual time since which it runs at this speed.
  private var driftsSince: UInt64 = 0
  /// How many nanoseconds it had gained before.
  private var gained: Int64 = 0
  /// The error of the wall clock in milliseconds.
  package var wallOffset: Int64 = 0

  /// The correct wall time at the virtual time 0: 2026-01-01, in milliseconds since 1970.
  package static let wallAtStart: Int64 = 1_767_225_600_000

  package init() {}

  /// Changes the speed of the monotonic clock from a virtual time on. The clock does not jump.
  package mutating func drift(_ driftPPM: Int64, since time: UInt64) {
    gained = gain(at: time)
    self.driftPPM = driftPPM
    driftsSince = time
  }

  /// The monotonic clock has stood still for so many nanoseconds, as in a paused virtual machine.
  package mutating func lose(_ nanoseconds: UInt64, until time: UInt64) {
    (gained, driftsSince) = (gain(at: time - nanoseconds) - Int64(nanoseconds), time)
  }

  private func gain(at time: UInt64) -> Int64 {
    // Without the rest, a slow clock would step back once in each millisecond.
    let (whole, rest) = (time - min(time, driftsSince)).quotientAndRemainder(dividingBy: 1_000_000)
    return gained + Int64(whole) * driftPPM + Int64(rest) * driftPPM / 1_000_000
  }

  package func moment(at time: UInt64) -> Moment {
    let wall = Self.wallAtStart + Int64(time / nanosecondsPerMillisecond) + wallOffset
    return Moment(
      monotonic: bootOffset + UInt64(Int64(time) + gain(at: time)), wall: UInt64(max(0, wall)))
  }

  /// The first virtual time at which the monotonic clock has reached `deadline`.
  package func time(ofMonotonic deadline: UInt64) -> UInt64 {
    guard deadline > bootOffset else { return 0 }
    let elapsed = deadline - bootOffset
    let shown = UInt64(Int64(driftsSince) + gained)
    guard driftsSince > 0, elapsed > shown, elapsed < 1 << 60 else { return elapsed }
    let rate = 1 + Double(driftPPM) / 1_000_000
    var time = driftsSince + UInt64(Double(elapsed - shown) / rate)
    while moment(at: time).monotonic < deadline { time += 1_000 }
    return time
  }
}
