import KVBasics
import KVEtcdMessages
import KVNamespaces

/// When the leases of a group's namespaces run out. Every replica measures the time since it has
/// applied each last renewal, so a new leader need not start all leases again. A replica that has
/// not seen the renewal counts from the age that leaders have recorded: late, but never early. Time
/// in which the group could take no renewals does not count. Times are monotonic nanoseconds.
struct LeaseTimers: Sendable {
  private struct Timer: Sendable {
    let renewal: UInt64
    let life: UInt64
    var end: UInt64
    /// When the lease was found, if this replica has not seen its renewal. It may soon be somewhere
    /// else again, so the leader records its age each time that the time since then has doubled.
    var foundAt: UInt64?
    /// Whether it has started again after an outage. Further ones only stop it, so that leases also
    /// end in a group that fails often.
    var isRestarted = false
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
  /// Renewals outlast a shorter interruption at their nodes, such as an election.
  private static let outageMin: UInt64 = 2_000 * nanosecondsPerMillisecond
  /// When the age of a found lease is first recorded: at least, and for each lease of its
  /// namespace.
  private static let firstRecord: (least: UInt64, each: UInt64) = (
    250 * nanosecondsPerMillisecond, 100_000
  )

  private var known: [NamespaceName: Known] = [:]
  /// When to look at each lease, which may have been renewed or ended since. Only a leader has it.
  private var looks: TimerHeap<(name: NamespaceName, id: Int64)>?
  private var graceEnd: UInt64 = 0
  /// Until then, renewals may arrive that were held up.
  private var backlogEnd: UInt64 = 0
  /// When an entry was last applied. A lease that has run out later may have a renewal that this
  /// leader cannot commit, or does not know of, so an empty entry comes before its expiry.
  private var appliedAt: UInt64 = 0
  /// When that entry was proposed; `nil`: none is awaited.
  private var probedAt: UInt64?

  var count: Int { known.values.reduce(0) { $0 + $1.timers.count } }
  /// When to call ``takeDue(now:max:recordsAges:)``.
  var deadline: UInt64 {
    looks?.first.map { max($0.at, probedAt.map { $0 + Self.retry } ?? 0) } ?? .max
  }

  mutating func beginLeading(now: UInt64) {
    graceEnd = now + Self.grace
    rebuildLooks(now: now)
  }

  mutating func endLeading() { (looks, probedAt) = (nil, nil) }

  /// The leader has taken no renewal for this time, until now.
  mutating func renewalsWaited(for duration: UInt64, now: UInt64) {
    backlogEnd = max(backlogEnd, now + min(duration, Self.grace))
  }

  /// The group had no leader for this time, until now, or this replica did not run.
  mutating func noteOutage(of duration: UInt64, now: UInt64) {
    renewalsWaited(for: duration, now: now)
    guard duration >= Self.outageMin else { return }
    known = known.mapValues { namespace in
      var namespace: Known = namespace
      namespace.timers = namespace.timers.mapValues { timer in
        var timer: Timer = timer
        timer.end = min(now + timer.life, timer.isRestarted ? timer.end + duration : .max)
        timer.isRestarted = true
        return timer
      }
      return namespace
    }
  }

  private func nextLook(at timer: Timer, of name: NamespaceName, now: UInt64) -> UInt64 {
    guard let foundAt = timer.foundAt else { return timer.end }
    let first: UInt64 = max(
      Self.firstRecord.least, Self.firstRecord.each * UInt64(known[name]?.timers.count ?? 0))
    return min(timer.end, now + max(first, now - foundAt))
  }

  private mutating func rebuildLooks(now: UInt64) {
    looks = TimerHeap()
    for (name, namespace) in known.sorted(by: { $0.key < $1.key }) {
      for (id, timer) in namespace.timers.sorted(by: { $0.key < $1.key }) {
        let time: UInt64 = nextLook(at: timer, of: name, now: now)
        looks?.push((name, id), at: time)
      }
    }
  }

  /// Takes what an entry has done to a namespace.
  mutating func note(_ output: NamespaceOutput, in namespace: Namespace, now: UInt64) {
    if let wait = probedAt.take().map({ now - $0 }), wait >= Self.outageMin {
      noteOutage(of: wait, now: now)
    }
    appliedAt = now
    guard known[output.name]?.lastChange ?? 0 == output.previousChange else {
      return find(in: namespace, now: now)
    }
    known[output.name, default: Known()].lastChange = namespace.lastChange
    for id in output.leases {
      guard let lease = namespace.lease(id) else {
        known[output.name]?.timers[id] = nil
        continue
      }
      start(lease, of: output.name, foundAge: nil, after: known[output.name]?.timers[id], now: now)
    }
    if let stale = looks?.count, stale > 1_024, stale > 2 * count { rebuildLooks(now: now) }
  }

  /// Takes all namespaces that the group serves, after something else than their entries may have
  /// changed them.
  mutating func note(_ namespaces: [Namespace], now: UInt64) {
    let names: Set<NamespaceName> = Set(namespaces.map(\.name))
    if !names.isSuperset(of: known.keys) {
      known = known.filter { names.contains($0.key) }
      // A namespace that comes back would otherwise have each of its leases there twice.
      if looks != nil { rebuildLooks(now: now) }
    }
    for namespace in namespaces where known[namespace.name]?.lastChange != namespace.lastChange {
      find(in: namespace, now: now)
    }
  }

  private mutating func find(in namespace: Namespace, now: UInt64) {
    let old: [Int64: Timer] = known[namespace.name]?.timers ?? [:]
    known[namespace.name] = Known(lastChange: namespace.lastChange)
    for lease in namespace.leases {
      start(
        lease, of: namespace.name, foundAge: namespace.age(of: lease), after: old[lease.id],
        now: now)
    }
  }

  /// - Parameter foundAge: in milliseconds; `nil`: the lease was just renewed.
  private mutating func start(
    _ lease: Lease, of name: NamespaceName, foundAge: Int64?, after old: Timer?, now: UInt64
  ) {
    let milliseconds: UInt64 =
      UInt64(clamping: min(lease.seconds, EtcdLimits.leaseSeconds.upperBound)) * 1_000
    let left: UInt64 = milliseconds - min(milliseconds, UInt64(clamping: foundAge ?? 0))
    var timer = Timer(
      renewal: lease.renewal, life: milliseconds * nanosecondsPerMillisecond,
      end: now + left * nanosecondsPerMillisecond, foundAt: foundAge.map { _ in now })
    if let old, old.renewal == lease.renewal { timer = old }
    known[name]?.timers[lease.id] = timer
    guard timer.end < old?.end ?? .max else { return }
    let time: UInt64 = nextLook(at: timer, of: name, now: now)
    looks?.push((name, lease.id), at: time)
  }

  /// Up to `count` operations that end leases or record their ages; `nil` stands for an empty
  /// entry.
  mutating func takeDue(now: UInt64, max count: Int, recordsAges: Bool)
    -> [(NamespaceName, NamespaceOperation?)]
  {
    var due: [(NamespaceName, NamespaceOperation?)] = []
    if deadline <= now { probedAt = nil }
    while deadline <= now, due.count < count, let (name, id) = looks?.popFirst()?.kind {
      guard let timer = known[name]?.timers[id] else { continue }
      var next: UInt64 = now + Self.retry
      if now < timer.end {
        next = nextLook(at: timer, of: name, now: now)
        if recordsAges, timer.foundAt != nil {
          let age: UInt64 = (now + timer.life - timer.end) / nanosecondsPerMillisecond
          due.append((name, .age(id, renewal: timer.renewal, milliseconds: Int64(age))))
        }
      } else if now < graceEnd {
        next = graceEnd
      } else if now < backlogEnd, !timer.isPostponed {
        known[name]?.timers[id]?.isPostponed = true
        next = backlogEnd
      } else if appliedAt < timer.end {
        due.append((name, nil))
        (probedAt, next) = (now, now)
      } else {
        due.append((name, .expire(id, renewal: timer.renewal)))
      }
      looks?.push((name, id), at: next)
    }
    return due
  }

  /// The whole seconds that a lease still has.
  func secondsLeft(of lease: Lease, in name: NamespaceName, now: UInt64) -> Int64 {
    guard let timer = known[name]?.timers[lease.id] else { return lease.seconds }
    return Int64((max(timer.end, graceEnd, now) - now) / 1_000_000_000)
  }
}
