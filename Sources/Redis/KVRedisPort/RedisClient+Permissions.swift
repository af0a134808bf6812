import KVACL
import KVAccess
import KVRESP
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

  /// The reply to PUBSUB, without the channels that the user may not use.
  func reply(_ answer: MessageAnswer, to command: MessageCommand) -> RESPReply {
    answer.reply(to: command) { permissions?.shows(channel: $0) ?? true }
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

  /// Whether a new login allows what only the end of the connection can stop: MONITOR, the file of
  /// SYNC, and the subscriptions.
  var keepsPermissions: Bool {
    if session.isMonitor, !mayMonitor { return false }
    if case .transfer? = pipeline.tail, let tailRequest, session.refusal(of: tailRequest) != nil {
      return false
    }
    guard let permissions else { return true }
    return subscriptions?.names.all.allSatisfy(permissions.allows) ?? true
  }

  /// The error if a new login forbids the command for which it waits; `nil`: it may wait on.
  func refusalToWait(_ clients: inout RedisConnections) -> RESPReply? {
    guard interruptions.contains(.newLogin), let command = pipeline.firstOpen,
      let error = session.refusal(of: command)
    else { return nil }
    clients.noteDenials(of: self)
    return .error(error.text)
  }

  /// Answers the open commands that a new login forbids, and gives the scripts its rules.
  /// - Returns: whether it forbids any.
  func refuseForbiddenCommands() -> Bool {
    let before = pipeline.openCount
    for place in pipeline.openPlaces {
      guard let error = session.refusal(of: pipeline.commands[place]) else { continue }
      pipeline.setReply(.error(error.text), at: place)
    }
    if pipeline.commands.runsScript { pipeline.replaceEach { $0.running(as: permissions) } }
    return pipeline.openCount < before
  }

  /// The same for the request at the end of the pipeline.
  /// - Returns: its error; `nil`: it is allowed.
  func refusalOfTail() -> CommandError? {
    guard case .commit(let all)? = pipeline.tail else {
      // A command on all keys that has changed some is finished.
      guard let tailRequest, pipeline.sweep?.hasEffect != true else { return nil }
      return session.refusal(of: tailRequest)
    }
    // The later transactions are checked when the session gets them.
    let transaction = merged.take()?.first ?? all
    for command in transaction.commands {
      if let error = session.refusal(of: command) { return error.discardingTransaction }
    }
    let commands = transaction.commands.map { $0.running(as: permissions) }
    pipeline.tail = .commit(Transaction(conditions: transaction.conditions, commands: commands))
    return nil
  }
}
