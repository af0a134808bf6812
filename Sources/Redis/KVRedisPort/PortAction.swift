import KVPorts
import KVRedisCommands
import KVRedisSessions
import KVShardMap
import KVStoreRequests

/// What a client of a ``RedisPort`` needs from the replica. Each action gets an answer, at least by
/// ``refused(_:_:)``.
package enum PortAction: Sendable {
  /// Propose an entry that carries out the request.
  case write(Requester, StoreRequest)
  /// Confirm the present state, and answer ``takeReader(_:)`` from it.
  case read(Requester)
  /// The same at a follower. If it cannot answer, it refuses, and the leader is asked.
  case readAsFollower(Requester)
  /// Answer ``takeReader(_:)`` from the applied state.
  case readApplied(Requester)
  /// Ask the group that owns the shard, with an encoded ``StoreRequest``. Send a write only once:
  /// without an answer its outcome is unknown. `isLong`: the answer may take as long as a script.
  case ask(Requester, ShardID, request: [UInt8], isWrite: Bool, isLong: Bool)
  /// Send each group its share of the commands, with those of other clients, and call
  /// ``finished(_:)``.
  case batch(Requester, KeyedCommands)
  /// Report the server's details with ``informed(_:_:)``.
  case report(Requester)
  /// The same, with the keys of all groups.
  case reportWithKeys(Requester)
  /// Report how many replicas have everything up to this index of the log, with
  /// ``counted(_:replicas:isFinal:)``.
  case countReplicas(Requester, upTo: UInt64)
  /// Send all keys as an RDB file, with ``answer(_:part:isLast:)``.
  case transfer(Requester, TransferOptions)
  /// Pass the request to all other nodes, or one for siblings to those, and call
  /// ``answered(_:_:)`` with the answers of all nodes together. The last value is the answer of
  /// this node. `nil`: nobody waits.
  indirect case tellNodes(Requester?, MessageRequest, MessageAnswer)
}
