import KVBasics
import KVLinks

/// A client of a port, as its ``ClientTable`` sees it. The port adds a parser and what it decides.
///
/// A client has one owner at a time: its place in the table, or the code that has taken it out. It
/// is a class because the owner changes several times per request, and a value would be copied.
package protocol PortClient: AnyObject, Sendable {
  var state: ClientState { get set }
  /// The bytes from the client that no request has used yet.
  var heldBytes: Int { get }
  /// The bytes of the request that is being read or carried out.
  var requestBytes: Int { get }
  /// ``heldBytes`` and ``requestBytes`` together, each byte counted once.
  var memoryBytes: Int { get }
  /// Whether every request of the client is answered, so that the next one can start.
  var isIdle: Bool { get }
  /// Whether its request waits for what other clients do, perhaps for ever.
  var isBlocked: Bool { get }
  /// Whether its requests never wait in the ``AdmissionQueue``.
  var skipsQueue: Bool { get }
  var isLoggedIn: Bool { get }
  /// Whether the client waits for messages, and may send nothing forever.
  var isListening: Bool { get }
}

/// What a port knows of a client's connection. Times are in monotonic nanoseconds.
package struct ClientState: Sendable {
  package let connection: ConnectionID
  /// The client's `host:port`.
  package let from: String
  /// See ``LinkInput/certified(_:name:)``.
  package internal(set) var certifiedName: String?
  package let openedAt: UInt64
  package var lastRequestAt: UInt64
  /// Whether the connection closes once everything is answered, so that nothing more is read.
  package var isClosing = false
  /// Whether the client does not read its answers, so that no more requests are started.
  package internal(set) var isCongested = false
  /// Whether the port has stopped reading from the client.
  package internal(set) var isPaused = false
  /// Whether it has ever done so. The end of the input may then be noticed long after it arrived.
  package internal(set) var wasPaused = false
  /// Requests since the loads of hosts were computed.
  package var requestCount = 0
  /// Whether the client has ended its direction of the connection, which closes once everything is
  /// answered.
  package var isFinished = false
  /// Whether the client is in the list of those whose next requests or next stage can start.
  var isReady = false
  package internal(set) var bytesReceived: UInt64 = 0
  /// Since when the client has sent an incomplete request, and how many bytes it had sent in all at
  /// that time.
  var partial: (since: UInt64, bytes: UInt64)?
  /// Whether the client has a large request, and whether that must wait; see ``LargeRequests``.
  var isLarge = false
  var isHeld = false
  /// Whether the ``AdmissionQueue`` counts the client, and whether the client waits there.
  var isCounted = false
  package internal(set) var isQueued = false
  /// How many searches of all clients have met this one. Tests check that requests cause none.
  package internal(set) var visitCount = 0
  /// The held bytes at the last count.
  var countedBytes = 0

  package init(_ connection: ConnectionID, from: String, openedAt: UInt64) {
    self.connection = connection
    self.from = from
    self.openedAt = openedAt
    lastRequestAt = openedAt
  }

  /// A whole request has arrived: what follows has its own time.
  package mutating func noteRequest() { partial = nil }

  mutating func takeRequestCount() -> Int {
    defer { requestCount = 0 }
    return requestCount
  }

  package var host: String { Endpoint(from)?.host ?? from }
}

extension PortClient {
  package var requestBytes: Int { heldBytes }
  package var memoryBytes: Int { heldBytes }
  package var isBlocked: Bool { false }
  package var skipsQueue: Bool { false }
  package var connection: ConnectionID { state.connection }
  package var from: String { state.from }
}

/// How many clients a port serves, and how much each may take. Times are in milliseconds of the
/// monotonic clock.
package struct ClientLimits: Sendable {
  /// The most connections at a time.
  package var clientsMax = 10_000
  /// The most connections from one address other than this machine; `nil`: no limit of its own,
  /// because a whole network may share one address.
  package var perAddressMax: Int?
  /// How long a client may take to log in.
  package var loginMilliseconds: UInt64 = 10_000
  /// How long a request may stay incomplete. Each ``bytesPerSecondMin`` bytes of it add one second.
  package var requestMilliseconds: UInt64 = 10_000
  package var bytesPerSecondMin = 64 << 10
  /// How long a client may send nothing; 0: forever.
  package var idleMilliseconds: UInt64 = 0
  /// How many bytes of a client may wait while its requests are carried out. Above that, the port
  /// stops reading from it.
  package var inputBytesMax = 1 << 20
  /// How many bytes of all clients may wait. Above half of it the port stops reading from waiting
  /// clients; above all of it, it closes a client that sends.
  package var inputTotalMax = 256 << 20

  package init() {}
}
