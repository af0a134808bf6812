import KVBasics

/// The replicas of a group: voters and learners.
///
/// While `outgoing` is not empty, the group is in joint consensus, and decisions need a majority of
/// both `voters` and `outgoing` (Raft §6).
package struct Membership: Hashable, Sendable {
  /// In ascending order and without duplicates, like `outgoing` and `learners`.
  package var voters: [ReplicaID]
  package var outgoing: [ReplicaID]
  package var learners: [ReplicaID]
  /// What the shell must know about its replicas, such as their addresses. Raft keeps these bytes
  /// in the log and in snapshots, and never reads them. Each may have ``contextBytesMax`` bytes.
  package private(set) var contexts: [ReplicaID: [UInt8]]

  /// Contexts of replicas that are not members are ignored.
  package init(
    voters: [ReplicaID], outgoing: [ReplicaID] = [], learners: [ReplicaID] = [],
    contexts: [ReplicaID: [UInt8]] = [:]
  ) {
    self.voters = voters.sorted()
    self.outgoing = outgoing.sorted()
    self.learners = learners.sorted()
    self.contexts = [:]
    for replica in everyone { self.contexts[replica] = contexts[replica] }
  }

  package func isVoter(_ replica: ReplicaID) -> Bool {
    voters.contains(replica) || outgoing.contains(replica)
  }

  package func includes(_ replica: ReplicaID) -> Bool {
    isVoter(replica) || learners.contains(replica)
  }

  /// All replicas to which the leader sends the log, including itself, in ascending order.
  package var everyone: [ReplicaID] { Set(voters + outgoing + learners).sorted() }
}

extension Membership {
  private static let version: UInt8 = 2
  /// No group has more replicas than this. It limits what a damaged entry can cause.
  package static let replicasMax = 64
  package static let contextBytesMax = 2_048

  /// The payload of a membership entry.
  package func encoded() -> [UInt8] {
    var writer = ByteWriter(reserving: 4 + 8 * (voters.count + outgoing.count + learners.count))
    writer.u8(Self.version)
    for replicas in [voters, outgoing, learners] {
      writer.varint(replicas.count)
      for replica in replicas { writer.u64(replica.rawValue) }
    }
    for replica in everyone { writer.blob(contexts[replica] ?? []) }
    return writer.bytes
  }

  /// Reads the result of ``encoded()``.
  /// - Throws: ``ByteError`` for anything else.
  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    guard try reader.u8("membership version") == Self.version else {
      throw .malformed(field: "membership version", offset: 0)
    }
    let voters = try Self.replicas(&reader, "voters")
    let outgoing = try Self.replicas(&reader, "outgoing voters")
    let learners = try Self.replicas(&reader, "learners")
    var contexts: [ReplicaID: [UInt8]] = [:]
    for replica in Set(voters + outgoing + learners).sorted() {
      let count = try reader.count("context", limit: Self.contextBytesMax)
      let context = try reader.raw(count: count, "context")
      if !context.isEmpty { contexts[replica] = context }
    }
    try reader.finish("membership")
    self.init(voters: voters, outgoing: outgoing, learners: learners, contexts: contexts)
  }

  private static func replicas(
    _ reader: inout ByteReader, _ field: String
  ) throws(ByteError) -> [ReplicaID] {
    let count = try reader.count(field, limit: replicasMax)
    var replicas: [ReplicaID] = []
    for _ in 0..<count {
      let replica = ReplicaID(rawValue: try reader.u64(field))
      if let last = replicas.last, last >= replica {
        throw .malformed(field: field, offset: reader.offset)
      }
      replicas.append(replica)
    }
    return replicas
  }
}
