import KVBasics
import KVJSON
import KVShardMap

/// The faults that a node knows: its own, and on a leader those of the other members.
package typealias ReplicaFaults = [ReplicaID: ReplicaFault]

extension ReplicaFaults {
  /// Reads the field `faults`, if there is one. A fault of a later version counts as lagging.
  init(_ object: JSONObject) throws(JSONError) {
    self.init()
    guard object.has("faults") else { return }
    var list = try object.list("faults")
    while let entry = try list.object() {
      let replica: ReplicaID = try entry.identity("replica")
      self[replica] = ReplicaFault(rawValue: try entry.text("fault")) ?? .behind
    }
  }
}

extension FrameWriter {
  mutating func faults(_ faults: ReplicaFaults) {
    if faults.isEmpty { return }
    array("faults", faults.sorted { $0.key < $1.key }) { writer, entry in
      writer.object { writer in
        writer.identity("replica", entry.key)
        writer.text("fault", entry.value.rawValue)
      }
    }
  }
}
