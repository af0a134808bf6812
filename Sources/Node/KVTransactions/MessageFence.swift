import KVBasics
import KVStoreRequests

/// Keeps the order of messages that scripts on the same keys publish in different groups. A key
/// passes to another group's script when its lock is granted or released. Those steps wait until
/// all nodes have the messages that this leader has sent before.
struct MessageFence: Sendable {
  /// The numbers of the oldest and the newest batch of messages that is still on its way.
  private var unconfirmed: ClosedRange<UInt64>?
  private var held = Queue<(after: UInt64, action: TransactionAction)>()
  /// The actions that need not wait any longer.
  var released = Queue<TransactionAction>()

  /// Keeps an action if it must wait.
  /// - Returns: whether it does.
  mutating func holds(_ action: TransactionAction) -> Bool {
    guard let newest = unconfirmed?.upperBound else { return false }
    switch action {
    case .send(_, _, _, .resolve): held.append((newest, action))
    case .answer(let coordinator, .result(.prepared)) where coordinator.origin != .coordinator:
      held.append((newest, action))
    default: return false
    }
    return true
  }

  /// Takes the batches that are on their way now; `nil`: none.
  mutating func note(unconfirmed batches: ClosedRange<UInt64>?) {
    unconfirmed = batches
    while let (after, action) = held.first, after < batches?.lowerBound ?? .max {
      released.append(action)
      _ = held.popFirst()
    }
  }
}
