import KVBasics
import KVJSON
import KVRaftMessages
import KVShardMap

extension NodeStatus: WireRecord {
  static let blank = NodeStatus(
    cluster: ClusterID(rawValue: 0), group: .none, replica: ReplicaID(rawValue: 0), role: .follower)

  static let fields = logFields + memberFields + healthFields + linkFields + moveFields

  private static let logFields: [WireField<Self>] = [
    .always("cluster", \.cluster, .identity),
    .always("group", \.group, .group),
    .always("replica", \.replica, .identity),
    .always("role", \.role, .word(\.rawValue)),
    .always("term", \.term, .term),
    .optional("leader", \.leader, .identity),
    .always("firstIndex", \.firstIndex, .index),
    .always("lastIndex", \.lastIndex, .index),
    .always("commitIndex", \.commitIndex, .index),
    .always("appliedIndex", \.appliedIndex, .index),
    .always("snapshotIndex", \.snapshotIndex, .index),
    .always("journalBytes", \.journalBytes, .counter),
    .always("snapshotBytes", \.snapshotBytes, .counter),
    .always("configuration", \.configuration, .number),
  ]

  private static let memberFields: [WireField<Self>] = [
    WireField(
      write: { $0.replicas($1.replicas) },
      read: { object, status throws(JSONError) in
        status.replicas = try [ReplicaAddress](object.list("replicas"))
      }),
    .always("voters", \.voters, .identities),
    .always("outgoing", \.outgoing, .identities),
    .always("learners", \.learners, .identities),
    .always("membershipIndex", \.membershipIndex, .index),
    .always("settled", \.isMembershipSettled, .flag),
    .always("followers", \.followers, .records()),
  ]

  private static let healthFields: [WireField<Self>] = [
    .always("shards", \.shards, .shards),
    .always("counters", \.counters, .records()),
    .optional("disk", \.disk, .record),
    .optional("memory", \.memory, .record),
    .optional("clock", \.clock, .record),
    .optional("agreement", \.agreement, .record),
    .optional("doubt", \.doubt, .word(\.name)),
    .unless(false, "putBack", \.isOfCopy, .flag),
    .optional("beganFromCopies", \.copied, .record),
    .optional("recovered", \.recovered, .record),
    .always("level", \.level, .level),
    .always("knownLevel", \.knownLevel, .level),
    .unless("", "version", \.version, .text),
    .unless("", "commit", \.commit, .text),
    .unless([], "openPorts", \.openPorts, .openPorts),
    .unless([], "notices", \.notices, .records()),
    .optional("uptimeSeconds", \.uptimeSeconds, .wide),
    .unless(.zero, "lastTerm", \.lastTerm, .term),
    .unless(0, "lastStamp", \.lastStamp, .counter),
    // A word that this program does not know is skipped.
    WireField(
      write: { if let room = $1.groupRoom { $0.text("groupRoom", room.rawValue) } },
      read: { object, status throws(JSONError) in
        status.groupRoom = try object.optionalText("groupRoom").flatMap(Room.init)
      }),
    .unless(Controllers(), "controllers", \.controllers, .record),
    .optional("history", \.history, .history),
  ]

  private static let linkFields: [WireField<Self>] = [
    .unless([], "peers", \.peers, .records()),
    WireField(
      write: { $0.faults($1.faults) },
      read: { object, status throws(JSONError) in status.faults = try ReplicaFaults(object) }),
    .unless(false, "supervised", \.isSupervised, .flag),
    .unless([], "neighbors", \.neighbors, .texts),
    .unless([], "unreachable", \.unreachable, .texts),
    .unless([], "machines", \.machines, .content),
    .unless([], "detours", \.detours, .records()),
  ]

  private static let moveFields: [WireField<Self>] = [
    .unless([], "copies", \.copies, .records()),
    .unless([], "loads", \.loads, .loads),
    .unless([], "hotKeys", \.hotKeys, .records()),
  ]
}

extension NodeStatus.Follower: WireRecord {
  static let blank = Self(replica: ReplicaID(rawValue: 0), match: .zero, silentMilliseconds: 0)
  static let fields: [WireField<Self>] = [
    .always("replica", \.replica, .identity),
    .always("match", \.match, .index),
    .always("silentMilliseconds", \.silentMilliseconds, .wide),
  ]
}

extension NodeStatus.Counter: WireRecord {
  static let blank = Self(name: "", value: 0)
  static let fields: [WireField<Self>] = [
    .always("name", \.name, .text),
    .always("value", \.value, .wide),
  ]
}

extension NodeStatus.Disk: WireRecord {
  static let blank = Self(free: 0, total: 0, room: .enough)
  static let fields: [WireField<Self>] = [
    .always("free", \.free, .wide),
    .always("total", \.total, .wide),
    .optional("reserve", \.reserve, .wide),
    .always("room", \.room, .word(\.rawValue)),
    .unless(false, "folderLost", \.isFolderLost, .flag),
  ]
}

extension NodeStatus.Memory: WireRecord {
  static let blank = Self(used: 0, limit: 0, room: .enough)
  static let fields: [WireField<Self>] = [
    .always("used", \.used, .wide),
    .always("limit", \.limit, .wide),
    .always("room", \.room, .word(\.rawValue)),
    WireField(
      write: { writer, memory in
        guard let uses = memory.uses else { return }
        writer.wide("available", UInt64(clamping: memory.available))
        writer.object("uses") { writer in
          for (name, bytes) in zip(NodeStatus.MemoryUses.names, uses.bytes) {
            writer.wide(name, UInt64(clamping: bytes))
          }
        }
      },
      read: { object, memory throws(JSONError) in
        guard object.has("uses") else { return }
        let uses = try object.object("uses")
        memory.available = Int(clamping: try object.wide("available"))
        memory.uses = NodeStatus.MemoryUses(
          try NodeStatus.MemoryUses.names.map { name throws(JSONError) in
            Int(clamping: try uses.wide(name))
          })
      }),
  ]
}

extension NodeStatus.Clock: WireRecord {
  static let blank = Self(group: 0, machines: 0)
  static let fields: [WireField<Self>] = [
    .always("group", \.group, .wide),
    .always("machines", \.machines, .wide),
  ]
}

extension NodeStatus.Agreement: WireRecord {
  static let blank = Self(index: .zero, agreeing: 0, differed: 0, isSplit: false)
  static let fields: [WireField<Self>] = [
    .always("index", \.index, .index),
    .always("agreeing", \.agreeing, .number),
    .always("differed", \.differed, .counter),
    .always("split", \.isSplit, .flag),
  ]
}

extension CopiedGroup: WireRecord {
  static let blank = Self(upTo: 0, since: 0)
  static let fields: [WireField<Self>] = [
    .always("upTo", \.upTo, .wide),
    .always("since", \.since, .wide),
  ]
}

extension NodeStatus.Recovered: WireRecord {
  static let blank = Self(at: 0, last: .zero, isBehind: false)
  static let fields: [WireField<Self>] = [
    .always("at", \.at, .wide),
    .always("last", \.last, .index),
    .always("behind", \.isBehind, .flag),
  ]
}

extension NodeStatus.Notice: WireRecord {
  static let blank = Self("", "")
  static let fields: [WireField<Self>] = [
    .always("kind", \.kind, .text),
    .always("text", \.text, .text),
  ]
}

extension NodeStatus.Controllers: WireRecord {
  static let blank = Self()
  static let fields: [WireField<Self>] = [
    .always("addresses", \.addresses, .texts),
    .optional("silentMilliseconds", \.silentMilliseconds, .wide),
    .optional("configuration", \.configuration, .configuration),
  ]
}

extension NodeStatus.Peer: WireRecord {
  static let blank = Self(replica: ReplicaID(rawValue: 0), silentMilliseconds: 0)
  static let fields: [WireField<Self>] = [
    .always("replica", \.replica, .identity),
    .always("silentMilliseconds", \.silentMilliseconds, .wide),
  ]
}

extension NodeStatus.Detour: WireRecord {
  static let blank = Self(address: "", relay: "")
  static let fields: [WireField<Self>] = [
    .always("address", \.address, .text),
    .always("relay", \.relay, .text),
  ]
}

extension NodeStatus.CopyReport: WireRecord {
  static let blank = Self(shard: ShardID(0), from: .none, bytes: 0, total: 0, rate: 0)
  static let fields: [WireField<Self>] = [
    .always("shard", \.shard, .shard),
    .always("from", \.from, .group),
    .always("bytes", \.bytes, .number),
    .always("total", \.total, .number),
    .always("rate", \.rate, .number),
    .optional("obstacle", \.obstacle, .text),
  ]
}

extension NodeStatus.HotKey: WireRecord {
  static let blank = Self(key: [], shard: ShardID(0), operations: 0)
  static let fields: [WireField<Self>] = [
    .always("key", \.key, .content),
    .always("shard", \.shard, .shard),
    .always("operations", \.operations, .counter),
  ]
}

extension WireForm {
  /// The name of a status depends on whether the shard is owned.
  fileprivate static var shards: WireForm<[ShardSummary]> {
    .objects(
      { writer, shard in
        writer.number("shard", shard.shard.rawValue)
        writer.text("status", shard.status.name)
        writer.flag("owned", shard.isOwned)
        writer.number("keys", shard.keys)
        writer.number("bytes", shard.bytes)
      },
      { shard throws(JSONError) in
        let isOwned = try shard.flag("owned")
        guard let status = ShardStatus(name: try shard.text("status"), isOwned: isOwned) else {
          throw .badField("status", problem: "is unknown")
        }
        return ShardSummary(
          shard: try shard.shard("shard"), status: status, isOwned: isOwned,
          keys: try shard.int("keys"), bytes: try shard.int("bytes"))
      })
  }

  /// Kinds that this program does not know are skipped.
  fileprivate static var openPorts: WireForm<[NodeStatus.OpenPort]> {
    .objects(
      { writer, port in
        writer.text("port", port.kind.rawValue)
        writer.text("address", port.address)
        writer.flag("limited", port.isLimited)
      },
      { port throws(JSONError) in
        guard let kind = NodeStatus.OpenPort.Kind(rawValue: try port.text("port")) else {
          return nil
        }
        return .init(kind, at: try port.text("address"), isLimited: try port.flag("limited"))
      })
  }

  fileprivate static var history: WireForm<NodeStatus.History> {
    .init(
      write: { $0.history($2) },
      read: { object, name throws(JSONError) in try .init(object.object(name)) })
  }

  fileprivate static var loads: WireForm<[ShardLoad]> {
    .init(
      write: { $0.loads($2) },
      read: { object, name throws(JSONError) in try .init(object.list(name)) })
  }

  fileprivate static var configuration: WireForm<Configuration> {
    .init(
      write: { writer, name, value in writer.object(name) { $0.configuration(value) } },
      read: { object, name throws(JSONError) in try .init(object.object(name)) })
  }
}
