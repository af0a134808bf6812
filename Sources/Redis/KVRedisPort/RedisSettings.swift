import KVAccess
import KVBasics
import KVPorts
import KVRESP
import KVRedisCommands
import KVShardMap

/// The settings of the port for Redis clients. Times are in milliseconds of the monotonic clock.
package struct RedisSettings: Sendable {
  /// What the node does with a request for keys of another group.
  package enum Routing: String, Sendable {
    /// It redirects the client to the node with the keys, as Redis Cluster does.
    case redirect
    /// It asks the group with the keys, so that clients need no cluster support.
    case proxy
  }

  /// Which commands of a pipeline keep their order if several groups have their keys.
  package enum PipelineOrder: String, Sendable {
    case all
    /// Those with the same key or hash tag.
    case key
  }

  package var routing = Routing.redirect
  package var pipelineOrder = PipelineOrder.all
  /// The users and passwords. If no login is required, only clients on this machine are served.
  package var accounts = Accounts()
  package var allowsDebug = false
  package var bugs: PlantedBugs = []
  /// Whether clients may run scripts. All nodes of a group need the same.
  package var runsScripts = true
  /// What subscribers can hear about keys. All nodes need the same.
  package var notifications = KeyNotifications()
  /// The name of the cluster for clients of Redis Sentinel.
  package var masterName = "mymaster"
  /// How far each node's port for these clients is above its Redis port; `nil`: there is none.
  package var sentinelOffset: UInt16?
  package var program = ProgramFacts()
  /// The port of the whole machine, which clients are told instead of the node's own.
  package var machinePort: UInt16?

  package var clients = ClientLimits()
  /// The most wrong passwords on one connection; after the last it is closed.
  package var wrongPasswordsMax = 16

  /// The most commands of one client in one entry of the log or one read.
  package var batchCommandsMax = 1_024
  /// The bytes of their arguments, and of answers that need no keys, above which no more commands
  /// are added.
  package var batchBytesMax = 512 << 10
  /// After so many requests of all clients, or so many bytes of requests and answers, no more work
  /// starts in a turn. So long pipelines do not delay a leader's heartbeats, and the loop can
  /// report clients that do not read. The last work may exceed the limits.
  package var requestsPerTurnMax = 256
  package var bytesPerTurnMax = 256 << 10
  /// The largest argument, and the largest command or transaction, where each argument counts 16
  /// bytes more.
  package var sizes = SizeLimits(at: .newest)
  /// The time between two checks of requests that wait for a leader, a shard or the end of a pause.
  package var retryMilliseconds: UInt64 = 10
  /// How long a request waits until a leader is elected or a shard has arrived.
  package var timeoutMilliseconds: UInt64 = 2_000
  /// How long a node that stops goes on with the requests that it has received. The last ones need
  /// the rest of its time.
  package var stopMilliseconds: UInt64 = 1_000
  /// The most bytes of names that one client, and all clients, may subscribe to, where each name
  /// counts 128 more. All clients get at most a sixteenth of the memory, and one a quarter of that.
  package var subscriptionBytesMax = 16 << 20
  package var subscriptionBytesTotalMax = 128 << 20
  /// How many keys one SCAN looks at, whatever number it asks for.
  package var scanLooksMax = 10_000
  /// The most bytes of names in one answer of another node, where each counts 16 more.
  package var keysBytesMax = 12 << 20
  /// How long another group may take to answer.
  package var remoteMilliseconds: UInt64 = 5_000
  /// The time between two requests to another group for its leader.
  package var leaderQuestionMilliseconds: UInt64 = 500

  package init() {}
}

extension RedisSettings {
  /// The settings that sessions report.
  func server(port: UInt16) -> RedisServerSettings {
    var server = RedisServerSettings()
    server.port = port
    server.isCluster = routing == .redirect
    server.accounts = accounts
    server.wrongPasswordsMax = wrongPasswordsMax
    server.valueBytesMax = sizes.valueBytesMax
    (server.transaction.commandsMax, server.transaction.bytesMax) = (.max, sizes.commandBytesMax)
    server.clientsMax = clients.clientsMax
    server.allowsDebug = allowsDebug
    server.notifications = notifications
    server.masterName = masterName
    return server
  }

  /// The limits for the requests of a client.
  func requestLimits(isLoggedIn: Bool) -> RequestLimits {
    guard isLoggedIn else { return .stranger }
    return .known(argumentBytesMax: sizes.valueBytesMax, requestBytesMax: sizes.commandBytesMax)
  }

  /// The answer to a new client that is not served; `nil`: it is.
  func refusal(of host: String, excess: ClientTable<RedisClient>.Excess?) -> [UInt8]? {
    if !isOfThisMachine(host), !accounts.asksForLogin {
      let reason =
        "-DENIED this server has no password, so it only serves clients that connect from a "
        + "loopback address: start it with --redis-password-file to serve others\r\n"
      return Array(reason.utf8)
    }
    return excess.map { $0 == .clients ? Self.fullHouse : Self.fullAddress }
  }

  /// The answer to a client above `--redis-clients-max`.
  package static let fullHouse = fullHouse(
    "this server already has as many clients as --redis-clients-max allows")

  /// The answer to a client above `--redis-clients-per-address-max`.
  private static let fullAddress = fullHouse(
    "your address already has as many clients as --redis-clients-per-address-max allows")

  /// The answer to a client above `--connections-per-address`, which counts the connections of an
  /// address at each port.
  package static let crowd = fullHouse(
    "your address already has as many connections as --connections-per-address allows")

  /// Applies the settings that can change while a node runs.
  /// - Parameter now: milliseconds since 1970.
  package mutating func change(as new: RedisSettings, now: UInt64) {
    accounts.change(as: new.accounts, now: now)
    clients.perAddressMax = new.clients.perAddressMax
    clients.idleMilliseconds = new.clients.idleMilliseconds
  }

  /// The first words are those of Redis, which clients recognize.
  private static func fullHouse(_ reason: String) -> [UInt8] {
    Array("-ERR max number of clients reached: \(reason)\r\n".utf8)
  }
}
