/// Whether a machine's controllers answer it, and where else they may be. Times are monotonic
/// nanoseconds.
struct ControllerContact: Sendable {
  /// After so long without an answer, the controllers may have moved.
  private static let silenceMax = 5 * second
  private static let suggestionsMax = 16

  private let startedAt: UInt64
  /// When they have last answered; `nil`: never.
  private(set) var answeredAt: UInt64?
  /// The addresses that other members have named while the known controllers were silent.
  private(set) var suggestions: [String] = []

  init(now: UInt64) { startedAt = now }

  func isAnswered(now: UInt64) -> Bool { answeredAt.map { now < $0 + Self.silenceMax } ?? false }

  /// A machine that has just started waits twice as long.
  func isCutOff(now: UInt64) -> Bool {
    now >= (answeredAt ?? startedAt + Self.silenceMax) + Self.silenceMax
  }

  mutating func recordAnswer(now: UInt64) { (answeredAt, suggestions) = (now, []) }

  /// Call this when the machine turns to other controllers.
  mutating func reset() { (answeredAt, suggestions) = (nil, []) }

  mutating func suggest(_ addresses: [String]) {
    let new = addresses.filter { !suggestions.contains($0) }
    suggestions = (suggestions + new).suffix(Self.suggestionsMax)
  }
}
