import KVBackup
import KVBasics
import KVJSON
import KVKeyspace
import KVRDB
import KVSavedShards
import KVShardMap

/// Turns the records of a full backup into the keys of an export, which has no namespaces.
package struct RecordKeys {
  /// The last key, to which more parts may belong.
  private var open: BackupEntry?
  private var openBytes = 0
  /// How many elements have arrived for it.
  private var openElements = 0

  package init() {}

  /// Takes a piece of a shard, and returns the keys that are complete. Throws if it is damaged.
  /// - Parameter clock: the time of the shard, in milliseconds since 1970.
  package mutating func take(_ records: [UInt8], isLast: Bool, clock: UInt64) throws(Failure)
    -> [StoredKey]
  {
    var reader = ByteReader(records)
    var keys: [StoredKey] = []
    while !reader.isAtEnd {
      switch try? BackupRecord(from: &reader) {
      case .entry(let entry):
        if let key = try close(at: clock) { keys.append(key) }
        (open, openBytes) = (entry, entry.value.count)
        openElements = entry.kind == .string ? 0 : Self.elements(in: entry.value)
      case .more(let key, let part) where key == open?.key:
        openBytes += part.count
        openElements += Self.elements(in: part)
        if openBytes <= Self.bytesMax { open?.more.append(part) }
      default: throw Failure(.damagedData, "a node has sent an invalid record")
      }
    }
    if isLast, let key = try close(at: clock) { keys.append(key) }
    return keys
  }

  /// Parts are somewhat longer than the form of DUMP, which decides whether `import` takes a key.
  private static let bytesMax = 4 * Limits.commandBytesMax

  private static func elements(in part: [UInt8]) -> Int {
    part.withUnsafeBytes { ShardDigest.elements(inPart: $0) }
  }

  private mutating func close(at clock: UInt64) throws(Failure) -> StoredKey? {
    guard let entry = open.take(), entry.kind != .namespace else { return nil }
    var key = StoredKey(key: entry.key)
    if entry.deadline > 0 { key.expiresAt = Int64(clamping: entry.deadline) }
    if entry.kind == .string {
      key.value = entry.value
    } else if openBytes > Self.bytesMax {
      key.isTooLarge = true
    } else {
      guard var value = RDBValue(entry.kind, first: entry.value, more: entry.more),
        value.savedElements == openElements
      else {
        throw Failure(.damagedData, "a node has sent an invalid value of \(shown(entry.key))")
      }
      if case .hash(let fields) = value {
        value = .hash(fields.filter { $0.deadline == 0 || $0.deadline >= clock })
        if value.isEmpty { return nil }
      }
      key.collection = value
      key.isTooLarge = !entry.more.isEmpty && RDBPayload.bytes(value).count > Limits.commandBytesMax
    }
    return key
  }
}

extension RDBValue {
  /// The number of elements as a ``ShardDigest`` counts them.
  fileprivate var savedElements: Int {
    switch self {
    case .string: 0
    case .list(let elements), .set(let elements): elements.count
    case .sortedSet(let members): members.count
    case .hash(let fields): fields.count + fields.count { $0.deadline != 0 }
    case .stream(let stream):
      stream.groups.reduce(stream.entries.count) { $0 + 1 + $1.consumers.count + $1.pending.count }
    }
  }
}
