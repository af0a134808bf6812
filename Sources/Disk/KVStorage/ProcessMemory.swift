import CKVLargeBlocks
import CKVSharedBlock
import Glibc
import KVBasics
import KVEventLoop

/// Measures the memory of this process and its limit.
///
/// The limit is the given one, or else a little less than the machine's memory and the cgroups (v1
/// or v2) around the process. Processes in the same cgroup do not know of each other, so each needs
/// a given limit.
package struct ProcessMemory: Sendable {
  /// Bytes of the process.
  package struct Measurement: Sendable {
    package let used: UInt64
    /// `nil`: there is none.
    package let limit: UInt64?
    /// The part of `used` that is not free memory of the allocator.
    package let allocated: UInt64
    /// Whether free memory was just returned to the system. Otherwise `allocated` is an earlier
    /// value, corrected by the changes of the keys.
    package let isExact: Bool
  }

  /// Bytes; 0: no limit.
  private var given: UInt64?
  private var found: UInt64?
  /// The next reading of the limit, which can change at any time, in monotonic nanoseconds.
  private var lookAgainAt: UInt64 = 0
  /// The bytes of all keys at the last measurement, and the other allocated bytes at the last exact
  /// one.
  private var keyBytes = 0
  private var otherBytes = 0
  /// When the allocator last returned its free memory, in monotonic nanoseconds.
  private var lastTrim: Range<UInt64>?

  private static let lookNanoseconds: UInt64 = 1_000 * nanosecondsPerMillisecond
  /// The most bytes of freed buffers that are kept for the next ones. They count as free memory.
  private static let buffersBytesMax = 8 << 20

  /// - Parameter limit: a limit besides those of the system; 0: none at all.
  package init(limit: UInt64?) { given = limit }

  /// The lowest limit of the machine and the cgroups around this process, in bytes.
  package static var systemLimit: UInt64? {
    limit(cgroups: kernelText("/proc/self/cgroup") ?? "", kernelText)
  }

  /// Replaces the given limit.
  /// - Returns: whether that is a change.
  package mutating func change(limit: UInt64) -> Bool {
    defer { (given, lookAgainAt) = (limit, 0) }
    return limit != given
  }

  /// The limit in bytes; `nil`: there is none.
  package mutating func limit(_ now: UInt64) -> UInt64? {
    if now >= lookAgainAt {
      lookAgainAt = now + Self.lookNanoseconds
      found = Self.limit(given: given, system: Self.systemLimit)
      let share = found == 0 ? nil : found.map { Int(clamping: $0 / 64) }
      shardkv_large_blocks_limit(min(share ?? .max, Self.buffersBytesMax))
      shardkv_large_blocks_age()
    }
    return found == 0 ? nil : found
  }

  /// A given limit is expected to leave a margin below the system's, above which the process would
  /// be killed. Otherwise the margin is a fifth, and at most 1 GiB.
  static func limit(given: UInt64?, system: UInt64?) -> UInt64? {
    guard let system, given ?? .max >= system else { return given }
    return system - min(system / 5, 1 << 30)
  }

  /// Whether the keys take at least 1 MiB more or less than at the last measurement.
  package var hasChanged: Bool { abs(shardkv_blocks_used() - keyBytes) >= 1 << 20 }

  /// The keys are counted. The allocator has no cheap count of its other blocks, so these are what
  /// remains of the process when it has just returned its free memory.
  /// - Parameters:
  ///   - isAwaited: whether clients wait for memory.
  ///   - isFull: whether the process must not grow, so that freed memory is returned however long
  ///     that takes.
  /// - Returns: `nil` if the system does not report the use.
  package mutating func measure(_ now: UInt64, isAwaited: Bool = false, isFull: Bool = false)
    -> Measurement?
  {
    guard var used = Self.used else { return nil }
    let (limit, blocks) = (limit(now), shardkv_blocks_memory())
    keyBytes = blocks.used
    let bound = Int(clamping: limit ?? .max)
    // A follower cannot wait until it needs the memory: it must apply whatever its leader had room
    // for.
    let isNearLimit = used > bound / 2
    let hasGrown = isNearLimit && used - blocks.resident > otherBytes + bound / (isFull ? 64 : 32)
    let isUrgent = isAwaited || hasGrown
    let isExact = isFull && hasGrown || hasPaused(isUrgent ? 10 : isNearLimit ? 200 : 1_000, now)
    if isExact {
      let begin = Loop.monotonic()
      if isUrgent { shardkv_large_blocks_drop() }
      giveFreeMemoryBack()
      lastTrim = begin..<Loop.monotonic()
      used = Self.used ?? used
      otherBytes = max(0, used - shardkv_blocks_memory().resident - shardkv_large_blocks_kept())
    }
    return Measurement(
      used: UInt64(used), limit: limit, allocated: UInt64(min(used, keyBytes + otherBytes)),
      isExact: isExact)
  }

  /// Returning memory blocks all allocations, so it may take only a part of the time. The pause is
  /// `factor` times its duration, and at least so many milliseconds. One slow call must not keep
  /// memory for minutes.
  private func hasPaused(_ factor: UInt64, _ now: UInt64) -> Bool {
    guard let lastTrim else { return true }
    let pause = factor * max(UInt64(lastTrim.count), nanosecondsPerMillisecond)
    return now >= lastTrim.upperBound + min(pause, 15_000 * nanosecondsPerMillisecond)
  }

  /// Bytes of anonymous, unshared memory.
  private static var used: Int? {
    let text = kernelText("/proc/self/statm")
    guard let resident = number(text, field: 1), let shared = number(text, field: 2) else {
      return nil
    }
    return Int(resident - min(shared, resident)) * max(1, sysconf(Int32(_SC_PAGESIZE)))
  }

  /// The lowest limit of the machine and the cgroups that `cgroups` lists in the format of
  /// /proc/self/cgroup. `read` returns the text of a file.
  static func limit(cgroups: String, _ read: (String) -> String?) -> UInt64? {
    // The first line is `MemTotal:`, in KiB.
    var limits = [number(read("/proc/meminfo"), field: 1)?.multipliedClamped(by: 1_024)]
    for line in cgroups.split(separator: "\n") {
      // Format: number:controllers:path.
      let parts = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
      guard parts.count == 3 else { continue }
      let isNew = parts[1].isEmpty
      guard isNew || parts[1].split(separator: ",").contains("memory") else { continue }
      let root = isNew ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory"
      // Above memory.high the kernel throttles a process so much that it cannot serve.
      let names = isNew ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"]
      // The groups above this one may not be visible, but version 1 reports their lowest limit.
      if !isNew {
        let texts = ["\(root)\(parts[2])/memory.stat", "\(root)/memory.stat"].compactMap(read)
        let line = texts.first?.split(separator: "\n").first { $0.hasPrefix(inheritedLimit) }
        limits.append(number(line.map(String.init), field: 1))
      }
      var path = parts[2].split(separator: "/")
      while true {
        for name in names {
          // "max" means no limit and is not a number.
          let text = read(([Substring(root)] + path + [Substring(name)]).joined(separator: "/"))
          limits.append(number(text, field: 0))
        }
        if path.popLast() == nil { break }
      }
    }
    return limits.compactMap { $0 }.min()
  }

  private static let inheritedLimit = "hierarchical_memory_limit "

  /// The number in a field of the first line. Works on bytes, because splitting a `String` takes
  /// 1,000 times as long.
  private static func number(_ text: String?, field: Int) -> UInt64? {
    let line = text?.utf8.prefix { $0 != UInt8(ascii: "\n") }
    let fields = line?.split(separator: UInt8(ascii: " "), maxSplits: field + 1) ?? []
    return fields.count > field ? UInt64(Substring(fields[field])) : nil
  }
}
