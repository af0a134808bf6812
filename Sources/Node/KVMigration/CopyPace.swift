import KVBasics

/// The speed at which shards may be copied.
struct CopyPace: Sendable {
  /// The speed that leaves clients most of a small machine.
  private static let busyRate: UInt64 = 16 << 20

  /// The limit that an operator has set, in bytes per second; 0: as fast as possible, and slowly
  /// while clients leave no time.
  var rate: UInt64
  /// How much clients need this node.
  var load: ClientLoad

  /// The most chunks of one copy that were proposed and not applied yet. Writes of clients wait
  /// behind them.
  func awaitedMax(roundTrip: UInt64) -> Int {
    load == .light ? min(128, max(2, bytes(toFill: roundTrip) / (16 << 10))) : 128
  }

  /// How many bytes an answer needs to keep the speed on a link with this round trip, in
  /// nanoseconds. Half as much again is for the time in which they are made and sent.
  func bytes(toFill roundTrip: UInt64) -> Int {
    let speed = rate > 0 ? rate : Self.busyRate
    return Int(min(1.5 * Double(speed) * Double(roundTrip) / 1e9, 1e9))
  }

  /// The time that so many bytes should take, in nanoseconds.
  func time(of bytes: Int, isOwnerBusy: Bool) -> UInt64 {
    let isSlow = load == .heavy || isOwnerBusy
    guard rate > 0 || isSlow else { return 0 }
    return UInt64(bytes) * 1_000_000_000 / (rate > 0 ? rate : Self.busyRate)
  }
}

/// The recent speed in bytes per second.
struct CopyRate: Sendable {
  private var began: UInt64 = 0
  private var bytes = 0
  private(set) var bytesPerSecond = 0

  /// Measured over half seconds.
  mutating func add(_ count: Int, now: UInt64) {
    if began == 0 { began = now }
    bytes += count
    let passed = now - min(now, began)
    guard passed >= 500 * nanosecondsPerMillisecond else { return }
    bytesPerSecond = Int(Double(bytes) * 1e9 / Double(passed))
    began = now
    bytes = 0
  }
}
