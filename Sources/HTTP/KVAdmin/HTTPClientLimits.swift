import KVHTTP
import KVPorts

/// How many clients an HTTP port serves, and how much each may take. Times are in milliseconds of
/// the monotonic clock.
package struct HTTPClientLimits: Sendable {
  package var table: ClientLimits = {
    var limits = ClientLimits()
    limits.clientsMax = 1_000
    limits.bytesPerSecondMin = 16 << 10
    limits.idleMilliseconds = 75_000
    limits.inputBytesMax = 64 << 10
    limits.inputTotalMax = 64 << 20
    return limits
  }()
  /// How long a client waits for an answer that the port has to request.
  package var answerMilliseconds: UInt64 = 5_000
  /// How many requests of all clients start in one turn, and how many bytes their answers have; the
  /// last one may exceed the limit.
  package var requestsPerTurnMax = 256
  package var bytesPerTurnMax = 1 << 20
  /// The limits of one request.
  package var message = HTTPLimits.standard

  package init() {}

  /// How many connections above the limit may send one request that ``HTTPResource/isProbe``, and
  /// how long they have for that.
  package static let spareCount = 16
  static let spareMilliseconds: UInt64 = 1_000
  /// How many connections an event loop must accept above the limit. It accepts many in one turn.
  package static let excessMax = spareCount + 80

  static let tooManyConnections = HTTPError.unavailable(
    "tooManyConnections", "too many HTTP connections are open")
  /// The answer to a client above the limit, also from an event loop that accepts no more.
  package static let fullHouse: [UInt8] = {
    var writer = HTTPWriter()
    writer.write(tooManyConnections)
    return writer.takeBytes()
  }()
}
