import KVBasics
import KVClusterView
import KVShardMap
import KVWire

extension ClusterView {
  /// What the replicas of shard groups use their memory for; empty if none tells.
  func memoryTable() -> [String] {
    var names: [String] = []
    var rows: [[String]] = []
    for view in present where view.group != .none {
      for replica in view.replicas {
        guard let memory = replica.status?.memory, let uses = memory.uses?.named else { continue }
        names = uses.map { $0.name.uppercased() }
        rows.append(
          [replica.address, sized(memory.used), sized(memory.limit), sized(memory.available)]
            + uses.map { sized($0.bytes) })
      }
    }
    let header = ["MEMORY OF", "USED", "LIMIT", "FOR DATA"] + names
    return rows.isEmpty ? [] : table(header, rows, right: Set(1..<header.count))
  }
}
