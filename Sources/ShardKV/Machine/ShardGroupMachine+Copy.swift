import KVBasics
import KVDataCommands
import KVKeyspace
import KVShardCommands
import KVShardMap

/// A shard is copied before it changes its owner, so that only the last changes remain to be sent
/// while no group serves it. The owner lends the shard, and the group that will own it stages a
/// copy.
extension ShardGroupMachine {
  // At the owner.

  /// Records all changes from now on, only for the copy with this ticket.
  mutating func lend(_ shard: ShardID, ticket: UInt64) {
    guard shard.index < shards.count, isServed(shard.index),
      shards[shard.index].status == .settled,
      shards[shard.index].keys.lending?.ticket != ticket
    else { return }
    discarded += shards[shard.index].keys.endLending()
    shards[shard.index].keys.lend(ticket: ticket, now: clock)
  }

  /// No group copies the shard any more.
  mutating func endLending(_ shard: ShardID, ticket: UInt64) {
    guard shard.index < shards.count, isServed(shard.index),
      shards[shard.index].keys.lending?.ticket == ticket
    else { return }
    discarded += shards[shard.index].keys.endLending()
  }

  /// The shards that are being copied, in ascending order, with their tickets.
  package var lent: [(shard: ShardID, ticket: UInt64)] {
    shards.indices.compactMap { index in
      guard isServed(index), let lending = shards[index].keys.lending else { return nil }
      return (ShardID(index), lending.ticket)
    }
  }

  /// The next part of a copy after `cursor`: some chunks with about `bytesMax` bytes each.
  /// - Parameter level: the feature level of the group.
  package func copy(
    of shard: ShardID, cursor: [UInt8], bytesMax: Int, chunksMax: Int, level: FeatureLevel
  ) -> CopyAnswer {
    guard canServe(shard) else { return .elsewhere }
    let state = shards[shard.index]
    guard let ticket = ShardPosition(cursor: cursor)?.ticket, state.status == .settled else {
      return .notReady
    }
    guard state.keys.lending?.ticket == ticket, var position = ShardPosition(cursor: cursor) else {
      if case .copy(_, after: nil)? = ShardPosition(cursor: cursor) { return .lend(ticket: ticket) }
      return .gone
    }
    var part = CopyPart(bytes: state.keys.bytes, isWhole: false, chunks: [])
    if case .insideCopy(_, _, let modified, _) = position, let since = state.keys.lending?.since {
      part.repeatsValue = modified > since && state.isOutdated(position)
    }
    // Values that are not divided make chunks longer.
    var room = 2 * chunksMax * max(bytesMax, limits.pieceBytesMin)
    while part.chunks.count < chunksMax, room > 0, position != state.endOfChanges {
      let chunk = ShardChunk.encode(
        state, shard: shard, left: .zero, from: position, clock: clock, bugs: bugs,
        sizes: (bytesMax, limits.pieceBytesMin), undividedMax: limits.undividedBytesMax(at: level))
      room -= chunk.bytes.count
      guard chunk.next != .start else { return .gone }
      part.chunks.append(CopyPart.Chunk(bytes: chunk.bytes, next: chunk.next.cursor))
      position = chunk.next
    }
    part.isWhole = position == state.endOfChanges
    return .part(part)
  }

  /// Records how long the move of a copied shard took.
  mutating func noteFinishedMove(_ shard: ShardID) {
    let state = shards[shard.index]
    guard let lending = state.keys.lending else { return }
    finishedMoves.append(
      FinishedMove(
        shard: shard, number: state.left, duration: clock - min(clock, lending.began),
        pause: clock - min(clock, state.leftClock)))
  }

  // At the group that will own the shard.

  /// Begins a copy, unless there is already data of the shard here.
  mutating func stage(_ shard: ShardID, from source: GroupID, ticket: UInt64) {
    guard shard.index < shards.count, !owns(shard), shards[shard.index].isBlank else { return }
    clear(shard.index)
    shards[shard.index].status = .copying
    shards[shard.index].source = source
    shards[shard.index].position = .copy(ticket: ticket, after: nil)
  }

  /// Discards the copy with this ticket.
  mutating func unstage(_ shard: ShardID, ticket: UInt64) {
    guard shard.index < shards.count, shards[shard.index].status == .copying,
      shards[shard.index].position.ticket == ticket
    else { return }
    clear(shard.index)
  }

  /// The copies at this group, in ascending order.
  package var copies: [StagedCopy] {
    shards.indices.compactMap { copy(of: ShardID($0)) }
  }

  /// The copy of a shard that another group serves.
  package func copy(of shard: ShardID) -> StagedCopy? {
    guard shard.index < shards.count, shards[shard.index].status == .copying,
      let ticket = shards[shard.index].position.ticket
    else { return nil }
    let state = shards[shard.index]
    return StagedCopy(
      shard: shard, source: state.source, ticket: ticket, cursor: state.position.cursor,
      bytes: state.keys.bytes, keyCount: state.keys.map.count)
  }

  /// Whether a copy of the shard can begin here.
  package func canStage(_ shard: ShardID) -> Bool {
    shard.index < shards.count && !owns(shard) && shards[shard.index].isBlank
  }
}

/// The state of a copy at the group that will own the shard.
package struct StagedCopy: Hashable, Sendable {
  package var shard: ShardID
  package var source: GroupID
  package var ticket: UInt64
  /// Where the copy continues. Only the owner can read the cursor.
  package var cursor: [UInt8]
  /// The size of the copied keys and values in bytes.
  package var bytes: Int
  package var keyCount = 0
}

/// The owner's answer to a group that copies a shard.
package enum CopyAnswer: Hashable, Sendable {
  case part(CopyPart)
  /// Propose ``ShardCommand/lend(_:ticket:)`` first.
  case lend(ticket: UInt64)
  /// Another group serves the shard.
  case elsewhere
  /// There is no lending with this ticket: start the copy again.
  case gone
  /// The shard has only just arrived here.
  case notReady
}

extension ShardPosition {
  /// The ticket if this is the position of a copy.
  var ticket: UInt64? {
    switch self {
    case .copy(let ticket, _), .changes(let ticket, _), .insideCopy(let ticket, _, _, _): ticket
    case .start, .entries, .inside, .sessions, .gone, .end: nil
    }
  }
}
