import KVBasics
import KVDataCommands
import KVKeyspace
import KVSessions
import KVShardCommands
import KVShardMap

extension ShardGroupMachine {
  /// Creates a machine from the sections of a snapshot; nothing of an earlier state remains.
  package struct Restorer: Sendable {
    private var machine: ShardGroupMachine
    private var sectionNumber = 0
    private var hasHead = false
    private var hasEnd = false
    private var scripts: [UInt8] = []
    private var versions: [UInt8] = []
    private var locks: [UInt8] = []
    /// The shard of the last head, to which the next pieces belong.
    private var shard: Int?

    package init(
      group: GroupID, identity: GroupIdentity, layout: ShardLayout,
      limits: MachineLimits = MachineLimits(), bugs: PlantedBugs = []
    ) {
      machine = ShardGroupMachine(
        group: group, identity: identity, layout: layout, limits: limits, bugs: bugs)
    }

    /// The layout of a snapshot, read from its first section, for callers that only have the
    /// snapshot.
    package static func layout(ofFirst section: [UInt8]) throws(ByteError) -> ShardLayout {
      var reader = ByteReader(section)
      try ShardSnapshotFormat.read(from: &reader)
      guard try reader.count("number of section") == 0,
        try reader.u8("tag of a record") == SnapshotTag.head.rawValue
      else { throw .malformed(field: "head of section", offset: reader.offset) }
      _ = try reader.varint("clock")
      _ = try reader.configNumber("configuration")
      return try reader.shardLayout("layout")
    }

    /// Reads the next section.
    package mutating func consume(_ section: [UInt8]) throws(ByteError) {
      var reader = ByteReader(section)
      try ShardSnapshotFormat.read(from: &reader)
      guard try reader.count("number of section") == sectionNumber, !hasEnd
      else {
        throw .malformed(field: "head of section", offset: reader.offset)
      }
      sectionNumber += 1
      while !reader.isAtEnd {
        let start = reader.offset
        let tag = SnapshotTag(rawValue: try reader.u8("tag of a record"))
        guard let tag, hasHead != (tag == .head), !hasEnd else {
          throw .malformed(field: "tag of a record", offset: start)
        }
        switch tag {
        case .head: try readHead(&reader)
        case .shard: try readShard(&reader)
        case .piece:
          guard let shard else { throw .malformed(field: "piece", offset: start) }
          try machine.shards[shard].addPiece(from: &reader)
        case .lending:
          guard let shard else { throw .malformed(field: "lending", offset: start) }
          machine.shards[shard].keys.restore(
            Lending(
              ticket: try reader.u64("ticket"), since: try reader.varint("first change"),
              began: try reader.varint("time of a lending")))
        case .scripts: scripts += try reader.blob("scripts")
        case .versions: versions += try reader.blob("versions")
        case .locks: locks += try reader.blob("locks")
        case .notifications: machine.notifications = try reader.text("notifications")
        case .eviction: machine.eviction.policies = try reader.evictionPolicies()
        case .evictionTime: machine.eviction.changedAt = try reader.varint("time of policies")
        case .scriptTime: machine.scriptTime = try reader.lowerHalf("time of a script")
        case .part: try machine.parts.decode(from: &reader)
        case .end:
          if !scripts.isEmpty { machine.scripts = try ScriptTexts(encoded: scripts) }
          if !versions.isEmpty { try machine.restoreVersions(versions) }
          if !locks.isEmpty { machine.locks = try LockTable(encoded: locks, machine.layout) }
          machine.findDeadlines()
          hasEnd = true
        }
      }
    }

    /// The machine, if all sections were read.
    package func finish() throws(ByteError) -> ShardGroupMachine {
      guard hasEnd else { throw .truncated(field: "snapshot", offset: sectionNumber) }
      return machine
    }

    private mutating func readHead(_ reader: inout ByteReader) throws(ByteError) {
      machine.clock = try reader.varint("clock")
      let configuration = try reader.compactConfiguration()
      guard configuration.layout == machine.layout else {
        throw .malformed(field: "layout", offset: reader.offset)
      }
      machine.configuration = configuration
      hasHead = true
    }

    private mutating func readShard(_ reader: inout ByteReader) throws(ByteError) {
      let index = try reader.shardID("shard").index
      guard index < machine.shards.count, index > shard ?? -1 else {
        throw .malformed(field: "shard", offset: reader.offset)
      }
      let code = try reader.u8("status of a shard")
      var state = Shard(limits: machine.limits.sessions)
      state.left = try reader.configNumber("fence")
      guard let status = ShardStatus(code: code, left: state.left) else {
        throw .malformed(field: "status of a shard", offset: reader.offset)
      }
      state.status = status
      state.source = try reader.groupID("source")
      state.leftClock = try reader.varint("clock of a migration")
      guard let position = ShardPosition(cursor: try reader.blob("cursor")) else {
        throw .malformed(field: "cursor", offset: reader.offset)
      }
      state.position = position
      machine.shards[index] = state
      shard = index
      if status == .gcing || status == .pulling {
        machine.arriving.append(ShardID(index))
      }
    }
  }
}
