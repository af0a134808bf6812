/// The limits for one backend: the parameters of nginx' `server` directive.
package struct PeerLimits: Hashable, Sendable {
  /// After so many failures it is suspended; 0: never.
  package var maxFails = 1
  /// For how long it is suspended, and in which period the failures must happen, in nanoseconds.
  package var failTimeout: UInt64 = 10_000_000_000
  /// With so many active requests it is not chosen; 0: no limit.
  package var maxConnections = 0
  /// It is only chosen when no other backend is available.
  package var isBackup = false
  /// It is never chosen.
  package var isDown = false

  package init() {}
}

/// The result of a request, as far as it says something about the backend.
package enum Outcome: Hashable, Sendable {
  /// The backend answered, even if with a refusal.
  case success
  /// The backend could not be reached, broke the connection, or was silent for too long.
  case failure
  /// The request was given up for another reason.
  case abandoned
}

/// One backend with everything known about it: failed requests (passive health checks), active
/// requests, response times, and its position in the smooth weighted round robin. The rules are
/// those of nginx, with nanoseconds of the monotonic clock instead of seconds.
package struct Peer: Sendable {
  package let address: BackendAddress
  /// With 0 it is not chosen.
  package internal(set) var weight: Int
  package internal(set) var limits: PeerLimits
  /// The result of active checks, and whether an operator has drained it.
  package internal(set) var health = HealthState()
  /// The number of active requests.
  package internal(set) var inFlight = 0
  /// How much of ``PeerLimits/maxConnections`` is used by others than this pool.
  var reserved = 0
  package internal(set) var responseTime = ResponseTime()

  /// Its balance in the smooth weighted round robin.
  package var currentWeight = 0
  /// The weight minus a part for each failure; each turn gives 1 back.
  package internal(set) var effectiveWeight: Int
  /// Failures since the last success that counts.
  package internal(set) var fails = 0
  /// The time of the last failure.
  private(set) var accessed: UInt64 = 0
  /// The time of the last failure or probe.
  private(set) var checked: UInt64 = 0

  package init(_ backend: Backend) {
    address = backend.address
    weight = Int(backend.weight)
    effectiveWeight = weight
    limits = backend.limits
  }

  /// Whether operators allow it to be chosen: it is neither drained nor disabled.
  package var mayBeChosen: Bool { weight > 0 && health.isEnabled && !limits.isDown }

  /// Whether clients whose sessions it has stay with it. Neither a suspension nor the weight 0
  /// sends them away.
  package var keepsSessions: Bool { health.isHealthy && health.isEnabled && !limits.isDown }

  /// Whether it has failed too often, even if it can be probed now.
  package var isFailed: Bool { limits.maxFails > 0 && fails >= limits.maxFails }

  private func isRested(_ now: UInt64) -> Bool {
    now > checked && now - checked > limits.failTimeout
  }

  /// Whether it is below ``PeerLimits/maxConnections``.
  package var hasRoom: Bool {
    limits.maxConnections == 0 || inFlight + reserved < limits.maxConnections
  }

  private func works(_ now: UInt64, isOnly: Bool) -> Bool {
    health.isHealthy && (isOnly || !isFailed || isRested(now))
  }

  /// Whether operators allow it to be chosen, but it is unhealthy or suspended.
  func isFailing(_ now: UInt64, isOnly: Bool) -> Bool { mayBeChosen && !works(now, isOnly: isOnly) }

  /// Whether only its number of active requests keeps it from being chosen.
  func isFull(_ now: UInt64, isOnly: Bool) -> Bool {
    !hasRoom && mayBeChosen && works(now, isOnly: isOnly)
  }

  /// Whether it can be chosen now. After ``PeerLimits/failTimeout`` a failed one can be chosen
  /// once. That keeps other requests away for another such period, until it succeeds.
  package func isAvailable(_ now: UInt64, isOnly: Bool = false) -> Bool {
    mayBeChosen && hasRoom && works(now, isOnly: isOnly)
  }

  /// It was chosen: if its suspension is over, this request is the probe.
  package mutating func wasChosen(_ now: UInt64) {
    if isRested(now) { checked = now }
  }

  package mutating func began() { inFlight += 1 }

  /// A request has ended. The only backend of a group is never suspended, so its failures do not
  /// count.
  package mutating func ended(_ outcome: Outcome, now: UInt64, isOnly: Bool = false) {
    if inFlight > 0 { inFlight -= 1 }
    if isOnly {
      fails = 0
      return
    }
    switch outcome {
    case .failure:
      fails += 1
      accessed = now
      checked = now
      if limits.maxFails > 0 {
        effectiveWeight = max(0, effectiveWeight - weight / limits.maxFails)
      }
    case .success:
      if accessed < checked { fails = 0 }
    case .abandoned: break
    }
  }

  /// Changes its weight and limits, and keeps everything that was learned.
  mutating func adopt(_ backend: Backend) {
    adopt(weight: backend.weight)
    limits = backend.limits
  }

  mutating func adopt(weight newWeight: UInt16) {
    let lost = weight - effectiveWeight
    weight = Int(newWeight)
    effectiveWeight = max(0, weight - lost)
  }
}
