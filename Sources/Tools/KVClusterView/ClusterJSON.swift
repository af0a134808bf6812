import KVJSON
import KVMachines
import KVShardMap
import KVWire

extension ClusterView {
  /// What `status --json` prints.
  package var json: JSON { json(withHistory: false) }

  /// - Parameter withHistory: with what each node did in the last hour.
  package func json(withHistory: Bool) -> JSON {
    JSON.fields([
      "cluster": groups.lazy.compactMap(\.freshest).first.map { .string("\($0.cluster)") } ?? .null,
      "configuration": configuration.map { .count($0.number.rawValue) } ?? .null,
      "policy": configuration.map { .string($0.policy.name) } ?? .null,
      "healthy": .bool(isHealthy), "available": .bool(isAvailable),
      "unserved": .array(gaps.flatMap(\.shards).sorted().map { .integer($0) }),
      "summary": .array(sentences().map { .string($0.text) }),
      "groups": .array(present.map { json(of: $0, withHistory) }),
      "moves": .array(
        moves.map {
          JSON.fields([
            "shard": .integer($0.shard.index), "from": .integer(Int($0.from.rawValue)),
            "to": .integer(Int($0.to.rawValue)), "status": .string($0.state),
            "copied": $0.copy.map { .integer($0.bytes) } ?? .null,
            "total": $0.copy.map { .integer($0.total) } ?? .null,
            "rate": $0.copy.map { .integer($0.rate) } ?? .null,
            "secondsLeft": $0.secondsLeft.map { .integer($0) } ?? .null,
            "obstacle": $0.obstacle.map { .string($0) } ?? .null,
          ])
        }),
      "mapping": configuration.map { .string($0.layout.mapping.name) } ?? .null,
      "databases": .array(databases.map(\.json)),
      "shardCount": configuration.map { .integer($0.layout.shardCount) } ?? .null,
      "owners": configuration.map {
        .array($0.shards.map { .integer(Int($0.owner.rawValue)) })
      } ?? .null,
      "load": ClusterLoad(self).json, "configurationIsCurrent": .bool(problem == nil),
      "configurationAgeMs": configurationAge.map { .count($0) } ?? .null,
      "configurationMadeAtMs": configuration.map { .count($0.madeAt) } ?? .null,
    ]).adding("machines", machines?.json)
  }

  private func json(of view: GroupView, _ withHistory: Bool) -> JSON {
    JSON.fields([
      "group": .integer(Int(view.group.rawValue)), "member": .bool(view.isMember),
      "weight": configuration.map { .integer(Int($0.share(of: view.group).weight)) } ?? .null,
      "drained": configuration.map { .bool($0.share(of: view.group).isDrained) } ?? .null,
      "leader": view.leaderAddress.map { .string($0) } ?? .null,
      "term": view.freshest.map { .count($0.term.rawValue) } ?? .null,
      "survives": .integer(max(0, view.survives)), "hasMajority": .bool(view.survives >= 0),
      "survivor": view.survivor.map { .string($0) } ?? .null,
      "room": .string(view.room.rawValue),
      "unappliedEntries": view.unapplied.map {
        .count($0.lastIndex.rawValue - $0.appliedIndex.rawValue)
      } ?? .null,
      "configuration": view.freshest.map { .count($0.configuration.rawValue) } ?? .null,
      "replicas": .array(view.replicas.map { json(of: $0, in: view, withHistory) }),
      "shards": .array((view.freshest?.shards ?? []).map(\.json)),
      "beganFromCopies": view.copied?.json ?? .null,
      "cutLinks": cutLinksJSON(of: view),
    ])
  }

  private func json(
    of replica: GroupView.Replica, in view: GroupView, _ withHistory: Bool
  ) -> JSON {
    guard let status = replica.status else {
      return JSON.fields([
        "address": .string(replica.address),
        "id": replica.id.map { .string("\($0)") } ?? .null, "answers": .bool(false),
      ])
    }
    var fields = status.fields(address: replica.address, lag: lag(of: status, in: view))
    let fault = view.faults[status.replica].map { JSON.string($0.rawValue) }
    fields.append(JSON.Field(name: "fault", value: fault ?? .null))
    if withHistory, let history = status.history {
      fields.append(JSON.Field(name: "history", value: history.json))
    }
    return .object(fields)
  }

  /// Entries that the leader has committed and this replica has not applied.
  package func lag(of status: NodeStatus, in view: GroupView) -> UInt64 {
    let committed = view.freshest?.commitIndex.rawValue ?? 0
    return committed > status.appliedIndex.rawValue ? committed - status.appliedIndex.rawValue : 0
  }
}

extension JSON {
  /// This object with another field, unless there is no value for that.
  fileprivate func adding(_ name: String, _ value: JSON?) -> JSON {
    guard case .object(let fields) = self, let value else { return self }
    return .object(fields + [Field(name: name, value: value)])
  }
}
