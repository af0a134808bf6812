import KVScripts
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

extension ScriptScheduler {
  /// For the status, while a script runs for long. `now` is in monotonic nanoseconds.
  func notices(now: UInt64) -> [NodeStatus.Notice] {
    guard case let seconds = Int(seconds(now)), seconds > 0 else { return [] }
    let effect = isRunning && !hasSlowScript ? ", and writes wait for it" : ""
    let text = "A script has run for \(seconds) s\(effect). SCRIPT KILL ends it."
    let refusal = NodeStatus.Notice("writes", "Writes get BUSY until the script has ended.")
    return [NodeStatus.Notice("scripts", text)] + (refusesWrites(now) ? [refusal] : [])
  }
}
