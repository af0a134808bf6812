/// Gives recent events more weight than old ones: an event counts half as much as one that comes a
/// half-life later.
///
/// Instead of reducing every sum as time passes, new events get a higher weight (forward decay,
/// Cormode, Shkapenyuk, Srivastava and Xu 2009). So counting is one addition, and the divisor for
/// all sums depends only on the time.
struct Decay: Sendable {
  /// What an event now adds to its sum.
  private(set) var weight = 1.0

  /// Each step raises the weight by about 1 %.
  private static let stepsPerHalfLife: UInt64 = 64
  /// The 64th root of two.
  private static let growth = (0..<6).reduce(2.0) { root, _ in root.squareRoot() }
  /// After so many half-lives the sums are scaled down, well before a number becomes too large.
  private static let halfLivesMax: UInt64 = 512
  /// The measured time must have at least a sixteenth of the weight of all time. Before that there
  /// are no rates, so that a short burst does not count as load.
  private static let leastPart = 1.0 / 16

  /// Nanoseconds.
  private let step: UInt64
  /// When the weight was 1, and when it changes next.
  private var origin: UInt64
  private var next: UInt64
  /// The initial weight.
  private var first = 1.0

  /// `halfLife` and `now` in nanoseconds.
  init(halfLife: UInt64, now: UInt64) {
    step = max(1, halfLife / Self.stepsPerHalfLife)
    origin = now
    next = now + step
  }

  /// Advances the time, which never goes back. If there is a result, multiply all sums by it; this
  /// happens once in hundreds of half-lives.
  @inline(__always)
  mutating func advance(to now: UInt64) -> Double? { now >= next ? takeSteps(to: now) : nil }

  @inline(never)
  private mutating func takeSteps(to now: UInt64) -> Double? {
    let steps = (now - origin) / step
    next = origin + (steps + 1) * step
    var (halfLives, rest) = steps.quotientAndRemainder(dividingBy: Self.stepsPerHalfLife)
    var scale: Double?
    if halfLives >= Self.halfLivesMax {
      // After two thousand halvings nothing is left of any sum.
      let factor = Self.power(-Int(min(halfLives, 2_000)))
      first *= factor
      origin += halfLives * Self.stepsPerHalfLife * step
      halfLives = 0
      scale = factor
    }
    weight = (0..<rest).reduce(Self.power(Int(halfLives))) { weight, _ in weight * Self.growth }
    return scale
  }

  /// The rounded number of events per second for a sum of weights.
  func rate(of sum: Double) -> UInt64 {
    // At a constant rate, the weights of all time have the sum of 1 / ln 2 half-lives.
    let halfLife = Double(step * Self.stepsPerHalfLife) / 1e9
    let seen = max(Self.leastPart, 1 - first / weight)
    let rate = sum / weight * 0.693_147_180_559_945_3 / halfLife / seen
    return rate < 1e18 ? UInt64(rate + 0.5) : .max
  }

  private static func power(_ exponent: Int) -> Double {
    Double(sign: .plus, exponent: exponent, significand: 1)
  }
}
