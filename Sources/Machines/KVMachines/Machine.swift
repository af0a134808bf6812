import KVBasics
import KVJSON
import KVShardMap

/// Identifies a machine for as long as its data folder exists.
package struct MachineID: RandomIdentity {
  package let rawValue: UInt64
  package init(rawValue: UInt64) { self.rawValue = rawValue }

  /// Whether an operator means this machine: by its id, or by its address with or without the port.
  package func isNamed(_ name: String, address: String?) -> Bool {
    address?.namesHost(name) == true || description == name.lowercased()
  }
}

extension SeededGenerator {
  /// A new id, which is never zero.
  package mutating func nextID<Identity: RandomIdentity>() -> Identity {
    Identity(rawValue: max(1, next()))
  }
}

/// A replica that a machine has, or is to create.
package struct PlacedReplica: Hashable, Sendable {
  /// ``GroupID/none``: a controller.
  package var group: GroupID
  package var identity: GroupIdentity
  package var address: ReplicaAddress

  package init(group: GroupID, identity: GroupIdentity, address: ReplicaAddress) {
    (self.group, self.identity, self.address) = (group, identity, address)
  }

  package var id: ReplicaID { address.id }
  /// The name under which a supervisor creates its folder.
  package var folderName: String { (group == .none ? "controller" : "group-\(group)") + "-\(id)" }
}

/// A machine that runs `shardkv-server start`, as it describes itself.
package struct Machine: Hashable, Sendable {
  /// The most machines of a cluster.
  package static let countMax = 256

  /// Why a machine cannot run whose original answers at this address.
  package static func refusal(ofCopyOf address: String) -> String {
    "this data folder is a copy of that of the machine at \(address), which still runs. To add a "
      + "machine, start it with an empty folder"
  }

  package var id: MachineID
  /// The `host:port` of its supervisor; empty while the machine does not know its host.
  package var address: String
  /// Machines of one zone may fail together. Empty: none was given.
  package var zone: String
  /// What its data replicas may use together, in bytes.
  package var memory: Int
  package var cores: Int
  /// The highest feature level of its program.
  package var level: FeatureLevel
  package var replicas: [PlacedReplica] = []

  package init(
    id: MachineID, address: String, zone: String, memory: Int, cores: Int, level: FeatureLevel
  ) {
    (self.id, self.address, self.zone) = (id, address, zone)
    (self.memory, self.cores, self.level) = (memory, cores, level)
  }

  /// What is left for data replicas of a machine's memory, in bytes. A tenth is a margin, and 128
  /// MiB are for the supervisor and a controller.
  package static func memory(ofLimit limit: Int) -> Int { max(0, limit / 10 * 9 - (128 << 20)) }

  /// The inverse of ``memory(ofLimit:)``.
  package static func limit(forMemory memory: Int) -> Int { (memory + (128 << 20) + 8) / 9 * 10 }

  /// The most data replicas for its cores. Each needs one for its loop, and one for the rest.
  package var replicasByCores: Int { min(max(1, cores / 2), PlannerSettings.groupsMax) }

  /// How many data replicas fit if each has so many bytes; with 0 only the cores count.
  package func capacity(replicaMemory: Int) -> Int {
    replicaMemory == 0 ? replicasByCores : min(memory / replicaMemory, replicasByCores)
  }

  /// The host in ``address``, with the brackets of an IPv6 address.
  package var host: String { address.hostPart }

  /// For people: the host, with the port unless that is the usual one.
  package var name: String { ports.base == MachinePorts.usualBase ? host : address }

  package var ports: MachinePorts {
    MachinePorts(base: Endpoint(address).map { Int($0.port) } ?? MachinePorts.usualBase)
  }

  /// The address for a new replica on this machine; `nil`: all its ports are taken.
  /// - Parameter taken: the addresses of other replicas.
  package func address(for replica: ReplicaID, of group: GroupID, avoiding taken: Set<String>)
    -> ReplicaAddress?
  {
    if group == .none { return ReplicaAddress(id: replica, peer: "\(host):\(ports.controller)") }
    return ports.replicas.first { !taken.contains("\(host):\($0)") }.map {
      ReplicaAddress(
        id: replica, peer: "\(host):\($0)", redis: "\(host):\($0 + MachinePorts.redisOffset)")
    }
  }
}

/// The ports of a machine, which follow from that of its supervisor.
package struct MachinePorts: Hashable, Sendable {
  package static let usualBase = 7_100
  package static let baseMax = 65_000
  /// How far above a replica's port its own ones for HTTP and for Redis clients are.
  package static let httpOffset = 100
  package static let redisOffset = 200

  /// The port of the supervisor.
  package let base: Int

  package init(base: Int) { self.base = base }

  package var controller: Int { base + 1 }
  /// The ports that data replicas may have.
  package var replicas: Range<Int> { base + 11..<base + 100 }
}

extension String {
  /// Of `host:port`, what stands before the last colon.
  package var hostPart: String { lastIndex(of: ":").map { String(self[..<$0]) } ?? self }

  /// Whether an operator means this `host:port`, with or without the port.
  package func namesHost(_ name: String) -> Bool {
    [self, hostPart, hostPart.filter { !"[]".contains($0) }].contains {
      $0.lowercased() == name.lowercased()
    }
  }
}

extension GroupID {
  /// For sentences: `group 3` or `the controllers`.
  package var inWords: String { self == .none ? "the controllers" : "group \(self)" }
}

extension PlacedReplica: JSONCoded {
  package var json: JSON {
    .fields(["group": group.json, "identity": identity.json, "address": address.json])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      group: json.read("group"), identity: json.read("identity"), address: json.read("address"))
  }
}

extension Machine: JSONCoded {
  package var json: JSON {
    .fields([
      "id": id.json, "address": address.json, "zone": zone.json, "memory": memory.json,
      "cores": cores.json, "level": level.json, "replicas": replicas.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      id: json.read("id"), address: json.read("address"), zone: json.read("zone"),
      memory: json.read("memory"), cores: json.read("cores"), level: json.read("level"))
    replicas = try json.read("replicas")
    guard replicas.count <= 256, zone.utf8.count <= 255, address.utf8.count <= 300 else {
      throw DocumentError("the description of a machine is too long")
    }
  }
}
