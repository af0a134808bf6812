import KVBasics
import KVJSON
import KVShardMap

/// Everything that the controllers have decided about machines. Their log stores it as one
/// document, which only their leader reads.
package struct MachineTable: Hashable, Sendable {
  /// The most removed machines, and the most retired groups, that are remembered.
  package static let historyMax = 256

  package var settings = PlannerSettings()
  /// `false`: nothing is changed before `shardkv-cli machines manage`.
  package var isManaged: Bool = false
  /// How many machines have founded the cluster; 0 once it has its first groups.
  package var founders: Int = 0
  /// No change begins before this time, in milliseconds since 1970.
  package var pausedUntil: UInt64 = 0
  /// In ascending order of their ids.
  package var machines: [Machine] = []
  /// The machines that an operator is removing.
  package var leaving: [MachineID] = []
  /// The machines that were found lost, and have not been steady since.
  package var lost: [MachineID] = []
  /// The machines that were removed and cannot return, the newest last.
  package var removed: [Machine] = []
  /// The addresses of those that were down then, the newest last. They still have their replicas,
  /// from which somebody may recover the cluster.
  package var removedWhileDown: [String] = []
  /// In ascending order, beginning with the controllers.
  package var groups: [ManagedGroup] = []
  /// The groups that have ended, the newest last.
  package var retired: [GroupIdentity] = []
  /// Those among them whose data was given up, so that their folders may be its only copies.
  package var givenUp: [GroupIdentity] = []
  package var recoveries = Recoveries()
  /// Set for a while after a recovery: the machines with replicas that it has given up.
  package var leftBehind: [MachineID]?
  /// The highest number that a group has had. None is used again, because a replica of the earlier
  /// group could register under it.
  package var lastGroup: GroupID = .none
  /// What has changed since the last version, for the log.
  package var news: [String] = []

  package init() {}

  package func machine(_ id: MachineID) -> Machine? { machines.first { $0.id == id } }
}

/// A group whose replicas the planner places.
package struct ManagedGroup: Hashable, Sendable {
  package enum Stage: String, Sendable, JSONCoded {
    /// Its supervisors create its folders. It has not elected a leader yet.
    case creating
    /// It works, and is to get shards.
    case joining
    case member
    /// It is to give its shards away.
    case surplus
    /// It gives its shards away, or has done so.
    case leaving
  }

  package var id: GroupID
  package var identity: GroupIdentity
  package var stage: Stage
  /// How many voters it is to have.
  package var size: Int
  /// The members after the planner's last change. If the group has others, an operator has changed
  /// it.
  package var voters: [ReplicaID]
  /// Learners that let a machine without a voter serve clients.
  package var standbys: [ReplicaID] = []
  /// The number of the membership after that change. Reports about earlier ones are outdated.
  package var membership: UInt64 = 0
  package var change: ReplicaChange?

  package init(id: GroupID, identity: GroupIdentity, stage: Stage, voters: [ReplicaID]) {
    (self.id, self.identity, self.stage) = (id, identity, stage)
    (size, self.voters) = (voters.count, voters)
  }

  package var isStaying: Bool { stage != .surplus && stage != .leaving }
}

/// A learner on its way into a group, or out of it. It is committed before the group gets an order.
package struct ReplicaChange: Hashable, Sendable {
  package var replica: ReplicaID
  package var machine: MachineID
  /// Whether it stays a learner.
  package var isStandby: Bool
  /// The voter whose place it takes; `nil`: none.
  package var replaces: ReplicaID?
  /// Set if the learner is to be removed: the newest membership for which it may have been ordered
  /// in. The change ends with a later one, which makes those orders void.
  package var cancelledAt: UInt64?

  package init(replica: ReplicaID, machine: MachineID, isStandby: Bool, replaces: ReplicaID? = nil)
  {
    (self.replica, self.machine) = (replica, machine)
    (self.isStandby, self.replaces) = (isStandby, replaces)
  }
}

extension MachineTable: JSONCoded {
  package var json: JSON {
    .fields([
      "settings": settings.json, "managed": isManaged.json, "founders": founders.json,
      "pausedUntil": pausedUntil.json, "machines": machines.json, "leaving": leaving.json,
      "removed": removed.json, "groups": groups.json, "retired": retired.json,
      "lastGroup": lastGroup.json, "news": news.json, "lost": lost.json, "givenUp": givenUp.json,
      "recoveries": recoveries.json, "leftBehind": leftBehind.json,
      "removedWhileDown": removedWhileDown.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    (settings, isManaged) = try (json.read("settings"), json.read("managed"))
    (founders, pausedUntil) = try (json.read("founders"), json.read("pausedUntil"))
    (machines, leaving) = try (json.read("machines"), json.read("leaving"))
    (removed, groups) = try (json.read("removed"), json.read("groups"))
    (retired, lastGroup) = try (json.read("retired"), json.read("lastGroup"))
    (news, leftBehind) = try (json.read("news"), json.read("leftBehind"))
    (lost, givenUp) = try (json.read("lost", otherwise: []), json.read("givenUp", otherwise: []))
    recoveries = try json.read("recoveries", otherwise: Recoveries())
    removedWhileDown = try json.read("removedWhileDown", otherwise: [])
  }
}

extension ManagedGroup: JSONCoded {
  package var json: JSON {
    .fields([
      "id": id.json, "identity": identity.json, "stage": stage.json, "size": size.json,
      "voters": voters.json, "standbys": standbys.json, "membership": membership.json,
      "change": change.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      id: json.read("id"), identity: json.read("identity"), stage: json.read("stage"),
      voters: json.read("voters"))
    (size, standbys) = try (json.read("size"), json.read("standbys"))
    (membership, change) = try (json.read("membership"), json.read("change"))
  }
}

extension ReplicaChange: JSONCoded {
  package var json: JSON {
    .fields([
      "replica": replica.json, "machine": machine.json, "standby": isStandby.json,
      "replaces": replaces.json, "cancelledAt": cancelledAt.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      replica: json.read("replica"), machine: json.read("machine"),
      isStandby: json.read("standby"), replaces: json.read("replaces"))
    cancelledAt = try json.read("cancelledAt")
  }
}
