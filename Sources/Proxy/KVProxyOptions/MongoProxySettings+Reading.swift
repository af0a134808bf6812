import KVBalancing
import KVMongoProxy
import KVProxy
import KVSettings

extension MongoProxySettings {
  /// The settings of a MongoDB proxy. Adds mistakes to the reading.
  package init(_ reading: inout SettingsReading) {
    let settings = reading.settings
    let items = settings.tables("backends")
    var pool = PoolSettings(
      name: PoolReader.restName,
      backends: PoolReader.backends(items, scheme: "mongodb", port: 27_017, &reading))
    if items.isEmpty, !settings.isUnreadable("backends") {
      reading.complain(
        settings.origin(of: "backends"),
        "no backend is set: name a mongos, such as 10.0.0.1:27017, or write in the settings file, "
          + "in [proxy]: backends = [\"10.0.0.1:27017\"]")
    }
    let header = settings["send-proxy"].flatMap { ProxyHeader.Version(rawValue: $0) }
    if settings.isOn("tls-to-backends") {
      for index in pool.backends.indices { pool.backends[index].isSecure = true }
      if header != nil {
        reading.complain(
          settings.origin(of: "send-proxy"),
          "send-proxy cannot be used together with tls-to-backends: switch it off, and name the "
            + "usual port of each mongos; loadBalanced=true works there, too")
      }
    } else {
      reading.refuseBackendTLS()
    }
    pool.check = PoolReader.check(settings)
    pool.check?.proxyHeader = header
    self.init(pool: pool)
    proxyHeader = header
    entrances = reading.listenAddresses("listen").map { BackendAddress($0) }
    hasAffinity = settings.isOn("session-affinity")
    tellsApplicationsApart = settings.isOn("session-by-application")
    sessionTimeout = settings.nanoseconds("session-timeout") ?? sessionTimeout
    greetingTimeout = settings.nanoseconds("connection-timeout") ?? greetingTimeout
    connectTimeout = settings.nanoseconds("connect-timeout") ?? connectTimeout
    connectionsPerAddressMax = settings.integer("connections-per-address") ?? 0
    recordsConnections = settings["access-log"] != nil
  }
}
