import KVHTTP
import KVPorts

/// One connection of an HTTP client.
final class HTTPClient<Resource: HTTPResource>: PortClient, @unchecked Sendable {
  var state: ClientState
  var parser: HTTPRequestParser
  /// The request whose head has arrived and that is not answered. Nothing more is read until it is.
  var request: ClientRequest<Resource>?
  /// The number of requests so far.
  var requestCount: UInt64 = 0
  /// Whether the request is being carried out.
  var isWaiting = false
  /// Whether it is above the limit of connections.
  var isSpare = false
  var isAtSharedPort = false
  /// The size of the last body, which the owner of the port has while the client waits.
  var bodyBytes = 0
  /// The first bytes of the connection, as long as they may be those of HTTP/2.
  var firstBytes: [UInt8]? = []
  /// Writes a response that is sent in pieces, once it has begun.
  var stream: HTTPWriter?

  init(_ state: ClientState, _ limits: HTTPLimits) {
    self.state = state
    parser = HTTPRequestParser(limits: limits)
  }

  /// A request counts until it is answered, even if its body is not kept, so that its time counts.
  var heldBytes: Int { parser.bufferedBytes + (request.map { $0.body.count + 1 } ?? 0) }
  var requestBytes: Int { isWaiting ? bodyBytes : request?.body.count ?? 0 }
  var memoryBytes: Int { parser.bufferedBytes + requestBytes }
  var isIdle: Bool { !isWaiting }
  /// A client has as long for the first head as others have for a login.
  var isLoggedIn: Bool { requestCount > 0 }
  var isListening: Bool { false }
}

/// A request whose head was accepted, or that is refused once all of it has arrived.
struct ClientRequest<Resource: HTTPResource>: Sendable {
  /// Its number among the requests of the connection.
  let number: UInt64
  let resource: Result<Resource, HTTPError>
  let isForHEAD: Bool
  let keepsAlive: Bool
  let version: HTTPVersion
  var body: [UInt8] = []
}
