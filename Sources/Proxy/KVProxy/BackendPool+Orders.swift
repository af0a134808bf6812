import KVBalancing

extension BackendPool {
  /// Applies a change by a health check, an operator or another worker. Unknown addresses are
  /// ignored.
  package mutating func take(_ order: BackendOrder, now: UInt64) {
    switch order {
    case .healthy(let address, let isHealthy): observe(address, isHealthy: isHealthy)
    case .failed(let address):
      let missing = peer(address).map { $0.limits.maxFails - $0.fails } ?? 0
      for _ in 0..<max(0, missing) {
        began(address)
        ended(address, .failure, now: now)
      }
    case .enabled(let address, let isEnabled): setEnabled(address, isEnabled)
    case .weight(let address, let weight): setWeight(address, weight)
    case .reportedWeight, .room, .joined, .left, .blocked: break
    }
  }
}
