import KVPorts

/// When the next batch of scripts has enough memory. Nobody knows in advance what a script needs,
/// so a batch gets what is free. If that is too little, it is discarded, and runs again when the
/// most that a script may have is free. Sizes are bytes.
struct EngineMemory: Sendable {
  /// The room for which the next batch waits.
  private var wanted: Int?
  /// How often it may still be discarded.
  private var retries: Int = LargeScripts.retriesMax
  /// Whether it has had to wait. Until it begins, large commands must not take its memory.
  private(set) var hasPriority: Bool = false

  var isWaiting: Bool { wanted != nil }
  /// Each attempt has a number of its own, so that no verdict counts twice.
  private var key: Reservation.Key { Reservation.Key(.scriptBatch, UInt64(retries)) }
  var reservation: Reservation? { wanted.map { Reservation(key, .bytes(lasting: 0, peak: $0)) } }

  /// Decides whether a batch begins now.
  /// - Returns: how much the engine may grow; `nil`: the batch waits.
  mutating func admit(room: Int) -> Int? {
    // One that has waited in vain, or too often, is only bounded by the limit for a script.
    guard room >= 0 || retries == 0 else {
      wait(for: 0)
      return nil
    }
    hasPriority = false
    return retries > 0 ? room : .max / 2
  }

  /// Takes the end of a batch.
  /// - Parameter bytes: what it must wait for, because it was discarded; `nil`: it was not.
  mutating func finished(wanting bytes: Int?) {
    guard let bytes else { return self = EngineMemory() }
    retries -= 1
    wait(for: bytes)
  }

  private mutating func wait(for bytes: Int) {
    (wanted, hasPriority) = (bytes, true)
  }

  mutating func take(_ verdicts: MemoryVerdicts) {
    guard isWaiting, let verdict = verdicts[key] else { return }
    wanted = nil
    if verdict != .granted { retries = 0 }
  }
}
