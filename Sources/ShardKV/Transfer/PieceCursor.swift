import KVBasics
import KVKeyspace

/// Where the next piece of a state begins. It names keys, not their numbers, so it keeps its
/// meaning while the state changes between two comparisons.
struct PieceCursor: Sendable {
  /// A shard's entries may take this many times the bytes that it had when its turn began.
  private static let growthMax = 3

  let shard: Int
  private(set) var position = ShardPosition.start
  /// How many more bytes of the shard's entries get their turn in this pass. A queue can grow at
  /// its end faster than it is compared, and would otherwise hold up the later shards for ever.
  private var allowedBytes = 0

  /// The beginning of a shard.
  init(shard: Int) { self.shard = shard }

  /// `nil` if these are not the bytes of ``encoded()``.
  init?(encoded bytes: [UInt8]) {
    var reader = ByteReader(bytes)
    guard let shard = try? reader.count("shard"), let allowed = try? reader.count("bytes"),
      let rest = try? reader.raw(count: reader.remaining, "position"),
      let position = ShardPosition(cursor: rest)
    else { return nil }
    switch position {
    case .start, .entries, .inside, .gone, .sessions: break
    case .copy, .changes, .insideCopy, .end: return nil
    }
    self.shard = shard
    (self.position, allowedBytes) = (position, allowed)
  }

  /// Never empty.
  func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.varint(shard)
    writer.varint(allowedBytes)
    writer.raw(position.cursor)
    return writer.bytes
  }

  /// The cursor after a piece of so many bytes of its shard.
  func advanced(to end: ShardPosition, by bytes: Int, in state: Shard) -> PieceCursor {
    if end == .end { return PieceCursor(shard: shard + 1) }
    let allowed = position == .start ? Self.growthMax * state.snapshotBytes : allowedBytes
    var next = self
    (next.position, next.allowedBytes) = (end, max(0, allowed - bytes))
    return next
  }

  /// Where a range begins in a shard that may have changed since the last one ended here.
  func resumed(in state: Shard) -> PieceCursor {
    var next = self
    switch position {
    case .entries, .inside: if allowedBytes == 0 { next.position = .sessions(after: nil) }
    case .gone: if state.keys.lending == nil { next.position = .sessions(after: nil) }
    default: break
    }
    return next
  }
}
