import KVRedisCommands
import KVStoreRequests

/// Whether a tracking client needs the keys that its scripts read without declaring them.
struct ScriptReads: Sendable {
  /// Whether the scripts of its pipeline may read keys that it will cache.
  var areTracked = false
  /// ``KeyTracking/changeCount`` when its present request began, if that asks for ``ReturnedKeys``.
  var askedAt: UInt64?

  @inline(__always)
  var isAsking: Bool { askedAt != nil }
}

extension StoreRequest {
  /// The same request with ``ReturnedKeys/request`` at its end.
  var askingForKeys: StoreRequest {
    guard let question = ReturnedKeys.request else { return self }
    switch self {
    case .commands(var commands):
      commands.append(question)
      return .commands(commands)
    case .multiExec(let transaction):
      var commands = transaction.commands
      commands.append(question)
      return .multiExec(Transaction(conditions: transaction.conditions, commands: commands))
    default: return self
    }
  }
}
