import KVPorts
import KVShardCommands
import ShardKV

/// The memory for the writes of large transactions. A participant reserves it before it agrees to
/// them, because it cannot refuse them afterwards. Sizes are bytes.
struct TransactionMemory: Sendable {
  /// Large writes are in memory as a request, in the log and in the state.
  private static let copies = 3

  /// The transactions that wait, or have their memory and wait for something else.
  var wanted: [Reservation] = []
  var verdicts = MemoryVerdicts()
  /// What this leader has promised to the transactions that have its locks.
  private var promised: [TransactionID: Int] = [:]

  /// What a transaction must reserve; 0: it is small enough for the reserve of the node.
  static func bytes(of preparation: Preparation, _ machine: ShardGroupMachine) -> Int {
    var growth = GrowthEstimate(isRetaining: true)
    for commands in [preparation.writes, preparation.commands]
    where commands.createsData || commands.scansKeys {
      for command in commands { growth.add(command, machine) }
    }
    let created = growth.bytes + growth.temporaryBytes
    let isLarge =
      preparation.bytes > LargeRequests.certainBytes || created > GrowthEstimate.bytesMin
    // What the commands create besides their arguments is in memory once, on trial or for good.
    return isLarge ? copies * preparation.bytes + created : 0
  }

  /// - Returns: `nil` if the transaction must wait, and ask again after the next verdicts.
  mutating func reserve(_ bytes: Int, for id: TransactionID) -> MemoryVerdict? {
    guard bytes > promised[id] ?? 0 else { return .granted }
    let all = promised.reduce(bytes) { $0 + ($1.key == id ? 0 : $1.value) }
    let key = Reservation.Key(.transaction, id.number)
    if !wanted.contains(where: { $0.key == key }) {
      wanted.append(Reservation(key, .bytes(lasting: all, peak: all)))
    }
    return verdicts[key]
  }

  mutating func promise(_ bytes: Int, to id: TransactionID) {
    if bytes > 0 { promised[id] = bytes }
  }

  /// The transaction has its answer.
  mutating func withdraw(_ id: TransactionID) {
    if !wanted.isEmpty { wanted.removeAll { $0.key.number == id.number } }
  }

  /// Releases the memory of transactions that have ended.
  mutating func keep(_ locks: borrowing LockTable) {
    if promised.isEmpty { return }
    for id in promised.keys.sorted() where locks.locks[id] == nil { promised[id] = nil }
  }
}
