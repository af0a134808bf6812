import KVWire
import ShardKV

extension ShardGroupMachine {
  /// What `status` says about a namespace whose restore is unfinished, if there is one.
  var restoreNotice: NodeStatus.Notice? {
    namespaces.first { namespace($0)?.isUnfinished == true }.map { name in
      NodeStatus.Notice(
        "restore",
        "The namespace \(name) is not served, because its restore is unfinished. If 'shardkv-cli "
          + "restore' has stopped, run it again.")
    }
  }
}
