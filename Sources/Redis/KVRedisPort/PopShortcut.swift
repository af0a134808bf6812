import KVBasics
import KVPorts
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests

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

extension RedisPort {
  func takesShortcut(_ client: RedisClient) -> Bool {
    guard client.pipeline.takesElements, !client.state.isFinished,
      client.pops.isPromising(isSupplied: client.pipeline.blocked?.isSupplied ?? false),
      let pop = client.pipeline.firstOpen
    else { return false }
    return pop.popsFirstQueue && !configuration.hasOneOwner(pop)
  }

  /// Lets a pop go on with all its queues, because a write that waits for scripts could not be
  /// withdrawn.
  /// - Returns: `false` if the request is no shortcut.
  package mutating func abandonShortcut(of requester: Requester) -> Bool {
    guard let client = takeWaiting(requester) else { return false }
    let isShortcut = client.pipeline.isShortcut
    clients.putBack(client)
    if isShortcut { finished(requester, [.reply(.nullArray)]) }
    return isShortcut
  }

  /// Takes the reply to the blocking command at this position.
  /// - Returns: `false` if the command must be submitted again, with all its queues.
  func isFinal(_ reply: RESPReply, at place: Int, _ client: RedisClient) -> Bool {
    guard servesOtherGroups || client.pipeline.isShortcut else { return true }
    defer { client.pipeline.isShortcut = false }
    return client.pops.take(
      reply, to: client.pipeline.commands[place], wasShortcut: client.pipeline.isShortcut)
      || settings.bugs.contains(.shortcutsFinal)
  }
}
