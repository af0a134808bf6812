import KVBasics
import KVRDB
import KVSavedShards
import KVShardMap

/// Asks a replica for the next piece of a shard for a backup. With the first request the replica
/// captures the shard at a linearizable moment. The other requests continue there, so all pieces
/// show the same moment.
package struct BackupQuestion: Hashable, Sendable {
  /// A random number, new each time that a shard is started.
  package var ticket: UInt64
  /// The piece begins after this key; `nil`: the shard is started.
  package var after: [UInt8]?
  /// The change number of the last backup. For keys that have not changed since then, only the name
  /// is sent. `nil`: everything is sent.
  package var since: UInt64?
  /// Whether a replica without a leader may send what it has applied, which may be older than what
  /// was acknowledged. Then everything is sent, whatever ``since`` says.
  package var takesOlder: Bool
  /// The ticket of the ``CutRequest`` whose state is wanted; `nil`: the present one.
  package var cut: UInt64?
  /// With a cut: the records are parts of an RDB file; `nil`: they are those of a backup.
  package var dialect: RDBDialect?
  /// Whether the last piece should have a ``ShardProof``. Programs below feature level 7 cannot
  /// read such a request.
  package var wantsProof = false

  package init(
    ticket: UInt64, after: [UInt8]? = nil, since: UInt64? = nil, takesOlder: Bool = false,
    cut: UInt64? = nil
  ) {
    self.ticket = ticket
    self.after = after
    self.since = takesOlder ? nil : since
    self.takesOlder = takesOlder
    self.cut = cut
  }

  func write(into writer: inout ByteWriter) {
    writer.u64(ticket)
    writer.optional(after)
    // Programs below feature level 5 take 2 for 0, and ask their leader.
    writer.u8(takesOlder ? 2 : since == nil ? 0 : 1)
    if let since { writer.varint(since) }
    if let cut { writer.u64(cut) }
    if cut != nil, let dialect { writer.u8(dialect.rawValue) }
  }

  init(from reader: inout ByteReader) throws(ByteError) {
    ticket = try reader.u64("ticket")
    after = try reader.optionalBlob("key")
    let kind = try reader.u8("kind of backup")
    since = kind == 1 ? try reader.varint("number of changes") : nil
    takesOlder = kind == 2
    cut = reader.isAtEnd ? nil : try reader.u64("cut")
    if reader.isAtEnd { return }
    dialect = RDBDialect(rawValue: try reader.u8("form"))
    if dialect == nil { throw .malformed(field: "form", offset: reader.offset - 1) }
  }
}

/// The answer of a replica to a ``BackupQuestion``.
package enum BackupAnswer: Hashable, Sendable {
  case piece(BackupPiece)
  /// The replica no longer holds the shard: start it again, here or at another replica.
  case lost
  /// The replica cannot hold another shard: try later, or ask another replica.
  case busy
}

/// What a replica has counted in the state that it was sending, apart from the walk that sent it.
package struct ShardProof: Hashable, Sendable {
  private let shard: ShardID
  /// The ticket of the cut from which the state is; 0: none.
  private let cut: UInt64
  package let digest: ShardDigest

  package init(_ shard: ShardID, cut: UInt64?, _ digest: ShardDigest) {
    (self.shard, self.cut, self.digest) = (shard, cut ?? 0, digest)
  }

  /// Throws a failure with the code `damagedData` unless this proves the copy.
  package func check(_ copy: ShardDigest, of wanted: ShardID, cut wantedCut: UInt64?)
    throws(Failure)
  {
    let difference: String? =
      shard != wanted
      ? "the node has sent shard \(shard)"
      : cut != wantedCut ?? 0 ? "the node has sent another moment" : digest.difference(to: copy)
    guard let difference else { return }
    throw Failure(
      .damagedData, "the copy of shard \(wanted) differs from its source: \(difference)")
  }

  fileprivate func write(into writer: inout ByteWriter) {
    writer.shardID(shard)
    writer.u64(cut)
    digest.write(into: &writer)
  }

  fileprivate init(from reader: inout ByteReader) throws(ByteError) {
    self.init(
      try reader.shardID("shard"), cut: try reader.u64("cut"), try ShardDigest(from: &reader))
  }
}

/// Some keys of a captured shard, in the order of their bytes.
package struct BackupPiece: Hashable, Sendable {
  package var group: GroupID
  package var identity: GroupIdentity
  /// The last entry of the group's log that the captured shard contains.
  package var logIndex: UInt64
  /// The group's clock at that moment, in milliseconds since 1970.
  package var clock: UInt64
  /// The change number of the shard.
  package var changes: UInt64
  /// Whether clients write to the group, and the replica has no time left.
  package var isBusy = false
  /// Whether the replica that answers is the leader, which has other work.
  package var isOfLeader = false
  /// Whether acknowledged changes may be missing, because the replica had no leader. Only set if
  /// the question allows it.
  package var isOlder = false
  /// The feature level that a program needs to read the records.
  package var level = FeatureLevel.zero
  /// The records in the form of the backup files.
  package var records: [UInt8] = []
  /// The number of complete keys, and the bytes of these keys and their values.
  package var entries = 0
  package var bytes = 0
  /// The next piece begins after this key; `nil`: this is the last piece.
  package var next: [UInt8]?
  /// With ``BackupQuestion/wantsProof``: what a piece of an RDB file has, since such pieces cannot
  /// be read one by one, and in the last piece of each kind what all of them should have.
  package var written: ShardDigest?
  package var proof: ShardProof?

  package init(
    group: GroupID, identity: GroupIdentity, logIndex: UInt64, clock: UInt64, changes: UInt64
  ) {
    self.group = group
    self.identity = identity
    self.logIndex = logIndex
    self.clock = clock
    self.changes = changes
  }
}

extension BackupAnswer {
  func write(into writer: inout ByteWriter) {
    switch self {
    case .piece(let piece):
      writer.u8(1)
      writer.varint(UInt64(piece.group.rawValue))
      writer.u64(piece.identity.rawValue)
      writer.varint(piece.logIndex)
      writer.varint(piece.clock)
      writer.varint(piece.changes)
      writer.u8(
        (piece.isBusy ? 1 : 0) | (piece.isOfLeader ? 2 : 0) | (piece.isOlder ? 128 : 0)
          | piece.level.rawValue << 2)
      writer.varint(piece.entries)
      writer.varint(piece.bytes)
      writer.optional(piece.next)
      writer.reserve(piece.records.count + 100)
      writer.blob(piece.records)
      guard piece.written != nil || piece.proof != nil else { break }
      writer.u8(piece.written == nil ? 0 : 1)
      piece.written?.write(into: &writer)
      piece.proof?.write(into: &writer)
    case .lost: writer.u8(2)
    case .busy: writer.u8(3)
    }
  }

  init(from reader: inout ByteReader) throws(ByteError) {
    switch try reader.u8("answer") {
    case 1:
      let group = try reader.count("group", limit: Int(UInt32.max))
      var piece = BackupPiece(
        group: GroupID(UInt32(group)),
        identity: GroupIdentity(rawValue: try reader.u64("identity of the group")),
        logIndex: try reader.varint("index"), clock: try reader.varint("clock"),
        changes: try reader.varint("number of changes"))
      let flags = try reader.u8("state of the group")
      piece.isBusy = flags & 1 != 0
      piece.isOfLeader = flags & 2 != 0
      piece.isOlder = flags & 128 != 0
      piece.level = FeatureLevel(rawValue: flags >> 2 & 31)
      piece.entries = try reader.count("number of keys")
      piece.bytes = try reader.count("bytes")
      piece.next = try reader.optionalBlob("key")
      piece.records = try reader.blob("records")
      if !reader.isAtEnd, try reader.u8("digest") == 1 {
        piece.written = try ShardDigest(from: &reader)
      }
      if !reader.isAtEnd { piece.proof = try ShardProof(from: &reader) }
      self = .piece(piece)
    case 2: self = .lost
    case 3: self = .busy
    default: throw .malformed(field: "answer", offset: reader.offset)
    }
  }
}
