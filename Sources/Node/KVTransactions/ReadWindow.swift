import KVShardCommands
import KVShardMap

/// Limits the reads over several groups that are under way, so that their answers fit into memory.
/// Each question reserves the longest answer that it allows. Each group has a share of its own, so
/// that a silent one delays no reads of the others. Sizes are bytes.
struct ReadWindow: Sendable {
  /// The memory that answers can still take; 0: clients must first read earlier ones.
  var room = Int.max / 2
  private var reserved: [GroupID: Int] = [:]
  /// The size of the answers that have arrived for unfinished reads.
  private var received = 0

  /// The longest answer of one group to a read.
  static func answerBytesMax(isLarge: Bool) -> Int {
    isLarge ? GroupRead.replyBytesMax : GroupRead.runReplyBytesMax
  }

  /// Whether a read from these groups can begin, in a cluster of so many. One always can.
  func admits(_ groups: Set<GroupID>, of groupCount: Int, isLarge: Bool) -> Bool {
    let share = (room / 2 - received) / max(1, groupCount) - Self.answerBytesMax(isLarge: isLarge)
    return groups.allSatisfy { reserved[$0, default: 0] <= max(0, share) }
  }

  /// Reserves memory for answers of these groups, or with negative bytes releases it.
  mutating func reserve(_ bytes: Int, in groups: some Sequence<GroupID>) {
    for group in groups.sorted() {
      let sum = reserved[group, default: 0] + bytes
      reserved[group] = sum > 0 ? sum : nil
    }
  }

  /// Counts answers that have arrived, or with negative bytes that were passed on.
  mutating func hold(_ bytes: Int) { received += bytes }

  mutating func releaseAll() { (reserved, received) = ([:], 0) }
}
