import KVBasics
import KVJSON
import KVShardMap

/// What a supervisor tells the controllers' leader once a second.
package struct MachineReport: Hashable, Sendable {
  /// A replica whose process does not run.
  package struct Failure: Hashable, Sendable {
    package var replica: ReplicaID
    package var reason: String

    package init(replica: ReplicaID, reason: String) {
      (self.replica, self.reason) = (replica, reason)
    }
  }

  package var machine: Machine
  /// Identifies the supervisor's process. One that started later has a higher number.
  package var run: UInt64
  package var failures: [Failure] = []
  /// The settings that the machine knows, for controllers that have none.
  package var settings: PlannerSettings?
  /// How many machines have founded the cluster, if the controllers have never answered a founder;
  /// otherwise 0.
  package var founders: Int = 0
  package var condition = MachineCondition()
  package var recoveries = Recoveries()
  /// The recovery about which the machine awaits the controllers' decision.
  package var claim: RecoveryClaim?
  /// See ``MachineFile/keptFolders``.
  package var keptFolders: [KnownMembership] = []
  /// The voters that its options would give each group of a new cluster; 0: it could found none.
  package var wantedReplicas: Int = 0

  package init(machine: Machine, run: UInt64) { (self.machine, self.run) = (machine, run) }
}

/// The answer to a ``MachineReport``.
package struct Assignment: Hashable, Sendable {
  package var settings: PlannerSettings
  /// The addresses of the controllers, and those of all supervisors.
  package var controllers: [String] = []
  package var machines: [String] = []
  /// See ``MachineTable/removedWhileDown``.
  package var removed: [String] = []
  /// Whether a shard group reports no leader, and so may need a recovery.
  package var lacksLeader: Bool = false
  /// The replicas that the machine is to create, unless it has done so before.
  package var newReplicas: [NewReplica] = []
  /// Committed memberships of the groups that the machine has. They may be outdated.
  package var memberships: [KnownMembership] = []
  /// Those of its groups that no longer exist.
  package var retired: [GroupIdentity] = []
  /// Those of its retired replicas whose data the cluster has now.
  package var dispensable: [ReplicaID] = []
  package var recoveries = Recoveries()
  /// The recovery of the report's claim, if these controllers give way to it.
  package var conceded: ControllerRecovery?
  /// The controllers that answer; `nil`: they have version 0.4.
  package var sender: KnownMembership?
  /// Whether the cluster has no shard group yet, so that the next answer should be fetched soon.
  package var isFounding: Bool = false

  package init(settings: PlannerSettings) { self.settings = settings }
}

/// What a supervisor needs to create a folder.
package struct NewReplica: Hashable, Sendable {
  package var replica: PlacedReplica
  /// All replicas of a new group; empty if the group exists.
  package var firstMembers: [ReplicaAddress]
  /// The number of a committed membership that has the replica.
  package var membership: UInt64

  package init(_ replica: PlacedReplica, firstMembers: [ReplicaAddress], membership: UInt64) {
    (self.replica, self.firstMembers, self.membership) = (replica, firstMembers, membership)
  }
}

/// The voters and learners of a committed membership.
package struct KnownMembership: Hashable, Sendable {
  package var identity: GroupIdentity
  /// A later membership has a higher number.
  package var number: UInt64
  package var replicas: [ReplicaID]

  package init(identity: GroupIdentity, number: UInt64, replicas: [ReplicaID]) {
    (self.identity, self.number, self.replicas) = (identity, number, replicas)
  }
}

extension MachineReport.Failure: JSONCoded {
  package var json: JSON { .fields(["replica": replica.json, "reason": reason.json]) }

  package init(json: JSON) throws(DocumentError) {
    try self.init(replica: json.read("replica"), reason: json.read("reason"))
  }
}

extension MachineReport: JSONCoded {
  package var json: JSON {
    .fields([
      "machine": machine.json, "run": run.json, "failures": failures.json,
      "settings": settings.json, "founders": founders.json, "condition": condition.json,
      "recoveries": recoveries.json, "keptFolders": keptFolders.json,
      "wantedReplicas": wantedReplicas.json, "claim": claim.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(machine: json.read("machine"), run: json.read("run"))
    (failures, settings) = try (json.read("failures"), json.read("settings"))
    founders = try json.read("founders")
    condition = try json.read("condition", otherwise: MachineCondition())
    recoveries = try json.read("recoveries", otherwise: Recoveries())
    keptFolders = try json.read("keptFolders", otherwise: [])
    wantedReplicas = try json.read("wantedReplicas", otherwise: 0)
    claim = try json.read("claim")
    guard Endpoint(machine.address) != nil, machine.ports.base <= MachinePorts.baseMax else {
      throw DocumentError("'\(machine.address)' cannot be the address of a machine")
    }
  }
}

extension Assignment: JSONCoded {
  package var json: JSON {
    .fields([
      "settings": settings.json, "controllers": controllers.json, "machines": machines.json,
      "newReplicas": newReplicas.json, "memberships": memberships.json, "retired": retired.json,
      "founding": isFounding.json, "dispensable": dispensable.json, "recoveries": recoveries.json,
      "sender": sender.json, "conceded": conceded.json, "removed": removed.json,
      "lacksLeader": lacksLeader.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(settings: json.read("settings"))
    (controllers, machines) = try (json.read("controllers"), json.read("machines"))
    (newReplicas, memberships) = try (json.read("newReplicas"), json.read("memberships"))
    (retired, isFounding) = try (json.read("retired"), json.read("founding"))
    (dispensable, sender) = try (json.read("dispensable", otherwise: []), json.read("sender"))
    (conceded, removed) = try (json.read("conceded"), json.read("removed", otherwise: []))
    lacksLeader = try json.read("lacksLeader", otherwise: false)
    recoveries = try json.read("recoveries", otherwise: Recoveries())
  }
}

extension NewReplica: JSONCoded {
  package var json: JSON {
    .fields([
      "replica": replica.json, "firstMembers": firstMembers.json, "membership": membership.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      json.read("replica"), firstMembers: json.read("firstMembers"),
      membership: json.read("membership"))
  }
}

extension KnownMembership: JSONCoded {
  package var json: JSON {
    .fields(["identity": identity.json, "number": number.json, "replicas": replicas.json])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      identity: json.read("identity"), number: json.read("number"), replicas: json.read("replicas"))
  }
}
