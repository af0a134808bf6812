import KVRESP
import KVRedisCommands
import KVStoreRequests

/// The read that a client waits for.
package enum ReadQuestion: Sendable {
  case store(StoreRequest)
  /// Commands whose answers can be written together in this version of the protocol: see
  /// ``RedisPort/answer(_:written:)``.
  case commands(KeyedCommands, RESPVersion)
  /// A command on the slots of this node itself.
  indirect case slots(KeyspaceCommand)

  /// `nil`: it consists of something else.
  package var commands: KeyedCommands? {
    switch self {
    case .store(let request): request.keyedCommands
    case .commands(let commands, _): commands
    case .slots: nil
    }
  }

  @inline(__always)
  package var scansKeys: Bool {
    if case .commands(let commands, _) = self { return commands.scansKeys }
    return commands?.scansKeys == true
  }

  package var keys: [[UInt8]] {
    switch self {
    case .store(let request): request.keys
    case .commands(let commands, _): commands.flatMap(\.keys)
    case .slots: []
    }
  }
}
