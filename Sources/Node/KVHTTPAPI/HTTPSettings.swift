import KVAccess
import KVAdmin
import KVBasics
import KVEtcdMessages
import KVGRPC
import KVHTTP
import KVShardMap

/// The settings of the HTTP port.
package struct HTTPSettings: Sendable {
  /// The logins, which are those of Redis clients.
  package var accounts = Accounts()
  /// Host names that requests may use, besides `localhost` and all IP addresses: those in the
  /// node's own addresses, and what the operator adds.
  package var hosts: [String] = []
  /// The users whose clients of etcd's API have another namespace than the standard one.
  package var namespaces: [[UInt8]: NamespaceName] = [:]
  /// The names of users by the common names of their certificates.
  package var certifiedUsers: [String: [UInt8]] = [:]
  /// Where the port listens, as the settings have it; `nil`: nowhere.
  package var address: Endpoint?
  /// Whether the port uses TLS.
  package var isEncrypted: Bool = false

  /// The limits for clients. Requests to other nodes have the same time limit, and the largest
  /// body is a transaction.
  package var clients: HTTPClientLimits = {
    var limits = HTTPClientLimits()
    limits.message.bodyBytesMax = Limits.commandBytesMax
    limits.table.inputTotalMax = 256 << 20
    // Each watch of the JSON gateway has its own connection.
    limits.table.clientsMax = 10_000
    return limits
  }()
  /// The limits for clients of gRPC, besides those for connections in ``clients``.
  package var grpc: GRPCLimits = GRPCLimits()
  /// The largest request of etcd's API.
  package var etcd: EtcdRequestLimits = .standard
  /// The largest value and transaction.
  package var sizes = SizeLimits(at: .newest)
  /// How many requests for keys may be in progress, including those of clients that have left.
  /// Above that, a client gets 503. The clerk also sends the node's own requests, which need room.
  package var questionsMax = 4_096

  /// The `host:port` of each controller, for the state of the whole cluster.
  package var controllers: [String] = []
  /// How long each node may take to report its state.
  package var surveyMilliseconds: UInt64 = 1_500

  /// A node with more committed entries that are not applied is not ready.
  package var lagMax: UInt64 = 10_000

  package init() {}

  /// How clients reach the port of a node whose address for other nodes is `peer`.
  package func url(peer: String) -> String? {
    guard let address, let host = (address.isEveryAddress ? Endpoint(peer) : address)?.host
    else { return nil }
    return
      "http\(isEncrypted ? "s" : "")://\(host.contains(":") ? "[\(host)]" : host):\(address.port)"
  }
}

/// Pages that the program around the node provides.
package struct HTTPPages: Sendable {
  /// The HTML page for `/`, with all its styles and scripts.
  package var dashboard: [UInt8]
  /// The effective settings and their sources as JSON without secrets, for `/config`.
  package var settings: [UInt8]

  package init(
    dashboard: [UInt8] = Dashboard.page(EmbeddedFiles.index_html), settings: [UInt8]
  ) {
    self.dashboard = dashboard
    self.settings = settings
  }
}
