import KVBasics
import KVJSON
import KVShardMap

/// What supervisors tell each other once a second, as a request and as its answer.
package struct Introduction: Hashable, Sendable {
  /// Without its replicas.
  package var machine: Machine
  /// See ``MachineReport/run``.
  package var run: UInt64
  package var options: FoundingOptions
  /// `nil`: the machine is empty.
  package var cluster: KnownCluster?
  /// Whether it is empty, and has waited in vain for a member of a cluster to greet it.
  package var mayFound: Bool = false
  /// Whether the controllers have lately answered it.
  package var hasControllers: Bool = false
  /// Its replicas whose folders exist; `nil`: it does not tell.
  package var storedReplicas: [PlacedReplica]?
  /// See ``MachineFile/keptFolders``.
  package var keptFolders: [KnownMembership] = []
  /// In an answer: the host from which the request came.
  package var callerHost: String = ""
  /// In an answer: whether the machine would refuse the caller's node password after its restart.
  package var refusesPassword: Bool = false

  package init(machine: Machine, run: UInt64, options: FoundingOptions) {
    (self.machine, self.run, self.options) = (machine, run, options)
  }
}

/// The options of `start` on which all founders must agree.
package struct FoundingOptions: Hashable, Sendable {
  /// The addresses of `--join`, in ascending order; empty: the machine is alone.
  package var join: [String]
  package var replicas: Int
  /// `nil`: as many as the machines can use.
  package var groups: Int?
  package var layout: ShardLayout

  package init(join: [String], replicas: Int, groups: Int?, layout: ShardLayout) {
    (self.join, self.replicas, self.groups, self.layout) = (join, replicas, groups, layout)
  }
}

/// What a machine needs to reach its cluster.
package struct KnownCluster: Hashable, Sendable {
  package var id: ClusterID
  package var layout: ShardLayout
  package var controllers: [String]
  /// Kept until the controllers have answered, which shows that all of them exist.
  package var founding: Founding?
  package var recoveries = Recoveries()

  package init(id: ClusterID, layout: ShardLayout, controllers: [String]) {
    (self.id, self.layout, self.controllers) = (id, layout, controllers)
  }
}

/// The decision to found a cluster.
package struct Founding: Hashable, Sendable {
  package var settings: PlannerSettings
  /// The machines that found it. The first ones get the ``controllers``, in their order.
  package var founders: [MachineID]
  package var controllers: [PlacedReplica]

  package init(settings: PlannerSettings, founders: [MachineID], controllers: [PlacedReplica]) {
    (self.settings, self.founders, self.controllers) = (settings, founders, controllers)
  }

  /// The controller that this machine must create; `nil`: none.
  package func controller(on machine: MachineID) -> NewReplica? {
    zip(founders, controllers).first { $0.0 == machine }.map {
      NewReplica($0.1, firstMembers: controllers.map(\.address), membership: 0)
    }
  }
}

extension Introduction: JSONCoded {
  package var json: JSON {
    .fields([
      "machine": machine.json, "run": run.json, "options": options.json, "cluster": cluster.json,
      "mayFound": mayFound.json, "callerHost": callerHost.json,
      "hasControllers": hasControllers.json, "refusesPassword": refusesPassword.json,
      "keptFolders": keptFolders.json, "storedReplicas": storedReplicas.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      machine: json.read("machine"), run: json.read("run"), options: json.read("options"))
    (cluster, mayFound) = try (json.read("cluster"), json.read("mayFound"))
    callerHost = try json.read("callerHost")
    hasControllers = try json.read("hasControllers", otherwise: false)
    storedReplicas = try json.read("storedReplicas")
    keptFolders = try json.read("keptFolders", otherwise: [])
    refusesPassword = try json.read("refusesPassword", otherwise: false)
  }
}

extension FoundingOptions: JSONCoded {
  package var json: JSON {
    .fields([
      "join": join.json, "replicas": replicas.json, "groups": groups.json, "layout": layout.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      join: json.read("join"), replicas: json.read("replicas"), groups: json.read("groups"),
      layout: json.read("layout"))
  }
}

extension KnownCluster: JSONCoded {
  package var json: JSON {
    .fields([
      "id": id.json, "layout": layout.json, "controllers": controllers.json,
      "founding": founding.json, "recoveries": recoveries.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      id: json.read("id"), layout: json.read("layout"), controllers: json.read("controllers"))
    founding = try json.read("founding")
    recoveries = try json.read("recoveries", otherwise: Recoveries())
  }
}

extension Founding: JSONCoded {
  package var json: JSON {
    .fields(["settings": settings.json, "founders": founders.json, "controllers": controllers.json])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      settings: json.read("settings"), founders: json.read("founders"),
      controllers: json.read("controllers"))
  }
}
