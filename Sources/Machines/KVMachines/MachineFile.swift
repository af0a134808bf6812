import KVBasics
import KVJSON
import KVShardMap

/// The file `machine` in the folder of `shardkv-server start`. It has all that the supervisor needs
/// to start its replicas without asking anyone.
package struct MachineFile: Hashable, Sendable {
  package static let name = "machine"
  private static let format = 1

  package var id: MachineID
  /// The `host:port` at which others reach the supervisor; empty: not known yet.
  package var address: String = ""
  /// `nil`: the machine is empty.
  package var cluster: KnownCluster?
  package var settings: PlannerSettings?
  /// The addresses of the cluster's supervisors.
  package var machines: [String] = []
  /// Those of further members. They may have joined while this machine was down, and so have newer
  /// data. The next assignment names them among the ``machines``.
  package var newcomers: [String] = []
  /// See ``MachineTable/removedWhileDown``.
  package var removedMachines: [String] = []
  /// The oldest first.
  package var replicas: [LocalReplica] = []
  /// The replicas that have left their groups, the oldest first. They are listed even after their
  /// folders are deleted, so that none is created twice.
  package var retired: [RetiredReplica] = []
  /// The newest configuration that `recover` has found on other machines, until the controllers
  /// have answered. They may know neither it nor its groups.
  package var foundConfiguration: Configuration?

  package init(id: MachineID) { self.id = id }

  /// ``machines`` and ``newcomers`` without this one.
  package var otherMachines: [String] { (machines + newcomers).filter { $0 != address } }

  /// Records a member that has greeted this machine while no controller answers.
  package mutating func add(machine other: String) {
    guard cluster != nil, !other.isEmpty, newcomers.count < Machine.countMax,
      !(machines + newcomers).contains(other)
    else { return }
    newcomers.append(other)
  }

  /// Records that a retired replica has no folder any more.
  package mutating func forgetFolder(of replica: ReplicaID) {
    if let place = retired.firstIndex(where: { $0.id == replica }) { retired[place].folder = nil }
  }

  /// The ``RetiredReplica/origin`` of each retired folder that the machine still has.
  package var keptFolders: [KnownMembership] {
    retired.filter { $0.folder != nil }.compactMap(\.origin)
  }

  /// The addresses of the machines that recoveries have given up.
  package var formerMachines: [String] {
    cluster?.recoveries.formerMachines.filter { !machines.contains($0) } ?? []
  }

  /// Gives the machine, and the replicas that it has created, other hosts.
  /// - Parameters:
  ///   - hosts: the new ones by the old ones.
  ///   - isWholeCluster: whether that also goes for the other addresses in the file.
  package mutating func move(_ hosts: [String: String], isWholeCluster: Bool) {
    func moved(_ old: String) -> String {
      hosts[old.hostPart].map { $0 + old.dropFirst(old.hostPart.count) } ?? old
    }
    address = moved(address)
    for place in replicas.indices where !replicas[place].isAdopted || isWholeCluster {
      let old = replicas[place].replica.address
      replicas[place].replica.address = ReplicaAddress(
        id: old.id, peer: moved(old.peer), redis: moved(old.redis))
      // If this folder is a copy, the old address leads to the controller of the original.
      if !isWholeCluster, let index = cluster?.controllers.firstIndex(of: old.peer) {
        cluster?.controllers[index] = moved(old.peer)
      }
    }
    guard isWholeCluster, let controllers = cluster?.controllers else { return }
    machines = machines.map(moved)
    cluster?.controllers = controllers.map(moved)
  }
}

/// A replica whose folder this machine has.
package struct LocalReplica: Hashable, Sendable {
  /// The exit code with which a replica tells its supervisor that another start would not help.
  package static let dismissalCode: Int32 = 79

  package var replica: PlacedReplica
  /// The name of its folder.
  package var folder: String
  /// The number of a committed membership that has the replica; `nil`: none was seen yet.
  package var membership: UInt64?
  /// Whether an operator has created it, so that it keeps its own ports and settings.
  package var isAdopted: Bool

  package init(_ replica: PlacedReplica, folder: String, membership: UInt64?, isAdopted: Bool) {
    (self.replica, self.folder) = (replica, folder)
    (self.membership, self.isAdopted) = (membership, isAdopted)
  }

  /// Whether its group was recovered from it, and the controllers have not confirmed that yet.
  package var isUnconfirmedSurvivor: Bool {
    guard let membership, membership > 0 else { return false }
    let recoveries = GroupRecord.recoveries(before: membership)
    return membership == GroupRecord.number(ofMembershipAt: 0, recoveries: recoveries)
  }
}

package struct RetiredReplica: Hashable, Sendable {
  package var id: ReplicaID
  /// The name that its folder had while it was in use; `nil`: the folder is deleted.
  package var folder: String?
  /// When it was retired, in milliseconds since 1970.
  package var time: UInt64
  /// Its group, and a membership that had this replica; `nil`: unknown, so that
  /// nobody can tell whether the cluster has its data.
  package var origin: KnownMembership?

  package init(id: ReplicaID, folder: String?, time: UInt64) {
    (self.id, self.folder, self.time) = (id, folder, time)
  }

  /// The name of its folder until that is deleted.
  package var keptFolder: String { Self.keptFolder(of: id) }
  package static func keptFolder(of replica: ReplicaID) -> String { prefix + replica.description }
  package static let prefix = "retired-"
}

extension MachineFile: JSONCoded {
  package var json: JSON {
    .fields([
      "format": Self.format.json, "id": id.json, "address": address.json, "cluster": cluster.json,
      "settings": settings.json, "machines": machines.json, "replicas": replicas.json,
      "retired": retired.json, "newcomers": newcomers.json, "removedMachines": removedMachines.json,
      "foundConfiguration": foundConfiguration.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    let format: Int = try json.read("format")
    guard format == Self.format else {
      throw DocumentError("it has format \(format), which only a newer version can read")
    }
    try self.init(id: json.read("id"))
    (address, cluster) = try (json.read("address"), json.read("cluster"))
    (settings, machines) = try (json.read("settings"), json.read("machines"))
    (replicas, retired) = try (json.read("replicas"), json.read("retired"))
    newcomers = try json.read("newcomers", otherwise: [])
    removedMachines = try json.read("removedMachines", otherwise: [])
    foundConfiguration = try json.read("foundConfiguration")
    // The supervisor renames and deletes these folders.
    for name in replicas.map(\.folder) + retired.compactMap(\.folder)
    where ["", ".", ".."].contains(name) || name.contains("/") {
      throw DocumentError("'\(name)' cannot be the name of a folder")
    }
  }
}

extension LocalReplica: JSONCoded {
  package var json: JSON {
    .fields([
      "replica": replica.json, "folder": folder.json, "membership": membership.json,
      "adopted": isAdopted.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      json.read("replica"), folder: json.read("folder"), membership: json.read("membership"),
      isAdopted: json.read("adopted"))
  }
}

extension RetiredReplica: JSONCoded {
  package var json: JSON {
    .fields(["id": id.json, "folder": folder.json, "time": time.json, "origin": origin.json])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(id: json.read("id"), folder: json.read("folder"), time: json.read("time"))
    origin = try json.read("origin")
  }
}
