import KVBasics
import KVJSON
import KVRaftMessages
import KVShardMap
import KVWire

// The JSON form of `/status`, and of `shardkv-cli status --json`, which adds more. Released names
// never change.
extension CopiedGroup {
  /// Times are in milliseconds since 1970.
  package var json: JSON { JSON.fields(["upTo": .count(upTo), "since": .count(since)]) }

  /// The loss in words.
  package func sentence(of group: GroupID) -> String {
    let name = group == .none ? "The controllers" : "Group \(group)"
    return "\(name) continued from copies of \(group == .none ? "their" : "its") folders at "
      + "\(UniversalTime(milliseconds: since).text): everything acknowledged after "
      + "\(UniversalTime(milliseconds: upTo).text) is lost."
  }
}

extension ShardSummary {
  package var json: JSON {
    JSON.fields([
      "shard": .integer(shard.index), "status": .string(status.name), "owned": .bool(isOwned),
      "keys": .integer(keys), "bytes": .integer(bytes),
    ])
  }
}

extension NodeStatus {
  /// The whole status of the node.
  package var json: JSON {
    let address = replicas.first { $0.id == replica }?.peer ?? ""
    let lag = commitIndex.rawValue - min(appliedIndex.rawValue, commitIndex.rawValue)
    return .object(fields(address: address, lag: lag) + groupFields + shardFields)
  }

  /// The fields about the replica itself.
  ///
  /// - Parameters:
  ///   - address: the address at which other nodes reach it.
  ///   - lag: the number of committed entries that it has not applied.
  package func fields(address: String, lag: UInt64) -> [JSON.Field] {
    list([
      "address": .string(address), "id": .string("\(replica)"), "answers": .bool(true),
      "role": .string("\(role)"), "term": .count(term.rawValue),
      "appliedIndex": .count(appliedIndex.rawValue), "commitIndex": .count(commitIndex.rawValue),
      "firstIndex": .count(firstIndex.rawValue), "lastIndex": .count(lastIndex.rawValue),
      "snapshotIndex": .count(snapshotIndex.rawValue), "lag": .count(lag),
      "journalBytes": .count(journalBytes), "snapshotBytes": .count(snapshotBytes),
      "diskFree": disk.map { .count($0.free) } ?? .null,
      "diskTotal": disk.map { .count($0.total) } ?? .null,
      "diskRoom": disk.map { .string($0.room.rawValue) } ?? .null,
      "diskReserve": disk?.reserve.map { .count($0) } ?? .null,
      "dataFolderLost": .bool(disk?.isFolderLost == true),
      "memoryUsed": memory.map { .count($0.used) } ?? .null,
      "memoryLimit": memory.map { .count($0.limit) } ?? .null,
      "memoryRoom": memory.map { .string($0.room.rawValue) } ?? .null,
      "memoryAvailable": memory?.uses == nil ? .null : .integer(memory?.available ?? 0),
      "memoryUses": memory?.uses.map { uses in
        .object(uses.named.map { JSON.Field(name: $0.name, value: .integer($0.bytes)) })
      } ?? .null,
      "groupClock": clock.map { .count($0.group) } ?? .null,
      "machineClocks": clock.map { .count($0.machines) } ?? .null,
      "configuration": .count(configuration.rawValue),
      "comparedIndex": agreement.map { .count($0.index.rawValue) } ?? .null,
      "agreeing": agreement.map { .integer($0.agreeing) } ?? .null,
      "differed": agreement.map { .count($0.differed) } ?? .null,
      "split": agreement.map { .bool($0.isSplit) } ?? .null,
      "doubt": doubt.map { .string($0.name) } ?? .null, "putBack": .bool(isOfCopy),
      "level": .integer(Int(level.rawValue)), "knownLevel": .integer(Int(knownLevel.rawValue)),
      "version": version.isEmpty ? .null : .string(version),
      "commit": commit.isEmpty ? .null : .string(commit),
      "uptimeSeconds": uptimeSeconds.map { .count($0) } ?? .null,
      "lastEntryAtMs": lastStamp > 0 ? .count(lastStamp) : .null,
      "groupRoom": groupRoom.map { .string($0.rawValue) } ?? .null,
      "recoveries": .count(term.recoveries),
      "recoveredAtMs": recovered.map { .count($0.at) } ?? .null,
      "recoveredIndex": recovered.map { .count($0.last.rawValue) } ?? .null,
      "openPorts": .array(
        openPorts.map {
          JSON.fields([
            "port": .string($0.kind.rawValue), "address": .string($0.address),
            "limited": .bool($0.isLimited),
          ])
        }),
      "notices": .array(
        notices.map { JSON.fields(["kind": .string($0.kind), "text": .string($0.text)]) }),
      "counters": .object(counters.map { JSON.Field(name: $0.name, value: .count($0.value)) }),
    ])
  }

  private var groupFields: [JSON.Field] {
    list([
      "cluster": .string("\(cluster)"), "group": .integer(Int(group.rawValue)),
      "leader": leader.map { .string("\($0)") } ?? .null,
      "replicas": .array(
        replicas.map {
          JSON.fields([
            "id": .string("\($0.id)"), "address": .string($0.peer), "redis": .string($0.redis),
            "http": .string($0.http),
          ])
        }),
      "voters": .array(voters.map { .string("\($0)") }),
      "outgoing": .array(outgoing.map { .string("\($0)") }),
      "learners": .array(learners.map { .string("\($0)") }),
      "membershipIndex": .count(membershipIndex.rawValue), "settled": .bool(isMembershipSettled),
      "beganFromCopies": copied?.json ?? .null,
      "controllers": .array(controllers.addresses.map { .string($0) }),
      "controllersSilentMs": controllers.silentMilliseconds.map { .count($0) } ?? .null,
      "followers": .array(
        followers.map {
          JSON.fields([
            "id": .string("\($0.replica)"), "match": .count($0.match.rawValue),
            "silentMilliseconds": .count($0.silentMilliseconds),
          ])
        }),
      "peers": .array(
        peers.map {
          JSON.fields([
            "id": .string("\($0.replica)"), "silentMilliseconds": .count($0.silentMilliseconds),
          ])
        }),
      "unreachable": .array(unreachable.map { .string($0) }),
      "detours": .array(
        detours.map { JSON.fields(["address": .string($0.address), "relay": .string($0.relay)]) }),
    ])
  }

  private var shardFields: [JSON.Field] {
    list([
      "shards": .array(shards.map(\.json)),
      "copies": .array(
        copies.map {
          JSON.fields([
            "shard": .integer($0.shard.index), "from": .integer(Int($0.from.rawValue)),
            "copied": .integer($0.bytes), "total": .integer($0.total), "rate": .integer($0.rate),
            "obstacle": $0.obstacle.map { .string($0) } ?? .null,
          ])
        }),
      "loads": .array(
        loads.map {
          JSON.fields([
            "shard": .integer($0.shard.index), "reads": .count($0.reads),
            "writes": .count($0.writes), "bytes": .count($0.bytes),
          ])
        }),
      "hotKeys": .array(
        hotKeys.map {
          JSON.fields([
            "key": .bytes($0.key), "shard": .integer($0.shard.index),
            "requests": .count($0.operations),
          ])
        }),
    ])
  }

  private func list(_ fields: KeyValuePairs<String, JSON>) -> [JSON.Field] {
    fields.map { JSON.Field(name: $0.key, value: $0.value) }
  }
}
