import KVBasics
import KVShardMap

// The parts that commands in the log of a shard group have in common.

extension ByteWriter {
  /// The beginning of an entry that names the feature level that it needs.
  mutating func leveledVersion(_ rules: FeatureLevel) {
    u8(ShardCommand.leveledVersion)
    u8(max(.leveledFormats, rules).rawValue)
  }

  /// - Parameter isLeveled: whether the entry also names its database, which is 0.
  mutating func dialect(_ isLeveled: Bool, isTouching: Bool = true) {
    u8(isTouching ? ShardCommand.dialect : ShardCommand.untouchedDialect)
    if isLeveled { varint(0) }
  }

  mutating func migration(_ tag: UInt8, _ shard: ShardID, _ left: ConfigNumber) {
    u8(tag)
    shardID(shard)
    configNumber(left)
  }

  /// Writes what happens to shards whose source was given up.
  mutating func withoutSource(_ command: ShardCommand) {
    typealias Tag = ShardCommand.Tag
    switch command {
    case .adoptKeeping(let configuration, let shards):
      u8(Tag.adoptKeeping.rawValue)
      self.configuration(configuration)
      varint(shards.count)
      for shard in shards { shardID(shard) }
    case .startEmpty(let shard, let left): migration(Tag.startEmpty.rawValue, shard, left)
    case .reroute(let shard, let left, let source, let since):
      migration(Tag.reroute.rawValue, shard, left)
      groupID(source)
      configNumber(since)
    default: invariant(false, "\(command) has a source")
    }
  }

  mutating func shards(_ tag: UInt8, _ shards: Range<Int>) {
    u8(tag)
    varint(shards.lowerBound)
    varint(shards.upperBound)
  }

  mutating func copy(_ tag: UInt8, _ shard: ShardID, _ ticket: UInt64) {
    u8(tag)
    shardID(shard)
    u64(ticket)
  }
}

extension ByteReader {
  mutating func withoutSource(
    _ tag: ShardCommand.Tag
  ) throws(ByteError) -> ShardCommand {
    if tag == .adoptKeeping {
      let configuration = try configuration()
      var shards: [ShardID] = []
      for _ in 0..<(try count("number of shards", limit: remaining)) {
        shards.append(try shardID("shard"))
      }
      return .adoptKeeping(configuration, shards)
    }
    let (shard, left) = (try shardID("shard"), try configNumber("fence"))
    if tag == .startEmpty { return .startEmpty(shard, left: left) }
    return .reroute(
      shard, left: left, to: try groupID("source"), since: try configNumber("fence of the source"))
  }

  /// Reads a command that begins or ends the copy of a shard.
  mutating func copy(_ tag: ShardCommand.Tag) throws(ByteError) -> ShardCommand {
    let (shard, ticket) = (try shardID("shard"), try u64("ticket"))
    return switch tag {
    case .lend: .lend(shard, ticket: ticket)
    case .endLending: .endLending(shard, ticket: ticket)
    case .stage: .stage(shard, from: try groupID("source"), ticket: ticket)
    default: .unstage(shard, ticket: ticket)
    }
  }

  mutating func shards() throws(ByteError) -> Range<Int> {
    let start = try count("first shard", limit: ShardLayout.shardCountMax)
    let end = try count("last shard", limit: ShardLayout.shardCountMax)
    guard start <= end else { throw .malformed(field: "shards", offset: offset) }
    return start..<end
  }
}
