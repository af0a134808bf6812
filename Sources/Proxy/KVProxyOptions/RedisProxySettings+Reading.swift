import KVAccess
import KVArguments
import KVBalancing
import KVBasics
import KVRedisProxy
import KVSettings

extension RedisProxySettings {
  /// The settings of a proxy in front of a Redis Cluster. Adds mistakes to the reading.
  /// - Parameter secret: reads the secret from a file that a setting names.
  package init(
    _ reading: inout SettingsReading,
    secret: (_ file: String, _ setting: String) throws(UsageError) -> [UInt8]
  ) {
    let settings = reading.settings
    self.init(nodes: reading.nodes("cluster-nodes"))
    nodesUseTLS = reading.nodesUseTLS("cluster-nodes")
    replicaReads = settings["replica-reads"].flatMap { ReplicaReads(rawValue: $0) } ?? replicaReads
    accounts.password = reading.secret("password-file", secret)
    accounts.users = reading.users(secret)
    upstream = reading.secret("node-password-file", secret).map { password in
      Credentials(user: settings["node-user"].map { Array($0.utf8) }, password: password)
    }
    if settings["node-user"] != nil, !settings.isGiven("node-password-file") {
      reading.complain(
        settings.origin(of: "node-user"),
        "node-user: a user needs a password, set by node-password-file")
    }
    allowsAdmin = settings.isOn("allow-admin")
    refreshInterval = settings.nanoseconds("slot-refresh-interval") ?? refreshInterval
    redirectsMax = settings.integer("max-redirects") ?? redirectsMax
    hasStrictOrder = settings.isOn("strict-order")
    connectionsPerAddressMax = settings.integer("connections-per-address") ?? 0
    if let slow = settings.nanoseconds("slow-request"), slow > 0 { recordedFrom = slow }
    if settings["access-log"] != nil { recordedFrom = 0 }
    timeouts = RedisProxyTimeouts(settings)
    limits = RedisProxyLimits(settings)
    port = reading.listenAddresses("listen").lazy.compactMap { Endpoint($0)?.port }.first ?? port
  }
}

extension RedisProxyTimeouts {
  fileprivate init(_ settings: EffectiveSettings) {
    self.init()
    held = settings.nanoseconds("hold-timeout") ?? held
    connect = settings.nanoseconds("connect-timeout") ?? connect
    answer = settings.nanoseconds("connection-timeout") ?? answer
    question = settings.nanoseconds("question-timeout") ?? question
    keptConnection = settings.nanoseconds("kept-backend-timeout") ?? keptConnection
  }
}

extension RedisProxyLimits {
  fileprivate init(_ settings: EffectiveSettings) {
    self.init()
    request.requestBytesMax = settings.integer("request-bytes") ?? request.requestBytesMax
    request.argumentBytesMax = request.requestBytesMax
    request.payloadBytesMax = request.requestBytesMax
    answerBytesMax = settings.integer("answer-bytes") ?? answerBytesMax
    pipelineMax = settings.integer("pipeline") ?? pipelineMax
    pendingBytesMax = settings.integer("pending-bytes") ?? pendingBytesMax
    parkedBytesMax = settings.integer("waiting-bytes") ?? parkedBytesMax
    transaction.commandsMax = settings.integer("transaction-commands") ?? transaction.commandsMax
    transaction.bytesMax = settings.integer("transaction-bytes") ?? transaction.bytesMax
    subscriptionsMax = settings.integer("subscriptions") ?? subscriptionsMax
  }
}

extension SettingsReading {
  fileprivate mutating func nodes(_ name: String) -> [BackendAddress] {
    var nodes: [BackendAddress] = []
    let typed = settings.list(name)
    if typed.isEmpty, !settings.isUnreadable(name) {
      complain(
        settings.origin(of: name),
        "no node is set: name one, such as 10.0.0.1:6379, or write in the settings file, in "
          + "[proxy]: cluster-nodes = [\"10.0.0.1:6379\"]")
    }
    for text in typed {
      do throws(ValueError) {
        let node = try BackendAddress(typed: text, scheme: "redis", port: 6379)
        if nodes.contains(node) {
          complain(settings.origin(of: name), "the node \(node) is listed twice: delete one")
        } else {
          nodes.append(node)
        }
      } catch {
        complain(settings.origin(of: name), "node '\(text)': \(error)")
      }
    }
    return nodes
  }

  fileprivate mutating func nodesUseTLS(_ name: String) -> Bool {
    let typed = settings.list(name)
    guard settings.isOn("tls-to-backends") || typed.contains(where: BackendAddress.isSecure) else {
      refuseBackendTLS()
      return false
    }
    for text in typed where trimmed(text).lowercased().hasPrefix("redis://") {
      complain(
        settings.origin(of: name),
        "node '\(text)': either all nodes use TLS or none: write rediss://")
    }
    return true
  }

  fileprivate mutating func users(
    _ secret: (String, String) throws(UsageError) -> [UInt8]
  ) -> [User] {
    do throws(UsageError) {
      let password = settings["password-file"] == nil ? nil : "access.password-file"
      return try settings.users(beside: password, secret: secret)
    } catch {
      complain(settings.origin(of: "users"), error.description)
      return []
    }
  }

  fileprivate mutating func secret(
    _ name: String, _ secret: (String, String) throws(UsageError) -> [UInt8]
  ) -> [UInt8]? {
    guard let file = settings[name] else { return nil }
    do throws(UsageError) {
      return try secret(file, name)
    } catch {
      complain(settings.origin(of: name), error.description)
      return nil
    }
  }
}
