import KVAccess
import KVBasics
import KVRaftMessages
import KVSessions
import KVShardMap

/// All messages between nodes and clients; each is one frame.
///
/// Rare cases with large contents are indirect, because every message is copied at the full size.
package enum WireMessage: Hashable, Sendable {
  /// The first frame of the side that opened the connection.
  indirect case hello(Hello)
  /// The first frame of the side that accepted the connection.
  indirect case welcome(Welcome)
  /// The reason why the connection is about to close.
  case goodbye(reason: Reason)
  /// The reason for closing the connection to a replica whose folder is not the one that its group
  /// knows. That replica must stop.
  case dismissal(reason: String)
  /// From a node that is about to stop to the clerk of another node: send no more requests here,
  /// and close the connection when those are answered that must not be repeated.
  case stopping
  /// From a node to a client whose request it does not read yet, for lack of memory, and from a
  /// leader that is busy with a long command to other nodes: the node works, so do not send the
  /// request elsewhere.
  case queued
  /// From a leader to a caller: these requests of yours wait in a queue or run, so do not give them
  /// up or send them again.
  case pending(requests: [UInt64])
  /// From a replica to each other one of its group, once a second, so that they notice a cut link.
  /// It names the members that the sender has lately heard, and the faults that it knows.
  case alive(hears: [ReplicaID], LeaderWish = .none, faults: ReplicaFaults = [:])
  /// A message between two replicas of a group.
  case raft(Message)
  /// A replica's report to the other replicas about its state at an index.
  indirect case state(StateReport)
  case request(Request)
  case reply(Reply)
}

/// What a replica tells the other members about who should lead.
package enum LeaderWish: String, Sendable {
  case none
  /// It has run without trouble for long enough to get the leadership.
  case mayLead
  /// An operator has made it hand over to the present leader, which should stay.
  case keepLeader
}

package struct Hello: Hashable, Sendable {
  /// The protocol versions that the sender supports.
  package var versions: ClosedRange<Int>
  /// `nil`: a client that does not know the id of the cluster yet.
  package var cluster: ClusterID?
  /// Set between replicas of one group: the caller, and the replica that it wants to reach.
  package var replica: ReplicaHello?
  /// The version of the sender's program, for log lines; empty: unknown.
  package var programVersion: String
  /// The login, for nodes that require one.
  package var credentials: Credentials?
  /// The highest feature level that a client's program knows. From 5 on it reads large frames.
  package var level = FeatureLevel.zero
  /// Whether the client is a node that fetches long answers in parts.
  package var takesParts = false
  /// The address of another replica of the receiver's group, to which the receiver must relay the
  /// connection; empty: the connection is for the receiver itself.
  package var target = ""

  package init(
    versions: ClosedRange<Int>, cluster: ClusterID?, replica: ReplicaHello?,
    programVersion: String = "", credentials: Credentials? = nil
  ) {
    self.versions = versions
    self.cluster = cluster
    self.replica = replica
    self.programVersion = programVersion
    self.credentials = credentials
  }
}

package struct ReplicaHello: Hashable, Sendable {
  package var group: GroupID
  package var identity: GroupIdentity
  package var from: ReplicaID
  package var to: ReplicaID
  /// The id of the caller's folder.
  package var incarnation: Incarnation
  /// The caller's `host:port`, which replicas that do not know it yet use to answer.
  package var address: String
  /// The caller's address for Redis clients; empty: none.
  package var redis: String
  /// The URL of the caller's HTTP port; empty: none.
  package var url: String
  /// The folder that the group knows for the caller, if the caller has a new address and therefore
  /// a new incarnation; ``Incarnation/unknown`` otherwise.
  package var previous: Incarnation
  /// The highest feature level that the caller's program supports.
  package var level: FeatureLevel
  /// How often the group was recovered, as far as the caller knows; `nil`: it has no entry of the
  /// group yet, or its program does not report this.
  package var recoveries: UInt64?

  package init(
    group: GroupID, identity: GroupIdentity, from: ReplicaID, to: ReplicaID,
    incarnation: Incarnation = .unknown, address: String = "", redis: String = "",
    url: String = "", previous: Incarnation = .unknown, level: FeatureLevel = .zero,
    recoveries: UInt64? = nil
  ) {
    self.group = group
    self.identity = identity
    self.from = from
    self.to = to
    self.incarnation = incarnation
    self.address = address
    self.redis = redis
    self.url = url
    self.previous = previous
    self.level = level
    self.recoveries = recoveries
  }
}

package struct Welcome: Hashable, Sendable {
  /// The protocol version that both sides will use.
  package var version: Int
  package var cluster: ClusterID
  /// ``GroupID/none``: this is a controller.
  package var group: GroupID
  package var identity: GroupIdentity
  package var replica: ReplicaID
  /// The id of the answering replica's folder.
  package var incarnation: Incarnation
  /// The highest feature level that the answering program supports.
  package var level: FeatureLevel
  /// How often the group was recovered, as in a ``ReplicaHello``; only set in the answer to one.
  package var recoveries: UInt64?

  package init(
    version: Int, cluster: ClusterID, group: GroupID, identity: GroupIdentity, replica: ReplicaID,
    incarnation: Incarnation = .unknown, level: FeatureLevel = .zero, recoveries: UInt64? = nil
  ) {
    self.version = version
    self.cluster = cluster
    self.group = group
    self.identity = identity
    self.replica = replica
    self.incarnation = incarnation
    self.level = level
    self.recoveries = recoveries
  }
}

/// A request of a client, or of one group to another or to the controllers.
package struct Request: Hashable, Sendable {
  /// Chosen by the sender and repeated in the reply. Replies may arrive in any order.
  package var id: UInt64
  package var body: Body

  package init(id: UInt64, body: Body) {
    self.id = id
    self.body = body
  }

  package enum Body: Hashable, Sendable {
    /// For a shard group: a linearizable read.
    case get(key: [UInt8])
    /// For any replica of a shard group: a linearizable read, for which the replica asks its
    /// leader.
    case getAnywhere(key: [UInt8])
    /// For any replica of a shard group: a read of the applied state.
    case staleGet(key: [UInt8])
    /// For a shard group: a write, which is applied only once.
    case write(WriteID, key: [UInt8], WriteOperation)
    /// For a shard group: a new session for one shard; for a controller with `nil`.
    case openSession(ShardID?)
    /// For a controller: the configuration with this number, or the newest one.
    case query(ConfigNumber?)
    /// For a controller: a command, which is applied only once; with `expected` only if this is the
    /// number of the newest configuration.
    indirect case control(WriteID, ControlCommand, expected: ConfigNumber? = nil)
    /// For a controller: a linearizable read of what a command would do. Nothing is changed.
    indirect case plan(ControlCommand)
    /// For a controller, from a group's leader: the group's replicas and their addresses.
    indirect case register(GroupID, GroupRecord)
    /// From the new owner of a shard to its source: the next chunk after `cursor` (empty: the
    /// first).
    case shardData(ShardID, left: ConfigNumber, cursor: [UInt8])
    /// From the new owner, which has committed the whole shard: the source may delete its copy.
    case deleteShard(ShardID, left: ConfigNumber)
    /// For a controller, from a group's leader: the configuration with this number, or the newest
    /// one, together with a report about the group. Older controllers treat it as `query`.
    indirect case report(ConfigNumber?, GroupReport)
    /// From the group that will own a shard to its present owner, which continues to serve it: the
    /// content at `cursor`. The answer `done` means that the shard is lent from now on; ask again.
    /// A busy owner sends little at a time, unless a slow link needs `wantedBytes`.
    case copyShard(ShardID, cursor: [UInt8], wantedBytes: Int = 0)
    /// For the leader of the group that owns the shard, from a node with a Redis client: the
    /// client's request. Only nodes can read it. It is carried out once, or refused.
    case redis(ShardID, work: [UInt8])
    /// For a group's leader: a change of its replicas or of the leadership. `done` means that the
    /// change has begun; the status shows its end.
    indirect case membership(MembershipCommand)
    /// For a controller or a supervisor: a JSON document about machines. Requires feature level 7.
    case machines([UInt8])
    /// For any node: its status.
    case status
    /// For any node: which replicas of another group answer it.
    indirect case reach(GroupID, GroupRecord)
  }
}

package struct Reply: Hashable, Sendable {
  package var id: UInt64
  package var body: Body

  package init(id: UInt64, body: Body) {
    self.id = id
    self.body = body
  }

  /// Large and rare values are `indirect`, because every answer has space for the largest one that
  /// is not, and is copied on its way.
  package enum Body: Hashable, Sendable {
    /// The key's value, version, and the number of its last change; 0 from programs that do not
    /// tell.
    case value([UInt8], version: UInt64, revision: UInt64 = 0)
    /// The key does not exist.
    case noKey
    /// The answer to `staleGet`: the replica's value, and its possible age.
    case stale(StaleValue)
    case written(WriteAnswer)
    case session(SessionID)
    /// A configuration, and the addresses of all controllers and of the groups' leaders, as far as
    /// the node that answers knows them.
    indirect case configuration(Configuration, controllers: [String], leaders: [String] = [])
    /// The answer to `plan`: the configuration that the command would create. If the command would
    /// change nothing, the answer is `done`, and if it would be refused, the refusal.
    indirect case planned(Configuration)
    /// The answer to `control`: the number of the newest configuration after it. Also the answer to
    /// `register` and `deleteShard` (0 if there is no number).
    case done(ConfigNumber)
    /// A part of a shard, which only its state machine can read.
    case shardChunk([UInt8])
    /// The answer to `redis`: the result, which only nodes can read.
    case redis([UInt8])
    /// The answer to `machines`: a JSON document.
    case machines([UInt8])
    indirect case status(NodeStatus)
    /// The answer to `reach`: the addresses of the replicas that answered.
    case reached([String])
    case refused(Refusal)
  }
}

/// Why a request was refused. Unless a case says otherwise, it was certainly not applied.
package enum Refusal: Hashable, Sendable {
  /// Ask the leader, at this address if it is known.
  /// `ErrWrongLeader` in the classic design.
  case wrongLeader(hint: String?)
  /// For `getAnywhere`: no leader has told this replica the index at which the read is
  /// linearizable, because there is none, it was lost, or it did not answer in time. Ask another
  /// replica.
  case noLeader
  /// This group does not serve the key's shard. The values are the number of the group's
  /// configuration, and the owner of the shard in it (`nil`: none). `ErrWrongGroup` in the classic
  /// design.
  indirect case wrongGroup(ConfigNumber, owner: ShardOwner? = nil)
  /// The shard or the configuration has not arrived yet. Try again a little later.
  case notReady
  /// Too many requests are active. Try again later.
  case overloaded
  /// The group's disks are too full for writes that may make the data grow, or for all writes. Try
  /// again when there is space.
  case noRoom
  /// The session is no longer known, so it is unknown whether an earlier attempt of this write was
  /// applied.
  case sessionExpired
  /// The leadership was lost after the proposal: the write may have been applied, or may still be.
  case outcomeUnknown
  /// The request can never be carried out; the text has the reason and the next step.
  indirect case invalid(Reason)
}

/// The owner of a shard, as reported by a group that does not serve it.
package struct ShardOwner: Hashable, Sendable {
  package var group: GroupID
  /// The configuration in which it became the owner.
  package var since: ConfigNumber
  package var record: GroupRecord

  package init(group: GroupID, since: ConfigNumber, record: GroupRecord) {
    self.group = group
    self.since = since
    self.record = record
  }
}

/// One replica's value of a key.
package struct StaleValue: Hashable, Sendable {
  /// `nil`: the key does not exist.
  package var value: [UInt8]?
  /// 0 without a value.
  package var version: UInt64
  /// The value's possible age in milliseconds: every write that was acknowledged longer ago is
  /// included. The time in which the leader's message was on its way is not counted. A leader
  /// reports 0, because as far as it knows, it leads.
  package var age: UInt64

  package init(value: [UInt8]?, version: UInt64, age: UInt64) {
    self.value = value
    self.version = version
    self.age = age
  }
}

extension Reply.Body {
  /// The size of the value or the other bytes that only their receiver understands.
  @inline(__always)
  package var contentBytes: Int {
    switch self {
    case .value(let bytes, _, _), .shardChunk(let bytes), .redis(let bytes): bytes.count
    case .stale(let stale): stale.value?.count ?? 0
    default: 0
    }
  }
}
