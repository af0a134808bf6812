import KVACL
import KVAccess
import KVRedisCommands
import KVStoreRequests

/// What rules mean for a client after its requests were admitted.
extension RedisClient {
  var permissions: Permissions? { session.login?.permissions }

  /// The result of KEYS or SCAN without the keys that the user may not read.
  func visible(_ result: StoreResult) -> StoreResult {
    guard let permissions else { return result }
    let shows = { [database = pipeline.database] in permissions.shows(key: $0, database: database) }
    return switch result {
    case .keys(let keys): .keys(keys?.filter(shows))
    case .scanned(let keys, let next): .scanned(keys.filter(shows), next: next)
    case .scannedFrom(let keys, let next): .scannedFrom(keys.filter(shows), next: next)
    default: result
    }
  }

  /// The answer to PUBSUB without the channels that the user may not use.
  func visible(_ answer: MessageAnswer, to command: MessageCommand) -> MessageAnswer {
    guard let permissions else { return answer }
    func shows(_ name: [UInt8]) -> Bool {
      let channel = Subscription(kind: .channel, name: name)
      let namesKey = name.starts(with: "__keyspace@".utf8)
      return permissions.allows(channel)
        && (!namesKey || permissions.shows(ChannelMessage(channel: channel, text: [])))
    }
    return switch (command, answer) {
    case (.names, .names(let names)): .names(names?.filter(shows))
    case (.counts(_, let names), .counts(let counts)):
      .counts(zip(names, counts).map { shows($0) ? $1 : 0 })
    default: answer
    }
  }

  /// The changed keys, by their stored names, of which a broadcast may tell the user.
  func visible(changes keys: [[UInt8]]) -> [[UInt8]] {
    guard let permissions else { return keys }
    return keys.filter { stored in
      let (database, key) = DatabaseNames.split(stored)
      return permissions.announces(key: key, database: database)
    }
  }

  var mayMonitor: Bool {
    permissions.map { $0.denial(of: "monitor") == nil } ?? (session.login?.right == .administer)
  }

  /// Whether new rules allow what the client may go on with for any time: MONITOR, its
  /// subscriptions, and a blocking command with the requests behind it.
  var keepsPermissions: Bool {
    guard let permissions else { return true }
    if session.isMonitor, !mayMonitor { return false }
    guard subscriptions?.names.all.allSatisfy(permissions.allows) ?? true else { return false }
    return !pipeline.commands.isBlocking
      || pipeline.tail == nil && permissions.denial(of: pipeline.commands, if: []) == nil
  }
}
