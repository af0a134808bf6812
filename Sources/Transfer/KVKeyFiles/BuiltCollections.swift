import KVArguments
import KVBasics
import KVDataCommands
import KVJSON
import KVKeyspace
import KVRESP
import KVRedisCommands
import KVShardMap

/// Collects the commands of a file that build one collection, such as RPUSH. The collection then
/// replaces the key at once, because a repeated import would otherwise add elements twice.
struct BuiltCollections {
  /// Commands for the deadlines of a hash's fields.
  static let fieldExpiring = ["hexpire", "hpexpire", "hexpireat", "hpexpireat", "hpersist"]
  /// Commands whose repetition changes nothing.
  private static let repeatable = ["hset", "hmset", "hsetex", "sadd", "zadd"] + fieldExpiring
  static let names =
    repeatable + [
      "rpush", "lpush", "xadd", "xclaim", "xgroup create", "xgroup createconsumer", "xsetid",
    ]

  /// Above this size of all arguments, the oldest collections are stored, unless a list or stream
  /// is being built: later commands could not be added to that.
  private static let bytesMax = 3 << 20
  /// The limit in that case, so that one more element still fits into a payload.
  private static let orderedBytesMax = Limits.payloadBytesMax - Limits.valueBytesMax - (8 << 20)

  private var store = ScratchStore()
  /// The size of the arguments for each unfinished collection.
  private var sizes: [[UInt8]: Int] = [:]
  private var bytes = 0
  /// Hashes of the names of stored keys. Later commands must add to these.
  private var stored: Set<UInt64> = []

  static func hash(_ key: [UInt8]) -> UInt64 {
    var hash = StableHash()
    hash.add(key)
    return hash.value
  }

  /// The list or stream to which the latest command added.
  private var orderedKey: [UInt8]?

  /// Whether a list or stream is being built, and the other collections are small.
  private var isOrdered: Bool {
    orderedKey.flatMap { sizes[$0] }.map { bytes - $0 <= Self.bytesMax } ?? false
  }

  var isFull: Bool { bytes > (isOrdered ? Self.orderedBytesMax : Self.bytesMax) }

  func has(_ key: [UInt8]) -> Bool { sizes[key] != nil }

  /// Notes that a RESTORE stores the key, so that later commands add to it.
  mutating func noteStored(_ key: [UInt8]) { stored.insert(Self.hash(key)) }

  /// Whether the key is already stored, so that the command must go to the store.
  func isLate(_ command: KeyedCommand, _ key: [UInt8]) throws(ValueError) -> Bool {
    guard stored.contains(Self.hash(key)) else { return false }
    guard Self.repeatable.contains(command.description.name) else {
      throw ValueError(
        "the commands for one list or stream can have \(Self.orderedBytesMax >> 20) MiB if they "
          + "follow each other; otherwise \(Self.bytesMax >> 20) MiB, and "
          + "\(HeldItems.countMax) other keys between them, and none can follow its RESTORE: "
          + "import an RDB file instead")
    }
    return true
  }

  /// Applies a command to an unfinished collection, or starts one.
  /// - Returns: whether the key still exists.
  mutating func run(
    _ command: KeyedCommand, on key: [UInt8], now: Int64
  ) throws(ValueError) -> Bool {
    let time = UInt64(clamping: now)
    if case .error(let text, _) = store.run(command, now: time) { throw ValueError(reason(text)) }
    let size = command.arguments.argumentBytes
    sizes[key, default: 0] += size
    bytes += size
    orderedKey = Self.repeatable.contains(command.description.name) ? nil : key
    if store.content(of: key, now: time) != nil { return true }
    remove(key)
    return false
  }

  /// Discards the collection, because the next command replaces or deletes the key.
  mutating func remove(_ key: [UInt8]) {
    stored.remove(Self.hash(key))
    guard let size = sizes.removeValue(forKey: key) else { return }
    bytes -= size
    if let command = KeyedCommand([Array("DEL".utf8), key]) { _ = store.run(command, now: 0) }
  }

  /// The command that stores the collection; `nil`: it has expired.
  mutating func take(_ key: [UInt8], now: Int64) throws(ValueError) -> KeyedCommand? {
    let time = UInt64(clamping: now)
    defer { remove(key) }
    guard let deadline = store.content(of: key, now: time)?.marks.deadline else { return nil }
    guard let dump = KeyedCommand([Array("DUMP".utf8), key]),
      case let reply = store.run(dump, now: time), !reply.isError
    else {
      throw ValueError(
        "the commands for the key \(shown(key)) are too long to be stored in steps of "
          + "\(Limits.payloadBytesMax >> 20) MiB: import an RDB file instead")
    }
    // All its fields may have expired.
    guard case .bulk(let payload) = reply else { return nil }
    return KeyedCommand(DumpFormat.restore(key, payload, expiresAt: Int64(clamping: deadline)))
  }
}
