import KVBalancing
import KVProxy

/// A backend of a pool, or one that used to be, as one worker knows it. This is a class for the
/// same reason as ``BackendConnection``.
final class HTTPBackend: @unchecked Sendable {
  /// The index of its pool in ``HTTPBackends/pools``.
  let pool: Int
  let address: BackendAddress
  /// Whether the settings contain it.
  @exclusivity(unchecked) var isListed = true
  /// Whether the proxy connects by TLS.
  @exclusivity(unchecked) var isSecure: Bool
  /// Without the responses by status, which ``count(status:)`` counts.
  @exclusivity(unchecked) var counts = BackendCounts()
  /// Final responses by status. There are few different ones, so they are found faster than in a
  /// dictionary.
  @exclusivity(unchecked) private var responses: [(status: Int, count: UInt64)] = []
  /// The reason of the latest failed request.
  @exclusivity(unchecked) var problem: String?
  /// Whether the log already reports the present suspension.
  @exclusivity(unchecked) var isSuspensionLogged = false
  /// Idle connections, the latest used at the end, so that the others can time out.
  @exclusivity(unchecked) var idle: [BackendConnection] = []

  init(pool: Int, _ address: BackendAddress, isSecure: Bool) {
    self.pool = pool
    self.address = address
    self.isSecure = isSecure
  }

  func count(status: Int) {
    if let place = responses.firstIndex(where: { $0.status == status }) {
      responses[place].count += 1
    } else {
      responses.append((status, 1))
    }
  }

  var allCounts: BackendCounts {
    var counts = counts
    for (status, count) in responses { counts.responses[status] = count }
    return counts
  }
}
