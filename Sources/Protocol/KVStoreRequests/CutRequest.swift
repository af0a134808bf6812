import KVBasics
import KVShardCommands
import KVShardMap

/// A step towards a consistent cut, for a backup that shows all groups at one moment. Each may be
/// repeated. Programs below feature level 6 answer that they cannot read it.
package struct CutRequest: Equatable, Sendable {
  package enum Step: Equatable, Sendable {
    /// To the leader: commit nothing for at most this time. With 0, it only says whether it would.
    case pause(milliseconds: Int)
    /// To the leader: keep the state if this pause has not ended, and end it.
    case capture(pause: UInt64)
    /// To the node with the state: add these writes. Then it answers ``BackupQuestion``s.
    case complete([PendingWrites])
    /// To that node: the backup still needs the state. Without a cut, the ticket is that of a
    /// ``BackupQuestion``, and a released node ignores it.
    case keep
    /// End the pause, and drop the state.
    case release
  }

  package static let pauseMillisecondsMax = 250
  /// The most states that a node keeps at the same time.
  package static let heldMax = 4

  /// A random number, new for each attempt.
  package let ticket: UInt64
  package let step: Step

  package init(ticket: UInt64, _ step: Step) {
    self.ticket = ticket
    self.step = step
  }

  /// Whether the leader must answer it, after a linearizable read.
  package var needsLeader: Bool {
    switch step {
    case .pause, .capture: true
    case .complete, .keep, .release: false
    }
  }

  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.kindOfWork(.cut)
    writer.u64(ticket)
    switch step {
    case .pause(let milliseconds):
      writer.u8(1)
      writer.varint(milliseconds)
    case .capture(let pause):
      writer.u8(2)
      writer.u64(pause)
    case .complete(let pending):
      writer.u8(3)
      writer.pendingWrites(pending)
    case .keep: writer.u8(4)
    case .release: writer.u8(5)
    }
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    guard try reader.kindOfWork() == .cut else { throw reader.wrongKind }
    ticket = try reader.u64("ticket")
    switch try reader.u8("step") {
    case 1: step = .pause(milliseconds: try reader.count("pause", limit: Self.pauseMillisecondsMax))
    case 2: step = .capture(pause: try reader.u64("pause"))
    case 3: step = .complete(try reader.pendingWrites())
    case 4: step = .keep
    case 5: step = .release
    default: throw .malformed(field: "step", offset: reader.offset - 1)
    }
    try reader.finish("work")
  }
}

/// The answer to a ``CutRequest``.
package enum CutAnswer: Equatable, Sendable {
  /// The number identifies the pause, because a repeated request may begin another one.
  case paused(UInt64)
  case captured(GroupCapture)
  case done
  /// The pause or the state is gone, or this is a bad moment. Another attempt may succeed.
  case again
  /// The node cannot keep a state besides the present one.
  case noMemory
  /// The node keeps ``CutRequest/heldMax`` states already.
  case tooMany

  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    switch self {
    case .paused(let pause):
      writer.u8(1)
      writer.u64(pause)
    case .captured(let capture):
      writer.u8(2)
      writer.text(capture.address)
      writer.varint(capture.shards.count)
      for shard in capture.shards { writer.shardID(shard) }
      writer.varint(capture.locks.count)
      for id in capture.locks { writer.transactionID(id) }
      writer.pendingWrites(capture.decisions)
    case .done: writer.u8(3)
    case .again: writer.u8(4)
    case .noMemory: writer.u8(5)
    case .tooMany: writer.u8(6)
    }
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    switch try reader.u8("answer") {
    case 1: self = .paused(try reader.u64("pause"))
    case 2:
      var capture = GroupCapture(address: try reader.text("address"))
      for _ in 0..<(try reader.count("number of shards", limit: reader.remaining)) {
        capture.shards.append(try reader.shardID("shard"))
      }
      for _ in 0..<(try reader.count("number of locks", limit: reader.remaining)) {
        capture.locks.append(try reader.transactionID())
      }
      capture.decisions = try reader.pendingWrites()
      self = .captured(capture)
    case 3: self = .done
    case 4: self = .again
    case 5: self = .noMemory
    case 6: self = .tooMany
    default: throw .malformed(field: "answer", offset: 0)
    }
    try reader.finish("answer")
  }
}

/// What the state of one group in a cut contains.
package struct GroupCapture: Equatable, Sendable {
  /// The node that keeps it.
  package let address: String
  /// The shards that the group serves.
  package var shards: [ShardID] = []
  /// The transactions that have locks there.
  package var locks: [TransactionID] = []
  /// What it has committed for other groups.
  package var decisions: [PendingWrites] = []

  package init(address: String) { self.address = address }
}

extension ByteWriter {
  fileprivate mutating func pendingWrites(_ list: [PendingWrites]) {
    varint(list.count)
    for writes in list {
      transactionID(writes.id)
      groupID(writes.group)
      varint(writes.serial)
      commandList(writes.commands)
    }
  }
}

extension ByteReader {
  fileprivate mutating func pendingWrites() throws(ByteError) -> [PendingWrites] {
    var list: [PendingWrites] = []
    for _ in 0..<(try count("number of transactions", limit: remaining)) {
      list.append(
        PendingWrites(
          try transactionID(), group: try groupID("group"), serial: try varint("serial number"),
          commands: try commandList(.newest)))
    }
    return list
  }
}
