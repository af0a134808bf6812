import KVJSON
import KVShardMap

/// What is wrong with the links and hosts of a group.
extension GroupView {
  var networkSentences: [String] {
    let place = group == .none ? "controllers" : "group \(group)"
    let cuts = cutLinks.map {
      "The link between \($0.one.address) and \($0.other.address) (\(place)) is cut: both "
        + "run, but one does not hear the other. Check the network between them."
    }
    let detours = replicas.flatMap { replica in
      (replica.status?.detours ?? []).map {
        "The link from \(replica.address) (\(place)) to \($0.address) is cut, so its requests go "
          + "through \($0.relay). Check the network between them."
      }
    }
    let shared = sharedHost.map {
      "\(subject("have", "has")) \($0.voters) of \(voterCount) voters on the host \($0.name), "
        + "and they would fail together. Move one to another host with 'shardkv-cli group "
        + "replace'."
    }
    return cuts + detours + (shared.map { [$0] } ?? [])
  }

  /// Pairs of addresses.
  var cutLinksJSON: JSON {
    let detours = replicas.flatMap { replica in
      (replica.status?.detours ?? []).map { [replica.address, $0.address] }
    }
    return .array(
      (cutLinks.map { [$0.one.address, $0.other.address] } + detours).map {
        .array($0.map { .string($0) })
      })
  }
}
