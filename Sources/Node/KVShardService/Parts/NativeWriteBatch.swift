import KVBasics
import KVPorts
import KVShardCommands
import KVStoreRequests
import ShardKV

/// The writes of native clients in one turn, which share an entry of the log as those in a
/// ``WriteBatch`` do.
struct NativeWriteBatch: Sendable {
  private static let countMax = 256
  private static let bytesMax = 64 << 10
  /// Larger writes do not become cheaper in a shared entry.
  private static let shareBytesMax = 8 << 10

  /// The entry that each write would have alone.
  private var entries: [[UInt8]] = []
  private var bytes = 0
  private var first: Requester?
  private var others: [CommandShare] = []

  var isEmpty: Bool { entries.isEmpty }
  var isFull: Bool { entries.count >= Self.countMax || bytes >= Self.bytesMax }

  /// Adds a write; `false`: it needs an entry of its own.
  mutating func add(_ entry: [UInt8], of requester: Requester, _ level: FeatureLevel) -> Bool {
    guard level.sharesNativeWrites, entry.count <= Self.shareBytesMax else { return false }
    if entries.isEmpty {
      first = requester
    } else {
      others.append(CommandShare(requester: requester, commands: 1))
    }
    entries.append(entry)
    bytes += entry.count
    return true
  }

  /// Returns the entry for everything that was added, and starts a new one; `nil`: nothing was.
  mutating func take(_ level: FeatureLevel) -> ProposedWrite? {
    guard let requester = first else { return nil }
    let payload =
      others.isEmpty ? entries[0] : ShardCommand.join(writes: entries, rules: level)
    defer {
      entries.removeAll(keepingUpTo: Self.countMax)
      (bytes, first, others) = (0, nil, [])
    }
    return ProposedWrite(payload, for: requester, others: others)
  }
}
