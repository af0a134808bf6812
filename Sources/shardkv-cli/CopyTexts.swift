import KVBasics
import KVClusterView
import KVShardMap

// Texts about shards that are copied while their owners still serve them.

extension ClusterView.Move {
  /// `34.0 MiB of 120.0 MiB`; empty if unknown.
  var done: String {
    guard let copy, copy.bytes > 0 || copy.total > 0 else { return "" }
    let bytes = sized(copy.bytes)
    return copy.total > 0 ? "\(bytes) of \(sized(copy.total))" : bytes
  }

  var rate: String {
    guard let copy, copy.rate > 0 else { return "" }
    return "\(sized(copy.rate))/s"
  }

  var progress: String {
    let left = obstacle == nil ? secondsLeft.map { "\(lasting(seconds: $0)) left" } : nil
    let parts = [done, obstacle == nil ? rate : "", left ?? "", obstacle ?? ""]
    let text = parts.filter { !$0.isEmpty }.joined(separator: ", ")
    return text.isEmpty ? "just started" : text
  }
}
