import KeyFiles
import Backup
import Basics
import Daemon
import Glibc
import ShardKV
import ShardMap

/// Identifies a restore by its source, target and options, so that it can continue after an
/// interruption.
struct RestoreName: Hashable {
  var backup: BackupID
  var cluster: ClusterID
  /// `nil`: all keys, into an empty cluster.
  var prefix: [UInt8]?
  var isReplacing: Bool
  /// `nil`: all shards.
  var shards: Set<Int>? = nil

  var fileName: String {
    var hash = StableHash()
    for number in [
      backup.rawValue, cluster.rawValue, isReplacing ? 1 : 0, prefix == nil ? 0 : 1,
    ] { hash.add(number) }
    hash.add(prefix ?? [])
    for shard in (shards ?? []).sorted() { hash.add(UInt64(shard)) }
    return "restore-" + String(hash.value, radix: 16)
  }
}

/// The progress of a restore, in a file outside of the backup, which may be read-only.
struct RestoreProgress {
  let path: String

  /// - Parameter folder: `nil`: ``stateFolder(_:)``.
  init(_ name: RestoreName, in folder: String?) throws(Failure) {
    path = try Self.makeFolder(folder) + "/" + name.fileName
  }

  /// Returns the folder for progress files, which is created if necessary.
  static func makeFolder(_ folder: String?) throws(Failure) -> String {
    let environment = processEnvironment()
    let parent: String
    if let folder {
      parent = folder
    } else if let state = stateFolder(environment) {
      parent = state
    } else {
      throw Failure(
        .usage,
        "neither HOME nor XDG_STATE_HOME is set: name a folder for the progress file with "
          + "--progress DIR")
    }
    var made = ""
    for part in parent.split(separator: "/", omittingEmptySubsequences: false) {
      made += part + "/"
      if part.isEmpty || mkdir(made, 0o777) == 0 || errno == EEXIST { continue }
      throw Failure(
        .inputOutput,
        "cannot create \(made): \(String(cString: strerror(errno))). Name another folder for the "
          + "progress file with --progress DIR")
    }
    return parent
  }

  /// The progress of each shard; `nil`: there is no file, or it is damaged.
  func read(shardCount: Int) -> [ShardRestore]? {
    guard let file = try? OpenFile(path, fault: path),
      let bytes = try? file.read(at: 0, count: Self.bytesMax, fault: path)
    else { return nil }
    return Self.decode(bytes, shardCount: shardCount)
  }

  func write(_ states: [ShardRestore]) throws(Failure) {
    let file = try WholeFile(path)
    try file.write(Self.encode(states))
    try file.finish()
  }

  /// Deletes the file after a complete restore.
  func remove() { unlink(path) }

  // File format.

  private static let magic = Array("shardkv-cli restore 1\n".utf8)
  private static let bytesMax = 1 << 20

  static func encode(_ states: [ShardRestore]) -> [UInt8] {
    var writer = ByteWriter()
    writer.raw(magic)
    writer.varint(states.count)
    for state in states {
      state.ticket.write(into: &writer)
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
    guard try reader.raw(count: magic.count, "kind of file") == magic,
      try reader.count("shards") == shardCount
    else { return nil }
    var states: [ShardRestore] = []
    for _ in 0..<shardCount {
      var state = ShardRestore(ticket: try RestoreTicket(from: &reader))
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
