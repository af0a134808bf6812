import KVBasics

/// Which keys of a database are deleted when memory runs out. The numbers are in the logs of
/// controllers and groups, and never change.
package enum EvictionPolicy: UInt8, Hashable, Sendable, CaseIterable {
  /// Keys with a deadline, of which those that expire soonest go first.
  case volatileTTL = 1
  /// Any keys.
  case allKeysRandom = 2
  /// The keys that were not used for the longest time, as far as a sample shows.
  case allKeysLRU = 3
  case volatileLRU = 4
  case volatileRandom = 5
  /// The keys that are used least often, as far as a sample shows.
  case allKeysLFU = 6
  case volatileLFU = 7

  /// What decides which keys go first.
  package enum Order: Sendable {
    case deadline, random, recency, frequency
  }

  package var order: Order {
    switch self {
    case .volatileTTL: .deadline
    case .allKeysRandom, .volatileRandom: .random
    case .allKeysLRU, .volatileLRU: .recency
    case .allKeysLFU, .volatileLFU: .frequency
    }
  }

  /// Whether only keys with a deadline are deleted.
  package var isVolatile: Bool {
    self != .allKeysRandom && self != .allKeysLRU && self != .allKeysLFU
  }

  /// The feature level from which programs know this policy.
  package var level: FeatureLevel { self == substitute ? .eviction : .allEvictionPolicies }

  /// The most similar policy of feature level 5. It may delete the same keys, in another order.
  package var substitute: EvictionPolicy {
    isVolatile ? .volatileTTL : self == .allKeysLFU ? .allKeysLRU : self
  }

  /// Redis' name, as in its setting `maxmemory-policy`.
  package var name: String {
    switch self {
    case .volatileTTL: "volatile-ttl"
    case .allKeysRandom: "allkeys-random"
    case .allKeysLRU: "allkeys-lru"
    case .volatileLRU: "volatile-lru"
    case .volatileRandom: "volatile-random"
    case .allKeysLFU: "allkeys-lfu"
    case .volatileLFU: "volatile-lfu"
    }
  }

  /// Takes any letter case. `nil`: this is not the name of a policy that is supported.
  package init?(name: String) {
    guard let policy = Self.allCases.first(where: { $0.name == name.lowercased() }) else {
      return nil
    }
    self = policy
  }

  /// The name for databases that keep all keys.
  package static let none = "noeviction"
}

/// The policies of databases, by number. The others keep all keys.
package typealias EvictionPolicies = [Int: EvictionPolicy]

/// The policies with the time of their last change. Controllers that continue from old data must
/// not bring back a policy that was removed, because it would delete keys.
package struct DatedPolicies: Hashable, Sendable {
  package var policies: EvictionPolicies
  /// Milliseconds since 1970 on the controllers' clock; 0: unknown.
  package var changedAt: UInt64

  package init(_ policies: EvictionPolicies = [:], changedAt: UInt64 = 0) {
    (self.policies, self.changedAt) = (policies, changedAt)
  }

  /// These policies if they are not older than `known`. Otherwise those that both have.
  package func limited(by known: DatedPolicies) -> DatedPolicies {
    guard changedAt < known.changedAt else { return self }
    let common: EvictionPolicies = policies.filter { known.policies[$0.key] == $0.value }
    return DatedPolicies(common, changedAt: known.changedAt)
  }
}
