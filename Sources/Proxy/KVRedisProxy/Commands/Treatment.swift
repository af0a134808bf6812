/// How the proxy handles a command.
enum Treatment: UInt8, Sendable {
  /// Forwarded to the node that has the slot of the keys, or, without keys, to any master.
  case passed
  /// Divided into one command per slot, whose answers are combined.
  case parted
  /// Forwarded to all masters, or to all nodes.
  case toAll
  case scan
  /// Answered by the proxy, like everything that concerns the connection.
  case own
  case multi, exec, discard, watch, unwatch
  /// Blocks its connection until it is answered.
  case blocking
  case subscribe, unsubscribe
  /// Depends on the subcommand.
  case container
  /// The slot is an argument.
  case slotQuestion
  case wait
  /// Ends the blocking command of another client.
  case unblock
  /// Allowed only with ``RedisProxySettings/allowsAdmin`` or the right of a user.
  case admin
  case refused

  init(of command: ProxyCommand) {
    if let known = Self.known[command.name] {
      self = known
    } else if command.container == "sentinel" {
      // The leader's address would make clients bypass the proxy.
      self = .refused
    } else if command.container == "client" || command.container == "cluster" {
      self = command.flags.contains(.admin) && command.container == "cluster" ? .refused : .own
    } else if command.flags.contains(.admin) {
      self = .admin
    } else if command.flags.contains(.blocking) {
      self = .blocking
    } else {
      self = command.isForAll ? .toAll : .passed
    }
  }

  private static let known: [String: Treatment] = {
    var result: [String: Treatment] = [:]
    let groups: [(Treatment, String)] = [
      (.parted, "mget mset del unlink exists touch"),
      (.own, "hello auth select reset quit echo ping readonly readwrite asking time info role"),
      (.multi, "multi"), (.exec, "exec"), (.discard, "discard"), (.watch, "watch"),
      (.unwatch, "unwatch"), (.scan, "scan"), (.wait, "wait waitaof"),
      (.unblock, "client|unblock"),
      (.subscribe, "subscribe psubscribe ssubscribe"),
      (.unsubscribe, "unsubscribe punsubscribe sunsubscribe"),
      (.toAll, "pubsub|channels pubsub|shardchannels pubsub|numsub pubsub|shardnumsub"),
      (.toAll, "pubsub|numpat"), (.slotQuestion, "cluster|countkeysinslot cluster|getkeysinslot"),
      // These would change a connection that other clients share, or need one of a special kind.
      (.refused, "script|debug monitor sync psync replconf restore-asking migrate failover"),
      (.refused, "replicaof slaveof shutdown debug cluster|links client|pause client|unpause"),
      // The statistics of one node.
      (.refused, "cluster|slot-stats"),
    ]
    for (treatment, names) in groups {
      for name in names.split(separator: " ") { result[String(name)] = treatment }
    }
    return result
  }()
}
