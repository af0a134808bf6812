import KVJSON
import KVShardMap

/// What is wrong with the links and hosts of a group.
extension GroupView {
  var networkSentences: [String] {
    let place = group == .none ? "controllers" : "group \(group)"
    let cuts = cutLinks.map {
      "The link between \($0.one.address) and \($0.other.address) (\(place)) is cut: both "
        + "run, but one does not hear the other. Check the network between them, and their logs."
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
  var cutAddresses: [[String]] {
    cutLinks.map { [$0.one.address, $0.other.address] }
      + replicas.flatMap { replica in
        (replica.status?.detours ?? []).map { [replica.address, $0.address] }
      }
  }
}

extension ClusterView {
  /// Others may have failed to reach a node that has run for a shorter time, in seconds.
  private static var restartSeconds: UInt64 { 10 }

  /// The running nodes of other groups that members of this one cannot reach, not even through
  /// others.
  func unreachable(from view: GroupView) -> [(from: String, to: String)] {
    let running = groups.filter { $0.group != view.group }.flatMap(\.replicas).filter {
      $0.status?.uptimeSeconds ?? 0 >= Self.restartSeconds
    }.map(\.address)
    return view.replicas.flatMap { replica in
      (replica.status?.unreachable ?? []).filter(running.contains).map { (replica.address, $0) }
    }
  }

  func networkSentences(of view: GroupView) -> [String] {
    view.networkSentences
      + unreachable(from: view).map {
        "\($0.from) (group \(view.group)) cannot reach \($0.to), which runs. "
          + "Check the network between them."
      }
  }

  func cutLinksJSON(of view: GroupView) -> JSON {
    let pairs = view.cutAddresses + unreachable(from: view).map { [$0.from, $0.to] }
    return .array(pairs.map { .array($0.map { .string($0) }) })
  }
}
