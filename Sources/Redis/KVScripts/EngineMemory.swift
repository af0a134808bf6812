import KVPorts

/// When the next batch of scripts has enough memory. Nobody knows in advance what a script needs,
/// so a batch gets what is free. If that is too little, it is discarded, and runs again when the
/// most that a script may have is free. Sizes are bytes, and times monotonic nanoseconds.
struct EngineMemory: Sendable {
  /// See ``MemoryAllowance/scriptRoom``.
  private var room: Int = 0
  /// The room for which the next batch waits.
  private var wanted: Int?
  /// When it began to wait, or memory was last freed for it; `nil`: at the next measurement.
  private var progressAt: UInt64?
  /// How often it may still be discarded.
  private var retries: Int = LargeScripts.retriesMax
  /// Whether it has had to wait. Until it begins, large commands must not take its memory.
  private(set) var hasPriority: Bool = false

  var isWaiting: Bool { wanted != nil }
  /// Negative room comes back by itself.
  var lackingBytes: Int { wanted.map { max(0, $0 - max(0, room)) } ?? 0 }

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
    (wanted, room, progressAt, hasPriority) = (bytes, 0, nil, true)
  }

  mutating func measured(_ memory: MemoryAllowance, now: UInt64) {
    guard let bytes = wanted else { return }
    let since: UInt64 = memory.requests.isFreeing ? now : progressAt ?? now
    (room, progressAt) = (memory.scriptRoom, since)
    if room >= bytes {
      wanted = nil
    } else if now >= since + LargeRequests.timeout {
      (wanted, retries) = (nil, 0)
    }
  }
}
