import KVBasics
import KVShardCommands

/// Consecutive chunks of a shard in one answer. This makes copies fast over a slow network, and
/// keeps entries of the log small.
package struct CopyPart: Hashable, Sendable {
  package struct Chunk: Hashable, Sendable {
    /// The chunk for ``ShardCommand/installChunk(_:left:bytes:)``.
    package var bytes: [UInt8]
    /// Where the next chunk begins.
    package var next: [UInt8]

    package init(bytes: [UInt8], next: [UInt8]) {
      self.bytes = bytes
      self.next = next
    }
  }

  private static let version: UInt8 = 1

  /// The size of all keys and values of the shard at its owner, in bytes.
  package var bytes: Int
  /// Whether the copy is complete with these chunks.
  package var isWhole: Bool
  /// Whether clients leave the owner no time, so that the copy should be slow.
  package var isBusy = false
  /// Whether a long value has changed again while it was sent. If that goes on, the copy never
  /// becomes complete.
  package var repeatsValue = false
  package var chunks: [Chunk]

  package init(bytes: Int, isWhole: Bool, chunks: [Chunk]) {
    self.bytes = bytes
    self.isWhole = isWhole
    self.chunks = chunks
  }

  package func encoded() -> [UInt8] {
    var writer = ByteWriter(
      reserving: chunks.reduce(32) { $0 + $1.bytes.count + $1.next.count + 10 })
    writer.u8(Self.version)
    writer.varint(bytes)
    writer.u8((isWhole ? 1 : 0) | (isBusy ? 2 : 0) | (repeatsValue ? 4 : 0))
    writer.varint(chunks.count)
    for chunk in chunks {
      writer.blob(chunk.bytes)
      writer.blob(chunk.next)
    }
    return writer.bytes
  }

  package init(encoded: [UInt8]) throws(ByteError) {
    var reader = ByteReader(encoded)
    guard try reader.u8("version of a copy") == Self.version else {
      throw .malformed(field: "version of a copy", offset: 0)
    }
    bytes = try reader.count("bytes of the shard")
    let flags = try reader.u8("state of the copy")
    isWhole = flags & 1 == 1
    isBusy = flags & 2 == 2
    repeatsValue = flags & 4 == 4
    chunks = []
    for _ in 0..<(try reader.count("number of chunks", limit: reader.remaining)) {
      chunks.append(Chunk(bytes: try reader.blob("chunk"), next: try reader.blob("cursor")))
    }
    try reader.finish("copy")
  }
}
