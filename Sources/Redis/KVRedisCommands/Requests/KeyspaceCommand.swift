import KVRESP
import KVShardMap

/// A command on all keys of all shards, or of one slot, instead of on named keys.
package enum KeyspaceCommand: Hashable, Sendable {
  /// KEYS.
  case matching([UInt8])
  case scan(ScanOptions)
  /// DBSIZE.
  case count
  /// RANDOMKEY.
  case anyKey
  /// FLUSHDB, or FLUSHALL for all databases.
  case flush(isAll: Bool)
  /// SWAPDB.
  case swap(Int, Int)
  /// CLUSTER COUNTKEYSINSLOT.
  case countInSlot(Int)
  /// CLUSTER GETKEYSINSLOT with at most so many keys.
  case inSlot(Int, limit: Int64)
  case statistics(SlotStatisticsQuery)
  /// A subcommand of SCRIPT, which each group carries out.
  case scripts(ScriptCommand)
  /// FUNCTION STATS.
  case functionCounts
  /// CONFIG SET notify-keyspace-events, which each group remembers.
  case notify(KeyNotifications)

  package var isWrite: Bool {
    switch self {
    case .flush, .notify, .swap: true
    case .scripts(let command): command.isWrite
    case .matching, .scan, .count, .anyKey, .countInSlot, .inSlot, .statistics,
      .functionCounts:
      false
    }
  }

  /// FLUSHALL and FLUSHDB.
  static func flush(_ arguments: RESPRequest, isAll: Bool) throws(CommandError) -> Self {
    guard
      arguments.count == 1
        || arguments.count == 2 && ["sync", "async"].contains(option(arguments[1]))
    else { throw .syntax }
    return .flush(isAll: isAll)
  }

  /// SWAPDB.
  static func swap(_ arguments: RESPRequest) throws(CommandError) -> Self {
    func number(_ place: Int, _ word: String) throws(CommandError) -> Int {
      guard let number = strictInteger(arguments[place]), let short = Int32(exactly: number) else {
        throw CommandError("ERR invalid \(word) DB index")
      }
      guard 0..<DatabaseNames.count ~= Int(short) else {
        throw CommandError("ERR DB index is out of range")
      }
      return Int(short)
    }
    return .swap(try number(1, "first"), try number(2, "second"))
  }

  /// CLUSTER COUNTKEYSINSLOT.
  static func countInSlot(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard let slot = slot(try integer(arguments[2])) else { throw CommandError("ERR Invalid slot") }
    return .countInSlot(slot)
  }

  /// CLUSTER GETKEYSINSLOT.
  static func inSlot(_ arguments: RESPRequest) throws(CommandError) -> Self {
    let (number, limit) = (try integer(arguments[2]), try integer(arguments[3]))
    guard let slot = slot(number), limit >= 0 else {
      throw CommandError("ERR Invalid slot or number of keys")
    }
    return .inSlot(slot, limit: limit)
  }

  /// CONFIG SET notify-keyspace-events.
  static func notify(_ arguments: RESPRequest) throws(CommandError) -> Self {
    guard let letters = KeyNotifications(String(decoding: arguments[3], as: UTF8.self)) else {
      throw CommandError(
        "ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - Invalid "
          + "event class character. Use 'Ag$lshzxeKEtmdn'.")
    }
    return .notify(letters)
  }
}

extension KeyspaceCommand {
  package static func setsNotifications(_ arguments: RESPRequest) -> Bool {
    arguments.count == 4 && option(arguments[2]) == "notify-keyspace-events"
  }
}

/// The slot with this number; `nil` if there is none.
func slot(_ number: Int64) -> Int? {
  number >= 0 && number < Int64(ShardLayout.slotCount) ? Int(number) : nil
}
