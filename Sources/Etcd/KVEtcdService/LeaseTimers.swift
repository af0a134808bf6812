import KVBasics
import KVEtcdMessages
import KVNamespaces

/// When the leases of a group's namespaces run out. Every replica measures the time since it has
/// applied each last renewal, so a new leader need not start all leases again. A replica that has
/// not seen the renewal counts from when it finds the lease: late, but never early. Times are
/// monotonic nanoseconds.
struct LeaseTimers: Sendable {
  private struct Timer: Sendable {
    let renewal: UInt64
    let end: UInt64
    /// Whether its expiry has waited for a renewal that was held up. That happens only once, so
    /// that leases also end if one script follows the other.
    var isPostponed: Bool = false
  }

  private struct Known: Sendable {
    /// See ``Namespace/lastChange``.
    var lastChange: UInt64 = 0
    var timers: [Int64: Timer] = [:]
  }

  /// How long a new leader lets clients renew their leases, which they could not do without one.
  private static let grace: UInt64 = 2_000 * nanosecondsPerMillisecond
  /// When an expiry is proposed again.
  private static let retry: UInt64 = 1_000 * nanosecondsPerMillisecond

  private var known: [NamespaceName: Known] = [:]
  /// When to look at each lease, which may have been renewed or ended since. Only a leader has it.
  private var looks: TimerHeap<(name: NamespaceName, id: Int64)>?
  private var graceEnd: UInt64 = 0
  /// Until then, renewals may arrive that were held up.
  private var backlogEnd: UInt64 = 0

  var count: Int { known.values.reduce(0) { $0 + $1.timers.count } }
  /// When to call ``takeExpired(now:max:)``.
  var deadline: UInt64 { looks?.first.map { max($0.at, graceEnd) } ?? .max }

  mutating func beginLeading(now: UInt64) {
    graceEnd = now + Self.grace
    rebuildLooks()
  }

  mutating func endLeading() { looks = nil }

  /// The leader has taken no renewal for this time, until now.
  mutating func renewalsWaited(for duration: UInt64, now: UInt64) {
    backlogEnd = max(backlogEnd, now + min(duration, Self.grace))
  }

  private mutating func rebuildLooks() {
    looks = TimerHeap()
    for (name, namespace) in known.sorted(by: { $0.key < $1.key }) {
      for (id, timer) in namespace.timers.sorted(by: { $0.key < $1.key }) {
        looks?.push((name, id), at: timer.end)
      }
    }
  }

  /// Takes what an entry has done to a namespace.
  mutating func note(_ output: NamespaceOutput, in namespace: Namespace, now: UInt64) {
    guard known[output.name]?.lastChange ?? 0 == output.previousChange else {
      return find(in: namespace, now: now)
    }
    known[output.name, default: Known()].lastChange = namespace.lastChange
    for id in output.leases {
      guard let lease = namespace.lease(id) else {
        known[output.name]?.timers[id] = nil
        continue
      }
      start(lease, of: output.name, after: known[output.name]?.timers[id], now: now)
    }
    if let stale = looks?.count, stale > 1_024, stale > 2 * count { rebuildLooks() }
  }

  /// Takes all namespaces that the group serves, after something else than their entries may have
  /// changed them.
  mutating func note(_ namespaces: [Namespace], now: UInt64) {
    let names: Set<NamespaceName> = Set(namespaces.map(\.name))
    known = known.filter { names.contains($0.key) }
    for namespace in namespaces where known[namespace.name]?.lastChange != namespace.lastChange {
      find(in: namespace, now: now)
    }
  }

  private mutating func find(in namespace: Namespace, now: UInt64) {
    let old: [Int64: Timer] = known[namespace.name]?.timers ?? [:]
    known[namespace.name] = Known(lastChange: namespace.lastChange)
    for lease in namespace.leases {
      start(lease, of: namespace.name, after: old[lease.id], now: now)
    }
  }

  private mutating func start(
    _ lease: Lease, of name: NamespaceName, after old: Timer?, now: UInt64
  ) {
    let seconds: UInt64 = UInt64(clamping: min(lease.seconds, EtcdLimits.leaseSeconds.upperBound))
    var timer: Timer = Timer(renewal: lease.renewal, end: now + seconds * 1_000_000_000)
    if let old, old.renewal == lease.renewal { timer = old }
    known[name]?.timers[lease.id] = timer
    if timer.end < old?.end ?? .max { looks?.push((name, lease.id), at: timer.end) }
  }

  /// The operations that end up to `count` leases.
  mutating func takeExpired(now: UInt64, max count: Int) -> [(NamespaceName, NamespaceOperation)] {
    var expired: [(NamespaceName, NamespaceOperation)] = []
    while deadline <= now, expired.count < count, let (name, id) = looks?.popFirst()?.kind {
      guard let timer = known[name]?.timers[id] else { continue }
      if now < timer.end {
        looks?.push((name, id), at: timer.end)
      } else if now < backlogEnd, !timer.isPostponed {
        known[name]?.timers[id]?.isPostponed = true
        looks?.push((name, id), at: backlogEnd)
      } else {
        expired.append((name, .expire(id, renewal: timer.renewal)))
        looks?.push((name, id), at: now + Self.retry)
      }
    }
    return expired
  }

  /// The whole seconds that a lease still has.
  func secondsLeft(of lease: Lease, in name: NamespaceName, now: UInt64) -> Int64 {
    guard let timer = known[name]?.timers[lease.id] else { return lease.seconds }
    return Int64((max(timer.end, graceEnd, now) - now) / 1_000_000_000)
  }
}
