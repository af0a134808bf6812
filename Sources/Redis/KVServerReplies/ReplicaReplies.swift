import KVRESP
import KVRedisCommands

extension InfoFacts.Replication {
  /// The answer to ROLE.
  package var roleReply: RESPReply {
    guard isLeader else {
      let state = leader == nil ? "connect" : isLoading ? "sync" : "connected"
      return .array([
        .bulk("slave"), .bulk(leader?.host ?? ""), .integer(Int64(leader?.port ?? 0)),
        .bulk(state), .integer(isLoading ? -1 : Int64(clamping: appliedIndex)),
      ])
    }
    let others = replicas.map { replica in
      RESPReply.array([.bulk(replica.host), .bulk("\(replica.port)"), .bulk("\(replica.index)")])
    }
    return .array([.bulk("master"), .integer(Int64(clamping: appliedIndex)), .array(others)])
  }

  /// The answer to WAIT if it need not wait.
  package var waitReply: RESPReply {
    isLeader ? .integer(Int64(acknowledging)) : .error(ReplicaWait.refusedOnReplica.text)
  }
}
