import KVACL
import KVRESP
import KVRedisCommands

/// What a connection must know about its server.
package protocol ServerFacts {
  var settings: RedisServerSettings { get }
  /// Microseconds since 1970.
  var wallMicroseconds: Int64 { get }
  /// Whether clients can write to this server.
  var takesWrites: Bool { get }
  /// Facts that only few requests need and that take time to collect: `nil` until
  /// ``Step/Action/describe`` asks for them.
  var details: ServerDetails? { get }
  func clusterMap() -> ClusterMap
  /// Why this server cannot carry out a command on these keys: they are in several shards, or
  /// another node has them. `nil`: it can. `mayBeStale`: the client accepts the answer of a
  /// replica.
  func refusal(of keys: KeySlots, mayBeStale: Bool, isAsking: Bool) -> CommandError?
  /// Whether this server hears of all changes of the keys that its clients read.
  var seesAllKeys: Bool { get }
  /// Why a transaction cannot have this one of ``KeyedCommand/keylessCallNames``; `nil`: it can.
  func refusal(ofCall command: CommandDescription, in database: Int) -> CommandError?

  /// How many clients of this server get a message. It is only asked for messages that are
  /// published in a transaction.
  func subscriberCount(of message: ChannelMessage) -> Int
}

/// The data for INFO, ROLE, CLIENT LIST and similar commands.
package struct ServerDetails: Sendable {
  package var information: InfoFacts
  /// The client's own connection, as the event loop sees it.
  package var link: ClientDescription.Link
  /// The other connections that are ``DescribedClients``, in any order.
  package var otherClients: [ClientDescription]
  /// The latest slow requests, the newest first.
  package var slowRequests: [SlowRequest] = []
  package var denials = DenialLog()

  package init(
    information: InfoFacts, link: ClientDescription.Link, otherClients: [ClientDescription]
  ) {
    self.information = information
    self.link = link
    self.otherClients = otherClients
  }
}

extension ServerFacts {
  /// For a server whose keys are in several places.
  package func refusal(ofCall command: CommandDescription, in database: Int) -> CommandError? {
    KeyedCommand.allKeysCallNames.contains(command.name)
      ? .needsOneGroup : CommandError("ERR '\(command.name)' is not allowed in a transaction")
  }
}
