import KVBasics
import KVKeyFiles
import KVShardCommands

/// Where a restore records how far it has got.
package protocol RestoreProgress {
  /// Its name in messages.
  var path: String { get }
  /// `nil`: there is nothing.
  func read() -> [UInt8]?
  /// Replaces the content in one step.
  func write(_ bytes: [UInt8]) throws(Failure)
  func remove()
}

extension RestoreProgress {
  /// The progress of each shard; `nil`: there is none, or it is damaged.
  func load(shardCount: Int) -> [ShardRestore]? {
    read().flatMap { ProgressFormat.decode($0, shardCount: shardCount) }
  }

  func save(_ states: [ShardRestore]) throws(Failure) { try write(ProgressFormat.encode(states)) }
}

/// The progress of a restore as bytes. Format 2 adds the ids of a tracked restore.
enum ProgressFormat {
  private static func magic(isTracked: Bool) -> [UInt8] {
    Array("shardkv-cli restore \(isTracked ? 2 : 1)\n".utf8)
  }

  static func encode(_ states: [ShardRestore]) -> [UInt8] {
    var writer = ByteWriter()
    writer.raw(magic(isTracked: states.first?.id != nil))
    writer.varint(states.count)
    for state in states {
      state.ticket.write(into: &writer)
      if let id = state.id { writer.u64(id) }
      writer.varint(state.done)
      writer.varint(state.totals.stored)
      writer.varint(state.totals.kept)
      writer.varint(state.totals.expired)
    }
    var hash = StableHash()
    hash.add(writer.bytes)
    writer.u64(hash.value)
    return writer.bytes
  }

  static func decode(_ bytes: [UInt8], shardCount: Int) -> [ShardRestore]? {
    let body = bytes.count - 8
    guard body >= 0 else { return nil }
    var hash = StableHash()
    hash.add(Array(bytes[..<body]))
    var end = ByteReader(bytes, in: body..<bytes.count)
    guard (try? end.u64("checksum")) == hash.value else { return nil }
    var reader = ByteReader(bytes, in: 0..<body)
    return try? states(&reader, shardCount: shardCount)
  }

  private static func states(
    _ reader: inout ByteReader, shardCount: Int
  ) throws(ByteError) -> [ShardRestore]? {
    let isTracked = reader.bytes.starts(with: Self.magic(isTracked: true))
    let magic = Self.magic(isTracked: isTracked)
    guard try reader.raw(count: magic.count, "kind of file") == magic,
      try reader.count("shards") == shardCount
    else { return nil }
    var states: [ShardRestore] = []
    for _ in 0..<shardCount {
      var state = ShardRestore(
        ticket: try RestoreTicket(from: &reader), id: isTracked ? try reader.u64("id") : nil)
      state.done = try reader.varint("entries")
      state.totals.stored = try reader.count("stored keys")
      state.totals.kept = try reader.count("kept keys")
      state.totals.expired = try reader.count("expired keys")
      states.append(state)
    }
    try reader.finish("progress")
    return states
  }
}
