import KVRESP
import KVRedisCommands

/// Decides when a client's blocking pop over several groups first tries only its first queue. If
/// that has elements, the others do not matter, and no transaction is needed.
struct PopShortcut: Sendable {
  private static let streakMin: UInt8 = 2

  /// How many of the latest pops in a row have taken from their first queue.
  private var streak: UInt8 = 0
  /// Whether the latest attempt has found nothing, and whether that one was a shortcut.
  private var miss: (isRecent: Bool, wasShortcut: Bool) = (false, false)

  /// - Parameter isSupplied: whether the client has waited, and a queue has got elements.
  func isPromising(isSupplied: Bool) -> Bool {
    streak >= Self.streakMin && (!miss.isRecent || isSupplied && !miss.wasShortcut)
  }

  /// - Returns: whether this is the reply to the whole command.
  mutating func take(_ reply: RESPReply, to pop: KeyedCommand, wasShortcut: Bool) -> Bool {
    guard case .array(let parts) = reply, case .bulk(let name)? = parts.first else {
      miss = (true, wasShortcut)
      return !wasShortcut
    }
    // The name lacks the prefix of the database.
    let isFirst = wasShortcut || pop.keys[0].suffix(name.count) == name[...]
    (streak, miss) = (isFirst ? min(streak + 1, Self.streakMin) : 0, (false, false))
    return true
  }
}
