import KVBasics
import KVDaemon
import KVEventLoop
import KVLinks
import KVNode
import KVPorts
import KVSettings
import KVTLS
import KVWire

/// The TLS contexts for the ports and outgoing connections of a node, as of the last reload.
struct NodeEncryption {
  /// `nil`: no TLS.
  private var nodes: TLSContext?
  private var redis: TLSContext?
  private var http: TLSContext?
  private var opened: TLSContext?
  /// Whether the port also accepts connections without TLS.
  private var takesPlain = false
  private var files = Certificates()
  /// Why other nodes would refuse the certificate.
  private var unfitness: String?
  /// Connection errors with the time when each was logged, because attempts are repeated all the
  /// time.
  private var toldAt: [String: UInt64] = [:]
  private static let silenceNanoseconds = 60_000 * nanosecondsPerMillisecond

  /// Throws if a file cannot be used, or OpenSSL is needed but not available.
  init(_ settings: EffectiveSettings) throws(Failure) {
    guard let certificate = settings["tls-cert"] else { return }
    let mode = settings["tls-mode"]
    takesPlain = mode != "require"
    var own = TLSSettings(certificate: certificate, key: settings["tls-key"])
    let open = try files.context(.server, own)
    own.authorities = settings["tls-client-ca"]
    let mutual = try own.authorities == nil ? open : files.context(.server, own)
    nodes = mutual
    if own.forbidsUse(by: .server) || own.authorities != nil && own.forbidsUse(by: .client) {
      let needed = own.authorities == nil ? "serverAuth" : "both serverAuth and clientAuth"
      unfitness = "the extended key usage of the certificate \(certificate) must allow \(needed)"
    }
    redis =
      settings["tls-redis"] == "plain" ? nil : settings["tls-redis"] == "mutual" ? mutual : open
    if settings["tls-http"] != "plain" {
      var offered: TLSSettings = own
      if settings["tls-http"] != "mutual" { offered.authorities = nil }
      offered.servesHTTP2 = true
      http = try files.context(.server, offered)
    }
    own.authorities = settings["tls-ca"]
    // Loaded even if it is not used yet, to report mistakes early.
    let client = try files.context(.client, own)
    opened = mode == "allow" ? nil : client
  }

  /// Applies to new connections. Closes open ones that would now be refused.
  func secure(_ loop: Loop) {
    let entrances: [(PortKind, TLSContext?, [UInt8])] = [
      (.node, nodes, FrameCodec.encode(.goodbye(reason: Reason(Self.advice, .tlsRequired)))),
      (.redis, redis, Self.redisRefusal), (.sentinel, redis, Self.redisRefusal),
      (.http, http, Self.badRequest),
    ]
    for (portKind, context, refusal) in entrances {
      loop.secure(portKind, accepted: context, plain: takesPlain ? .served : .refused(refusal))
      if context != nil, !takesPlain { loop.closePlainConnections(at: portKind) }
    }
    for portKind in [PortKind.peers, .clerk, .relays] { loop.secure(portKind, opened: opened) }
    loop.closeUntrustedConnections()
  }

  /// The file that expires first; `nil`: no TLS.
  var expiry: CertificateExpiry? { files.expiry }

  /// See ``Certificates/check(insteadOf:)``.
  func check(insteadOf used: NodeEncryption? = nil) throws(Failure) {
    try files.check(insteadOf: used?.files)
    if let unfitness, used?.unfitness == nil { throw Failure(.configuration, unfitness) }
  }

  /// Logs why other nodes cannot be reached.
  mutating func tellFailures(of loop: Loop, _ log: EventLog) {
    if let unfitness, toldAt.updateValue(loop.wokeAt, forKey: unfitness) == nil {
      log.write(.warning, unfitness)
    }
    for reason in loop.takeFailedHandshakes() {
      if let before = toldAt[reason], loop.wokeAt < before + Self.silenceNanoseconds { continue }
      // There are few different errors, because each contains at most an address and a date.
      if toldAt.count >= 100 { toldAt = [:] }
      toldAt[reason] = loop.wokeAt
      log.write(.warning, "not connected: \(reason)")
    }
  }

  private static let advice =
    "this node accepts only TLS: use 'shardkv-cli --tls' with --cacert, and --cert and --key if "
    + "it needs a certificate, or configure [tls] for a node"

  private static let redisRefusal: [UInt8] = Array(
    "-ERR this port accepts only TLS: use 'redis-cli --tls'\r\n".utf8)

  private static let badRequest: [UInt8] = {
    let text = "This port accepts only HTTPS.\n"
    let head =
      "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: \(text.utf8.count)"
    return Array("\(head)\r\nConnection: close\r\n\r\n\(text)".utf8)
  }()
}
