import KVDataCommands
import KVRDB
import KVRESP
import KVRedisCommands

/// The keys as the steps of one pass would leave an empty store. It predicts the replies that
/// depend only on these steps, as when a value is passed along a chain of keys.
struct WriteModel: Sendable {
  /// A transaction can pass larger values on only a few times, so rounds for each are cheap enough.
  private static let bytesMax = 4 << 20

  private var store = ScratchStore(hasAllKeys: false)

  /// Carries out the next step.
  /// - Returns: its reply; `nil`: it was left out, because it might need too much memory.
  mutating func run(_ command: KeyedCommand) -> RESPReply? {
    let arguments = command.arguments
    var bytes = store.memoryBytes + arguments.argumentBytes
    switch command.description.creation {
    case .range?, .bit?, .fields?: return nil
    case .payload? where arguments.count > 3:
      bytes += RDBPayload.expandedBytes(arguments.bytes[arguments.range(3)])
    default: break
    }
    // At the earliest time, so that no key expires.
    return command.growsData && bytes > Self.bytesMax ? nil : store.run(command, now: 1)
  }
}
