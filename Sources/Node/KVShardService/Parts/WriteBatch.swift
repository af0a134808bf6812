import KVBasics
import KVPorts
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVStoreRequests

/// The writes of several clients in one turn. They share one entry of the log, because each entry
/// costs about as much to write, send and apply as a command in it.
struct WriteBatch: Sendable {
  private var commands = EncodedCommands()
  private var first: Requester?
  /// The clients after the first one.
  private var others: [CommandShare] = []
  /// How many the last entry had.
  private var usualCount = 0

  private static let commandsMax = 256
  private static let bytesMax = 64 << 10
  /// Larger requests do not become cheaper in a shared entry.
  private static let shareBytesMax = 8 << 10
  /// How many commands that return values a client may have in a shared entry.
  private static let valuesMax = 64

  /// Whether the request is small enough to gain from a shared entry.
  static func isShort(_ request: StoreRequest) -> Bool {
    if case .commands(let list) = request { list.argumentBytes <= shareBytesMax } else { false }
  }

  /// Adds a request; `false`: it belongs in another entry. The space for answers in an entry is
  /// limited, and what finds none must be requested again. So commands that return values do not
  /// share an entry with others.
  mutating func add(
    _ request: StoreRequest, of requester: Requester, returningValues: Bool = false
  ) -> Bool {
    guard case .commands(let list) = request, !list.runsScript, list.isTouching,
      returningValues ? list.count <= Self.valuesMax : list.repliesBriefly,
      list.argumentBytes <= Self.shareBytesMax
    else { return false }
    append(list, of: requester)
    return true
  }

  /// Adds these commands, whatever their size and answers.
  mutating func append(_ list: KeyedCommands, of requester: Requester) {
    commands.add(list)
    note(requester, list.count)
  }

  private mutating func note(_ requester: Requester, _ count: Int) {
    if first == nil {
      first = requester
    } else {
      if others.isEmpty { others.reserveCapacity(usualCount) }
      others.append(CommandShare(requester: requester, commands: count))
    }
  }

  var isEmpty: Bool { if case nil = first { true } else { false } }

  var isFull: Bool {
    commands.count >= Self.commandsMax || commands.byteCount >= Self.bytesMax
  }

  /// Returns the entry for everything that was added, for a group of this feature level, and starts
  /// a new one; `nil`: nothing was added.
  mutating func take(_ level: FeatureLevel) -> ProposedWrite? {
    guard let requester = first else { return nil }
    defer {
      commands.removeAll()
      first = nil
      (usualCount, others) = (others.count, [])
    }
    return ProposedWrite(commands.entry(level), for: requester, others: others)
  }
}
