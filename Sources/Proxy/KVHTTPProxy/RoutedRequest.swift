import KVBalancing
import KVHTTP
import KVLinks
import KVProxy

/// A request and the pool that gets it.
struct RoutedRequest: Sendable {
  let client: ConnectionID
  let destination: RouteDestination
  /// The value that is hashed to choose a backend, if the pool uses hashing.
  let key: [UInt8]
  /// The address of the client that a trusted proxy sent this request for; `nil`: the sender itself
  /// is the client.
  let speaksFor: String?
  /// See ``StickyCookie/place(of:)``. An address here would need a stricter alignment, which makes
  /// each exchange slower to allocate.
  let stickyPlace: Int?

  /// Throws 404 if no route matches, and 400 if the path cannot be decoded.
  ///
  /// - Parameter host: the address of the request's sender.
  @inline(__always)
  init(
    _ head: borrowing HTTPRequestHead, of client: ConnectionID, from host: String,
    speaksFor: String?,
    _ shared: borrowing HTTPWorkerState
  ) throws(HTTPError) {
    guard let place = try shared.routes.route(for: head) else {
      throw HTTPError(status: 404, code: "noRoute", message: "no pool serves this host and path")
    }
    self.client = client
    self.speaksFor = speaksFor
    destination = shared.destinations[place]
    key = shared.backends.pools[destination.pool].settings.balance.key(
      of: head, from: speaksFor ?? host)
    stickyPlace = destination.cookie?.place(of: head)
  }

  var pool: Int { destination.pool }
  /// The backend that the request's cookie names.
  var sticky: BackendAddress? { stickyPlace.flatMap { destination.cookie?.backends[$0] } }
}
