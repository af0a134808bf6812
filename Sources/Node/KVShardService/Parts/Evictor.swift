import KVBasics
import KVPorts
import KVShardCommands
import ShardKV

/// Decides when a leader evicts keys, and how many.
struct Evictor: Sendable {
  /// Whether the leader must look for keys at once.
  var isUrgent = false
  /// Whether the last search for keys found none.
  private(set) var hasNoVictims = false

  /// Call this when the data or the memory for it has changed.
  mutating func check(_ machine: ShardGroupMachine, _ memory: MemoryAllowance) {
    if !machine.evictionPolicies.isEmpty, machine.memoryBytes > memory.dataMax { isUrgent = true }
  }

  mutating func endLeading() { hasNoVictims = false }

  /// The entry that brings the data below its limit, if one is needed and possible.
  mutating func proposals(
    _ machine: ShardGroupMachine, _ memory: MemoryAllowance, areScriptsRunning: Bool,
    _ random: inout SeededGenerator
  ) -> [ShardCommand] {
    if machine.evictionPolicies.isEmpty { return [] }
    hasNoVictims = false
    let excess = machine.memoryBytes - memory.dataMax
    // Running scripts would have to start again if their shards changed.
    guard excess > 0, !machine.isFreeingElements, !areScriptsRunning else { return [] }
    // A little more, so that not each write is followed by an eviction.
    let bytes = excess + Int(min(memory.limit >> 11, 256 << 10))
    let keys = machine.keysToEvict(bytes: bytes, random: &random)
    hasNoVictims = keys.isEmpty
    return keys.isEmpty ? [] : [.evict(keys)]
  }
}
