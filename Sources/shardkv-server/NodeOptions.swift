import KVAccess
import KVArguments
import KVBasics
import KVEtcdMessages
import KVHTTPAPI
import KVNode
import KVRedisPort
import KVServices
import KVSettings
import KVShardMap
import KVTLS
import Raft

extension NodeSettings {
  /// Throws if the settings contradict each other.
  init(_ settings: EffectiveSettings) throws(UsageError) {
    self.init()
    controllers = settings.list("controllers")
    if let bytes = settings.integer("snapshot-bytes") { snapshotBytes = UInt64(bytes) }
    if let rate = settings.integer("move-rate") { moveRate = UInt64(rate) }
    diskReserveBytes = settings.integer("disk-reserve").map { UInt64($0) }
    let tick = RaftSettings.tickMilliseconds
    if let heartbeat = settings.milliseconds("heartbeat") {
      raft.heartbeatTicks = Int(heartbeat / tick)
    }
    if let timeout = settings.milliseconds("election-timeout") {
      let least = Int(timeout / tick)
      raft.electionTicks = least...2 * least
    }
    if let slow = settings.milliseconds("slow-request"), slow > 0 {
      slowRequestNanoseconds = slow * nanosecondsPerMillisecond
    }
    redis = try RedisSettings(settings)
    http.accounts = redis.accounts
    http.sizes = redis.sizes
    access = try NodeAccess(settings, users: redis.accounts.users)
    http.hosts = Endpoint.items(typed: settings["http-hosts"] ?? "")
    http.address = settings["http-listen"].flatMap { Endpoint($0) }
    http.isEncrypted = settings["tls-cert"] != nil && settings["tls-http"] != "plain"
    if let bytes = settings.integer("etcd-request-max") { http.etcd.bytesMax = bytes }
    if let count = settings.integer("etcd-operations-max") { http.etcd.operationsMax = count }
    historyBytesMax = settings.integer("etcd-history-max") ?? historyBytesMax
    try http.readUsers(settings)
    httpPages.settings = Array(settings.json.text.utf8)
    raft.leaseReads = settings.isOn("read-lease")
    if let percent = settings.integer("clock-drift-max") {
      raft.clockDriftPercentMax = UInt64(percent)
    }
    let heartbeats = UInt64(2 * raft.heartbeatTicks) * tick * nanosecondsPerMillisecond
    guard !raft.leaseReads || raft.leaseNanoseconds >= heartbeats else {
      throw UsageError(
        "with --clock-drift-max \(raft.clockDriftPercentMax) a lease would end after "
          + "\(raft.leaseNanoseconds / nanosecondsPerMillisecond) ms, before the second heartbeat: "
          + "use a longer --election-timeout or a shorter --heartbeat")
    }
  }
}

extension HTTPSettings {
  /// Takes what users have for etcd's API.
  fileprivate mutating func readUsers(_ settings: EffectiveSettings) throws(UsageError) {
    for user in settings.tables("users") {
      let name: [UInt8] = Array((user["name"] ?? "").utf8)
      guard let namespace = NamespaceName((user["namespace"] ?? "default").utf8) else {
        throw UsageError("\(user.origin(of: "namespace")): a namespace has \(NamespaceName.rule)")
      }
      namespaces[name] = namespace
      guard let certified = user["certificate-name"] else { continue }
      let origin: String = "\(user.origin(of: "certificate-name"))"
      guard settings["tls-http"] == "mutual", settings["tls-client-ca"] != nil else {
        throw UsageError(
          "\(origin): the HTTP port does not ask for certificates: set --tls-http mutual and "
            + "--tls-client-ca")
      }
      guard certifiedUsers.updateValue(name, forKey: certified) == nil else {
        throw UsageError("\(origin): another user has the certificate-name '\(certified)'")
      }
    }
  }
}

extension NodeAccess {
  fileprivate init(_ settings: EffectiveSettings, users: [User]) throws(UsageError) {
    self.init()
    nodePassword = try settings.secret("node-password-file", or: "SHARDKV_NODE_PASSWORD")
    otherNodePassword = try settings.secret(
      "other-node-password-file", or: "SHARDKV_OTHER_NODE_PASSWORD")
    requiresLogin = settings.isOn("require-login")
    if settings["tls-cert"] != nil, settings["tls-mode"] == "require",
      settings["tls-client-ca"] != nil
    {
      certifiedPorts = settings["tls-http"] == "mutual" ? [.node, .http] : [.node]
    }
    readCertificateNames(settings, users)
    let allowed = settings.ranges("allow")
    isLimited = !allowed.isEmpty && !allowed.contains(where: \.isAll)
    guard !requiresLogin || nodePassword != nil else {
      throw UsageError(
        "--require-login applies to nodes, too: first set the same --node-password-file on all "
          + "of them")
    }
  }

  private mutating func readCertificateNames(_ settings: EffectiveSettings, _ users: [User]) {
    // Nodes often share a certificate, with each other and with a client.
    let own = TLSSettings(certificate: settings["tls-cert"]).commonName
    if let own { unlimitedCertificates.insert(own) }
    for (table, user) in zip(settings.tables("users"), users) {
      guard let certified = table["certificate-name"], certified != own else { continue }
      if user.right == .administer {
        unlimitedCertificates.insert(certified)
      } else {
        limitedCertificates[certified] = user.login
      }
    }
  }
}
