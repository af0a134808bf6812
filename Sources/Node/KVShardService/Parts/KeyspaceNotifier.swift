import KVBasics
import KVClerk
import KVRedisCommands
import KVShardCommands

/// Keyspace notifications. Each replica tells its own clients what it has applied, and the leader
/// relays that to the nodes of other groups.
struct KeyspaceNotifier: Sendable {
  /// Those of the node's settings, which apply until clients set others.
  private let initial: KeyNotifications
  private(set) var inForce: KeyNotifications
  /// What clients have set.
  private var letters: String?
  private var version: SharedVersion = .none
  private var others = MessageRelay(for: .notifications)

  init(_ initial: KeyNotifications) {
    self.initial = initial
    inForce = initial
  }

  /// Takes the letters in the replicated state.
  /// - Returns: whether they were set again.
  mutating func follow(_ new: String?, _ newVersion: SharedVersion = .none) -> Bool {
    guard new != letters || new != nil && newVersion != version else { return false }
    (letters, version) = (new, newVersion)
    inForce = new.flatMap { KeyNotifications($0) } ?? initial
    return true
  }

  func messages(for events: [KeyEvent]) -> [ChannelMessage] {
    inForce.areSent ? events.flatMap { inForce.messages(for: $0) } : []
  }

  // Other groups.

  mutating func relay(_ messages: [ChannelMessage]) {
    others.add(.publish(messages), .counts(messages.map { _ in 0 }), for: nil)
  }

  var isWaiting: Bool { others.isWaiting }

  mutating func send(to addresses: [String], _ clerk: inout Clerk, _ now: Moment) {
    _ = others.send(to: addresses, &clerk, now)
  }

  mutating func answered(_ operation: OperationID, _ outcome: ClerkOutcome) {
    _ = others.answered(operation, outcome, bytesMax: 0)
    // Nobody takes them, so they must not pile up.
    _ = others.takeWarnings()
  }
}
