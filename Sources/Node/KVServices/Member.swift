import KVBasics
import KVRaftMessages
import KVShardMap

/// What a group's membership contains about each replica: its address and its folder.
package struct Member: Hashable, Sendable {
  package var address: ReplicaAddress
  /// ``Incarnation/unknown`` until the replica has sent its hello to a leader.
  package var incarnation = Incarnation.unknown
  /// The feature level of the group, which is stored with each of its members.
  package var level = FeatureLevel.zero
  /// When the group last continued from copies of its folders; from level 3 on.
  package var copied: CopiedGroup?

  /// Version 2 adds the level. Programs without levels read version 1, the only one in their
  /// groups.
  private static let version: UInt8 = 1
  private static let leveledVersion: UInt8 = 2

  package init(
    address: ReplicaAddress, incarnation: Incarnation = .unknown, level: FeatureLevel = .zero
  ) {
    self.address = address
    self.incarnation = incarnation
    self.level = level
  }

  /// The bytes for ``Membership/contexts``.
  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.u8(level == .zero ? Self.version : Self.leveledVersion)
    writer.u64(incarnation.rawValue)
    writer.text(address.peer)
    writer.text(address.redis)
    writer.text(address.http)
    if level != .zero { writer.u8(level.rawValue) }
    if let copied, level.marksResumedGroups {
      writer.u64(copied.upTo)
      writer.u64(copied.since)
    }
    return writer.bytes
  }

  /// Reads the result of ``encoded()``; `nil` for anything else.
  package init?(_ replica: ReplicaID, encoded bytes: [UInt8]) {
    var reader = ByteReader(bytes)
    guard let version = try? reader.u8("version"),
      version == Self.version || version == Self.leveledVersion,
      let incarnation = try? reader.u64("incarnation"), let peer = try? reader.text("peer"),
      let redis = try? reader.text("redis"), let http = try? reader.text("http")
    else { return nil }
    address = ReplicaAddress(id: replica, peer: peer, redis: redis, http: http)
    self.incarnation = Incarnation(rawValue: incarnation)
    if version == Self.leveledVersion {
      guard let level = try? reader.u8("level") else { return nil }
      self.level = FeatureLevel(rawValue: level)
      if let upTo = try? reader.u64("copied up to"), let since = try? reader.u64("copied since") {
        copied = CopiedGroup(upTo: upTo, since: since)
      }
    }
  }
}

extension Membership {
  /// The folder that the group knows for a replica.
  package func incarnation(of replica: ReplicaID) -> Incarnation {
    contexts[replica].flatMap { Member(replica, encoded: $0)?.incarnation } ?? .unknown
  }

  /// The feature level of the group: the lowest level that is stored with any member.
  package var level: FeatureLevel {
    everyone.map { replica in
      contexts[replica].flatMap { Member(replica, encoded: $0)?.level } ?? .zero
    }.min() ?? .zero
  }

  /// The first membership of a group, made from the folder of one of its first replicas. A joiner
  /// has an empty one, so that it never becomes a candidate before a leader has told it the
  /// members.
  package init(first identity: [ReplicaAddress], isJoiner: Bool) {
    if isJoiner {
      self.init(voters: [])
    } else {
      self.init(
        voters: identity.map(\.id),
        contexts: Dictionary(
          identity.map { ($0.id, Member(address: $0).encoded()) }, uniquingKeysWith: { $1 }))
    }
  }
}
