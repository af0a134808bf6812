/// How far compaction has come on its way through the maps of a state. The state may change in any
/// way between two steps.
package struct CompactionCursor: Sendable {
  /// The result of one step, which visits one leaf of a map.
  package enum Step: Sendable {
    case advanced
    /// Another copy of the state shares memory that should be moved, so the cursor has stayed.
    case blocked
    /// All maps were visited, and the cursor is at the beginning again.
    case ended
  }

  package var shard = 0
  /// The number of the map in its shard.
  package var map = 0
  /// A key that belongs in the next leaf.
  package var key: [UInt8] = []

  package init() {}
}
