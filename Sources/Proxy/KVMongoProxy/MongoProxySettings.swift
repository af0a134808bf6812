import KVBalancing
import KVProxy

/// The settings of a MongoDB proxy, checked and complete. All workers have the same ones, and can
/// get new ones while they serve.
package struct MongoProxySettings: Hashable, Sendable {
  /// The backends. The pool's balance is not used: what clients say about themselves decides.
  package var pool: PoolSettings
  /// Whether all connections of a client go to one backend, instead of each to the one with the
  /// fewest.
  package var hasAffinity = true
  /// Whether applications with different names count as different clients, even at the same
  /// address.
  package var tellsApplicationsApart = false
  /// How long a client keeps its backend after its last connection, in nanoseconds.
  package var sessionTimeout: UInt64 = 3_600_000_000_000
  /// The version of the header that tells backends the client's address; `nil`: none is sent.
  package var proxyHeader: ProxyHeader.Version?
  /// The addresses at which clients connect, by the numbers of their ports.
  package var entrances: [BackendAddress] = []
  /// How long a client's first message may take, in nanoseconds.
  package var greetingTimeout: UInt64 = 60_000_000_000
  /// How long a backend may take to accept a connection, in nanoseconds.
  package var connectTimeout: UInt64 = 5_000_000_000
  /// The most client connections from one address to one worker; 0: no limit.
  package var connectionsPerAddressMax = 0
  /// Whether each closed connection is reported as an ``AccessRecord``.
  package var recordsConnections = false

  package init(pool: PoolSettings) { self.pool = pool }
}
