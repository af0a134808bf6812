import KVJSON
import KVShardMap

/// The machines of a cluster and what happens on them, as the controllers' leader sees it. Its JSON
/// is the output of `shardkv-cli machines --json`.
package struct MachineOverview: Hashable, Sendable {
  package enum State: String, Sendable, CaseIterable, JSONCoded {
    /// It has reported without a gap for long enough to get replicas.
    case steady
    /// It reports, but not for that long yet.
    case starting
    /// It does not report.
    case absent
    /// It has not been steady for so long that its replicas are replaced.
    case lost
    /// An operator is removing it.
    case leaving
  }

  package enum Role: String, Sendable, JSONCoded {
    case leader, voter, standby
    /// It gets the data of its group, or is about to be created.
    case learner
    /// It has left its group, or the group reports nothing.
    case unknown
  }

  package struct Replica: Hashable, Sendable {
    package var group: GroupID
    package var address: String
    package var role: Role
    /// Why it does not work; `nil`: it does.
    package var problem: String?

    package init(group: GroupID, address: String, role: Role, problem: String?) {
      (self.group, self.address, self.role, self.problem) = (group, address, role, problem)
    }
  }

  /// The folder of a replica that has left its group, with the data that it had then.
  package struct RetiredFolder: Hashable, Sendable {
    package var group: GroupID
    package var name: String

    package init(group: GroupID, name: String) { (self.group, self.name) = (group, name) }
  }

  package struct Entry: Hashable, Sendable {
    package var id: MachineID
    package var name: String
    /// The `host:port` of its supervisor.
    package var address: String
    package var zone: String
    package var state: State
    /// How many data replicas fit.
    package var capacity: Int
    /// What its data replicas may use together, in bytes; 0: unknown.
    package var memory: Int = 0
    /// As it was last reported.
    package var condition = MachineCondition()
    /// How long ago that was, in milliseconds; `nil`: unknown.
    package var reportAge: Int?
    package var replicas: [Replica] = []
    /// Those from which a member could be recovered.
    package var retired: [RetiredFolder] = []

    package init(
      id: MachineID, name: String, address: String, zone: String, state: State, capacity: Int
    ) {
      (self.id, self.name, self.address, self.zone) = (id, name, address, zone)
      (self.state, self.capacity) = (state, capacity)
    }
  }

  /// A change that is under way, or is needed.
  package struct Change: Hashable, Sendable {
    package var text: String
    /// How far it has come; `nil`: it has not begun, or has no measure.
    package var percent: Int?
    package var waitsFor: String
    /// Whether it cannot go on without an operator.
    package var isBlocked: Bool

    package init(_ text: String, percent: Int? = nil, waitsFor: String, isBlocked: Bool = false) {
      (self.text, self.percent, self.waitsFor, self.isBlocked) = (
        text, percent, waitsFor, isBlocked
      )
    }
  }

  package var settings: PlannerSettings
  package var isManaged: Bool
  /// The time that is left of a pause; 0: there is none.
  package var pauseSeconds: Int = 0
  /// By zone and name.
  package var machines: [Entry] = []
  package var changes: [Change] = []
  /// Sentences about weaknesses that the planner cannot or may not remove.
  package var warnings: [String] = []
  /// Whether a group is too small to survive a failure, although the cluster or a machine is set
  /// up for more copies.
  package var lacksCopies: Bool = false

  package init(settings: PlannerSettings, isManaged: Bool) {
    (self.settings, self.isManaged) = (settings, isManaged)
  }
}

extension MachineOverview: JSONCoded {
  package var json: JSON {
    .fields([
      "settings": settings.json, "managed": isManaged.json, "pauseSeconds": pauseSeconds.json,
      "machines": machines.json, "changes": changes.json, "warnings": warnings.json,
      "lacksCopies": lacksCopies.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(settings: json.read("settings"), isManaged: json.read("managed"))
    (pauseSeconds, machines) = try (json.read("pauseSeconds"), json.read("machines"))
    (changes, warnings) = try (json.read("changes"), json.read("warnings"))
    lacksCopies = try json.read("lacksCopies", otherwise: false)
  }
}

extension MachineOverview.Entry: JSONCoded {
  package var json: JSON {
    .fields([
      "id": id.json, "name": name.json, "address": address.json, "zone": zone.json,
      "state": state.json, "capacity": capacity.json, "replicas": replicas.json,
      "memory": memory.json, "version": condition.version.json, "disk": condition.disk.json,
      "diskFault": condition.hasDiskFault.json, "warnings": condition.warnings.json,
      "wrongSettings": condition.hasWrongSettings.json, "refusedBy": condition.refusedBy.json,
      "unreadSettings": condition.hasUnreadSettings.json, "reportAgeMs": reportAge.json,
      "retired": retired.json, "storedReplicas": condition.storedReplicas.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      id: json.read("id"), name: json.read("name"), address: json.read("address"),
      zone: json.read("zone"), state: json.read("state"), capacity: json.read("capacity"))
    (replicas, memory) = try (json.read("replicas"), json.read("memory", otherwise: 0))
    (condition, reportAge) = try (MachineCondition(json: json), json.read("reportAgeMs"))
    retired = try json.read("retired", otherwise: [])
  }
}

extension MachineOverview.RetiredFolder: JSONCoded {
  package var json: JSON { .fields(["group": group.json, "name": name.json]) }

  package init(json: JSON) throws(DocumentError) {
    try self.init(group: json.read("group"), name: json.read("name"))
  }
}

extension MachineOverview.Replica: JSONCoded {
  package var json: JSON {
    .fields([
      "group": group.json, "address": address.json, "role": role.json, "problem": problem.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      group: json.read("group"), address: json.read("address"), role: json.read("role"),
      problem: json.read("problem"))
  }
}

extension MachineOverview.Change: JSONCoded {
  package var json: JSON {
    .fields([
      "text": text.json, "percent": percent.json, "waitsFor": waitsFor.json,
      "blocked": isBlocked.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      json.read("text"), percent: json.read("percent"), waitsFor: json.read("waitsFor"),
      isBlocked: json.read("blocked"))
  }
}
