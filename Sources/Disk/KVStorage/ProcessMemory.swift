import CKVLargeBlocks
import CKVSharedBlock
import Glibc
import KVBasics
import KVEventLoop

/// Measures the memory of this process and its limit.
///
/// The limit is the given one, or else a little less than the machine's memory and the cgroups (v1
/// or v2) around the process. Processes in the same cgroup do not know of each other, so each needs
/// a given limit. Use this in the thread that frees keys.
package struct ProcessMemory: Sendable {
  /// Bytes of the process.
  package struct Measurement: Sendable {
    package let used: UInt64
    package let limit: UInt64
    /// The part of `used` that is not free memory of the allocator.
    package let allocated: UInt64
    /// `false`: `allocated` is an earlier value, corrected by the changes of the keys.
    package let isExact: Bool
    /// Whether free memory was returned to the system since the last measurement.
    package let isTrimmed: Bool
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
  /// The free memory that the allocator could not return, or less if it was used since; `nil`: it
  /// was just asked to.
  private var keptBytes: UInt64? = 0
  private var pacing = AllocatorPacing()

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

  /// - Parameter isFull: whether the process must not grow, so that freed memory is returned
  ///   however long that takes.
  /// - Returns: `nil` if there is no limit, or the system does not report the use.
  package mutating func measure(_ now: UInt64, isFull: Bool = false) -> Measurement? {
    keyBytes = shardkv_blocks_used()
    guard let limit = limit(now), var used = Self.used else { return nil }
    // A follower cannot wait until it needs the memory: it must apply whatever its leader had room
    // for.
    let expected = UInt64(clamping: keyBytes + otherBytes) + (keptBytes ?? 0)
    if used > limit / 2, used > expected + limit / (isFull ? 64 : 32) {
      if isFull { trim() } else { giveBack(now, isUrgent: true) }
      if keptBytes == nil { used = Self.used ?? used }
    }
    let isExact = pacing.mayCount(isNearLimit: used >= limit / 2, now: now)
    if isExact {
      let begin = Loop.monotonic()
      let spare = shardkv_blocks_spare() + shardkv_large_blocks_kept()
      otherBytes = Int(clamping: allocatedBytes()) - keyBytes - spare
      pacing.lastCount = begin..<Loop.monotonic()
    }
    let allocated = min(used, UInt64(clamping: keyBytes + otherBytes))
    let isTrimmed = keptBytes == nil
    keptBytes = min(keptBytes ?? .max, used - allocated)
    return Measurement(
      used: used, limit: limit, allocated: allocated, isExact: isExact, isTrimmed: isTrimmed)
  }

  /// Returns freed memory to the system: in a tenth of the time if clients wait for that, otherwise
  /// at most once a second.
  package mutating func giveBack(_ now: UInt64, isUrgent: Bool) {
    if pacing.mayTrim(isUrgent: isUrgent, now: now) { trim() }
  }

  private mutating func trim() {
    let begin = Loop.monotonic()
    shardkv_blocks_drop_spare()
    shardkv_large_blocks_drop()
    giveFreeMemoryBack()
    (pacing.lastTrim, keptBytes) = (begin..<Loop.monotonic(), nil)
  }

  /// Bytes of anonymous, unshared memory.
  private static var used: UInt64? {
    let text = kernelText("/proc/self/statm")
    guard let resident = number(text, field: 1), let shared = number(text, field: 2) else {
      return nil
    }
    return (resident - min(shared, resident)) * UInt64(max(1, sysconf(Int32(_SC_PAGESIZE))))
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
