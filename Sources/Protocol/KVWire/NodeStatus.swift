import KVBasics
import KVRaftMessages
import KVShardMap

/// A node's answer to `status`.
package struct NodeStatus: Hashable, Sendable {
  package var cluster: ClusterID
  /// ``GroupID/none``: this is a controller.
  package var group: GroupID
  package var replica: ReplicaID
  package var role: Role
  package var term = Term.zero
  package var leader: ReplicaID?
  package var firstIndex = LogIndex.zero
  package var lastIndex = LogIndex.zero
  /// The term of the entry at ``lastIndex``; zero: it is the present ``term``.
  package var lastTerm = Term.zero
  package var commitIndex = LogIndex.zero
  package var appliedIndex = LogIndex.zero
  package var snapshotIndex = LogIndex.zero
  /// The size of the journal's segments on disk, in bytes.
  package var journalBytes: UInt64 = 0
  /// The size of the snapshots on disk, in bytes.
  package var snapshotBytes: UInt64 = 0
  /// The configuration that this group uses, or the newest one of the controllers.
  package var configuration = ConfigNumber.zero
  /// The members of this group with their addresses.
  package var replicas: [ReplicaAddress] = []
  package var voters: [ReplicaID] = []
  /// Voters that are leaving, in joint consensus.
  package var outgoing: [ReplicaID] = []
  package var learners: [ReplicaID] = []
  /// The index of the membership in the log, and whether the membership is committed and not joint.
  package var membershipIndex = LogIndex.zero
  package var isMembershipSettled = true
  /// On a leader: what it knows about the other replicas, in ascending order; empty elsewhere.
  package var followers: [Follower] = []
  /// When it has last heard from each other member, in ascending order; empty below feature level
  /// 7.
  package var peers: [Peer] = []
  package var faults: ReplicaFaults = [:]
  /// Whether `shardkv-server start` runs it.
  package var isSupervised = false
  /// The addresses of the other replicas of its machine and, while it has no leader, those of the
  /// other machines. They lead to replicas that no membership of the caller names.
  package var neighbors: [String] = []
  /// The nodes that it can only reach through others.
  package var detours: [Detour] = []
  /// The addresses of the nodes that it has been trying to reach in vain.
  package var unreachable: [String] = []
  /// From the controllers' leader: a JSON document about the machines; empty: there are none.
  package var machines: [UInt8] = []
  /// Shards that this group owns or still has data of, in ascending order.
  package var shards: [ShardSummary] = []
  /// On a leader: copies of shards that its group will own, in ascending order.
  package var copies: [CopyReport] = []
  /// On a leader: the load of each shard that it serves, in ascending order and without unused
  /// shards; and the keys with the most requests, the hottest first.
  package var loads: [ShardLoad] = []
  package var hotKeys: [HotKey] = []
  /// Counters since the process started, in ascending order of their names: `elections`, `fsyncs`,
  /// `rpcSent`, …
  package var counters: [Counter] = []
  /// `nil`: not measured.
  package var disk: Disk?
  /// `nil`: not measured.
  package var memory: Memory?
  /// `nil`: the node is not the leader, or does not know the clocks of a majority.
  package var clock: Clock?
  /// `nil`: the state was not compared with that of other replicas yet.
  package var agreement: Agreement?
  /// Why the replica may lack data, so that it neither votes nor counts until it has got this from
  /// its group; `nil`: it lacks nothing.
  package var doubt: Trust.Cause?
  /// Whether it is in doubt because its folder was restored from a copy.
  package var isOfCopy = false
  /// When its group continued from copies of its folders; `nil`: never, as far as known.
  package var copied: Copies?
  /// The feature level of its group, and the highest that its program supports.
  package var level = FeatureLevel.zero
  package var knownLevel = FeatureLevel.zero
  /// The version of its program; empty: unknown.
  package var version = ""
  /// The commit that its program was built from; empty: unknown.
  package var commit = ""
  /// Problems that need the operator's attention, in the order in which they were found.
  package var notices: [Notice] = []
  /// How the group was recovered from this replica; `nil`: it was not.
  package var recovered: Recovered?
  /// For how many seconds the process has been running; `nil`: unknown, because its version is
  /// older.
  package var uptimeSeconds: UInt64?
  /// The stamp of the last entry in its log, in milliseconds since 1970; 0: there is none, or it is
  /// unknown.
  package var lastStamp: UInt64 = 0
  /// Which writes of clients the group accepts, as reported by its leader; `nil`: this node does
  /// not lead, or does not report it.
  package var groupRoom: Room?
  /// What this node knows about the controllers.
  package var controllers = Controllers()
  /// `nil`: not reported.
  package var history: History?

  /// The controllers as a node sees them.
  package struct Controllers: Hashable, Sendable {
    /// Their addresses, `host:port`.
    package var addresses: [String] = []
    /// For how long they have not answered this node, which asks them regularly as the leader of
    /// its group; `nil`: it does not ask.
    package var silentMilliseconds: UInt64?
    /// The newest configuration that this node has applied. Only set while the controllers may be
    /// unable to provide a newer one, because they do not answer this leader, or because the group
    /// has no leader.
    package var configuration: Configuration?

    package init() {}
  }

  package struct Recovered: Hashable, Sendable {
    /// Milliseconds since 1970.
    package var at: UInt64
    /// The last entry that the replica had then; whatever the group acknowledged after it is lost.
    package var last: LogIndex
    /// Whether the replica serves no clients yet, because it must first find out what the group did
    /// after that entry.
    package var isBehind: Bool

    package init(at: UInt64, last: LogIndex, isBehind: Bool) {
      self.at = at
      self.last = last
      self.isBehind = isBehind
    }
  }

  /// The number of the membership as in a ``GroupRecord``, which grows with each change and each
  /// recovery.
  package var membershipNumber: UInt64 {
    GroupRecord.number(
      ofMembershipAt: membershipIndex.rawValue, recoveries: term.recoveries)
  }

  package typealias Copies = CopiedGroup
  /// Ports that other machines can reach and that need neither password nor certificate.
  package var openPorts: [OpenPort] = []

  package struct OpenPort: Hashable, Sendable {
    package enum Kind: String, CaseIterable, Sendable {
      /// The port for nodes and native clients, which allows everything.
      case node
      /// The port for HTTP clients, which shows the state of the cluster.
      case http
    }

    package var kind: Kind
    /// The address at which it listens, `host:port` with an IP address.
    package var address: String
    /// Whether only addresses that the operator allows can connect.
    package var isLimited: Bool

    package init(_ kind: Kind, at address: String, isLimited: Bool = false) {
      self.kind = kind
      self.address = address
      self.isLimited = isLimited
    }
  }

  /// A problem that a node noticed about itself, and that needs its operator.
  package struct Notice: Hashable, Sendable {
    /// One word for programs: `certificate`, `settings`, `controllers`, `keys` or `membership`.
    /// Others may be added.
    package var kind: String
    /// Sentences that describe the problem and the next step, without the name of the node.
    package var text: String

    package init(_ kind: String, _ text: String) {
      self.kind = kind
      self.text = text
    }
  }

  /// The progress of copying a shard that another group still serves.
  package struct CopyReport: Hashable, Sendable {
    package var shard: ShardID
    package var from: GroupID
    /// Bytes of keys and values here and at the owner; 0 for the latter: unknown.
    package var bytes: Int
    package var total: Int
    /// The recent speed in bytes per second.
    package var rate: Int
    /// Why the copy makes no progress, in words; `nil`: it does.
    package var obstacle: String?

    package init(
      shard: ShardID, from: GroupID, bytes: Int, total: Int, rate: Int, obstacle: String? = nil
    ) {
      self.shard = shard
      self.from = from
      self.bytes = bytes
      self.total = total
      self.rate = rate
      self.obstacle = obstacle
    }
  }

  /// A key with many requests.
  package struct HotKey: Hashable, Sendable {
    package var key: [UInt8]
    package var shard: ShardID
    /// Reads and writes per second: an estimate that is never too low.
    package var operations: UInt64

    package init(key: [UInt8], shard: ShardID, operations: UInt64) {
      self.key = key
      self.shard = shard
      self.operations = operations
    }
  }

  package struct Follower: Hashable, Sendable {
    package var replica: ReplicaID
    /// The last entry that is known to be durable at the follower.
    package var match: LogIndex
    /// The time since its last answer.
    package var silentMilliseconds: UInt64

    package init(replica: ReplicaID, match: LogIndex, silentMilliseconds: UInt64) {
      self.replica = replica
      self.match = match
      self.silentMilliseconds = silentMilliseconds
    }
  }

  /// The file system that contains the replica's folder.
  package struct Disk: Hashable, Sendable {
    /// Bytes.
    package var free: UInt64
    package var total: UInt64
    /// While less than this is free, writes that may make the data grow are refused. `nil`: a node
    /// of an older version does not report it.
    package var reserve: UInt64?
    package var room: Room
    /// Whether the data folder was deleted or replaced while the replica runs.
    package var isFolderLost: Bool

    package init(
      free: UInt64, total: UInt64, reserve: UInt64? = nil, room: Room, isFolderLost: Bool = false
    ) {
      self.free = free
      self.total = total
      self.reserve = reserve
      self.room = room
      self.isFolderLost = isFolderLost
    }

    /// About how many bytes of data clients can still add; `nil`: unknown. Each is on the disk
    /// twice while the next snapshot is written.
    package var left: UInt64? { reserve.map { (free - min(free, $0)) / 2 } }
  }

  /// The clock by which a group's keys expire, and the median clock of its machines, which it
  /// follows slowly; in milliseconds since 1970.
  package struct Clock: Hashable, Sendable {
    package var group: UInt64
    package var machines: UInt64

    package init(group: UInt64, machines: UInt64) {
      self.group = group
      self.machines = machines
    }
  }

  /// The result of comparing a replica's state with those of the other members.
  package struct Agreement: Hashable, Sendable {
    /// The index of the latest comparison; 0: none since the process started.
    package var index: LogIndex
    /// How many of the others had the same state there, as far as they have reported.
    package var agreeing: Int
    /// How often its state differed from that of its group. This includes the time that caused this
    /// start, but no earlier ones.
    package var differed: UInt64
    /// Whether the replicas' states differ and no quorum has the same one.
    package var isSplit: Bool

    package init(index: LogIndex, agreeing: Int, differed: UInt64, isSplit: Bool) {
      self.index = index
      self.agreeing = agreeing
      self.differed = differed
      self.isSplit = isSplit
    }
  }

  /// How much space a replica has on its disk or in memory.
  package enum Room: String, CaseIterable, Sendable {
    case enough
    /// Less than the reserve is left, so writes that may make the data grow are refused.
    case low
    /// Only reads are possible.
    case out
  }

  /// Which writes the group accepts, if this node is its leader. Leaders of older versions only
  /// report their own space.
  package var takes: Room {
    if let groupRoom { return groupRoom }
    guard role == .leader else { return .enough }
    let rooms = [disk?.room, memory?.room]
    return rooms.contains(.out) ? .out : rooms.contains(.low) ? .low : .enough
  }

  package struct Counter: Hashable, Sendable {
    package var name: String
    package var value: UInt64
    package init(name: String, value: UInt64) {
      self.name = name
      self.value = value
    }
  }

  /// - Parameter fill: sets the other properties.
  package init(
    cluster: ClusterID, group: GroupID, replica: ReplicaID, role: Role,
    _ fill: (inout NodeStatus) -> Void = { _ in }
  ) {
    (self.cluster, self.group, self.replica, self.role) = (cluster, group, replica, role)
    fill(&self)
  }
}

extension Trust.Cause {
  /// The name in a status.
  package var name: String {
    switch self {
    case .tornTail: "torn"
    case .damage: "damage"
    }
  }
}

extension NodeStatus {
  /// Raft's order of logs: the greater one has all committed entries that the other has. A longer
  /// log may end with entries that were never committed.
  package var logPosition: (term: Term, index: LogIndex) {
    (lastTerm == .zero && lastIndex > .zero ? term : lastTerm, lastIndex)
  }
}
