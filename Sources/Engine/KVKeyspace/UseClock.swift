/// Says when keys were last used, in 16 bits for each key.
///
/// It advances with the keys that arrive, and not with the time: whenever one in 256 keys is new.
/// So it separates the keys of a cache that renews itself within seconds as well as those of one
/// that takes weeks. After 256 renewals its numbers repeat, and hardly any unused key is left by
/// then.
package struct UseClock: Sendable {
  private static let ticksPerRenewal = 256
  /// Other replicas hear of a key's first use in each period of so many ticks.
  private static let closeTicks: UInt16 = 16

  /// Never 0, which means that nothing is known.
  package private(set) var now: UInt16 = 1
  /// How many keys arrive before the next tick.
  private var awaited = 1

  package init() {}

  /// A new key has arrived.
  /// - Returns: whether ``tick(keys:)`` must follow.
  package mutating func noteNewKey() -> Bool {
    awaited -= 1
    return awaited <= 0
  }

  /// - Parameter keys: the number of all keys.
  package mutating func tick(keys: Int) {
    now = now == .max ? 1 : now + 1
    awaited = keys / Self.ticksPerRenewal
  }

  /// How long a key was not used; the highest number if that is unknown.
  package func age(of use: UInt16) -> UInt16 { use == 0 ? .max : now &- use }

  /// Whether a use now changes little, because the key was used in the same short period.
  /// The periods are fixed, or each use would hide the next one of a key that is always in use.
  package func isClose(to use: UInt16) -> Bool {
    use != 0 && use / Self.closeTicks == now / Self.closeTicks
  }
}
