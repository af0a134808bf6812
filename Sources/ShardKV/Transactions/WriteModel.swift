import KVDataCommands
import KVRDB
import KVRESP
import KVRedisCommands

/// The keys as the steps of one pass would leave an empty store. It predicts the replies that
/// depend only on these steps, as when a value is passed along a chain of keys.
struct WriteModel: Sendable {
  /// A transaction can pass larger values on only a few times, so rounds for each are cheap enough.
  private static let bytesMax = 4 << 20

  /// The elements that a list had before the pass. They lie behind those that were pushed since.
  private struct OlderElements {
    var count: Int64
    /// Whether the latest push was at the left end; `nil`: there was none.
    var isPushedLeft: Bool?
  }

  private var store = ScratchStore(hasAllKeys: false)
  private var older: [[UInt8]: OlderElements] = [:]
  private let time: UInt64

  /// - Parameter time: that of the transaction, in milliseconds since 1970.
  init(time: UInt64) { self.time = time }

  /// Takes the real reply to the latest step. A move asks for the length of its target first.
  mutating func learn(_ reply: RESPReply, to command: KeyedCommand) {
    guard command.description.name == "llen", case .integer(let length) = reply,
      older[command.arguments[1]] == nil
    else { return }
    older[command.arguments[1]] = OlderElements(count: length)
  }

  /// Carries out the next step.
  /// - Returns: its reply; `nil`: it was left out, because it concerns an older element, or might
  ///   need too much memory.
  mutating func run(_ command: KeyedCommand) -> RESPReply? {
    if !older.isEmpty, reachesOlderElement(command) { return nil }
    let arguments = command.arguments
    var bytes = store.memoryBytes + arguments.argumentBytes
    switch command.description.creation {
    case .range?, .bit?, .fields?: return nil
    case .payload? where arguments.count > 3:
      bytes += RDBPayload.expandedBytes(arguments.bytes[arguments.range(3)])
    default: break
    }
    return command.growsData && bytes > Self.bytesMax ? nil : store.run(command, now: time)
  }

  /// Follows the steps of moves between lists.
  private mutating func reachesOlderElement(_ command: KeyedCommand) -> Bool {
    guard let key = command.keys.first, let elements = older[key], elements.count > 0 else {
      return false
    }
    let name = command.description.name
    let isLeft: Bool
    switch name {
    case "lpush", "rpush":
      older[key]?.isPushedLeft = name == "lpush"
      return false
    case "lpop", "rpop": isLeft = name == "lpop"
    case "lindex": isLeft = command.arguments.isWord("0", at: 2)
    default: return false
    }
    if elements.isPushedLeft == isLeft, store.revision(of: key, now: time) != nil { return false }
    if command.isWrite { older[key]?.count -= 1 }
    return true
  }
}
