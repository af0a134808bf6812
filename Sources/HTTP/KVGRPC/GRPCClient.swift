import KVHTTP2
import KVPorts

/// How much the clients of gRPC at one port may take together. Sizes are bytes.
package struct GRPCLimits: Sendable {
  package var connection: HTTP2Limits = HTTP2Limits()
  /// Calls in progress, including streams. More are refused.
  package var callsMax: Int = 100_000
  /// Those among them that were not admitted. Above it, the client with the most is disconnected.
  package var strangerCallsMax = 30_000
  /// A message of a request, and one of a call that was not admitted.
  package var messageBytesMax: Int = 2 << 20
  package var strangerMessageBytesMax: Int = 16 << 10
  /// Requests that are not complete. Above it, calls that would add to them are refused.
  package var partialBytesMax: Int = 128 << 20
  /// Responses that wait for clients to read. Above it, the client with the most is disconnected.
  package var unsentBytesMax: Int = 256 << 20
  /// A stream is congested when so many of its bytes wait, or when any do and so many of all.
  /// With a lower mark, each burst above its window would send a stream's watchers to the history.
  package var congestionBytes: (stream: Int, all: Int) = (1 << 20, 32 << 20)
  /// The frames that are read in one turn, and those of one client before it is the next one's.
  package var framesPerTurnMax: (all: Int, client: Int) = (4_096, 512)
  /// The responses of one turn; the last one may exceed it.
  package var bytesPerTurnMax: Int = 1 << 20

  package init() {}
}

/// How a connection has come to its port.
package struct HTTP2Arrival: Sendable {
  /// Whether other processes listen at its socket, too.
  package var isAtSharedPort = false
  /// Whether it is above the limit of connections. It may send one request that is not gRPC.
  package var isSpare = false

  package init() {}
}

/// One connection of a client of gRPC.
final class GRPCClient: PortClient, @unchecked Sendable {
  var state: ClientState
  var http: HTTP2Connection
  /// By their streams.
  var calls: [Int: GRPCCall] = [:]
  /// The bytes of their incomplete messages.
  var partialBytes: Int = 0
  /// No call has an earlier deadline.
  var deadline: UInt64 = .max
  /// Whether it is in the port's list of clients with something to send.
  var isTouched: Bool = false
  /// Whether it may stay connected without requests.
  var mayBeIdle = false
  /// How many of its calls are other requests of HTTP, which have time limits of their own.
  var plainCount = 0
  /// How many of its calls of gRPC were not admitted.
  var strangerCount = 0
  var arrival = HTTP2Arrival()
  var isListening: Bool { mayBeIdle || plainCount > 0 }

  init(_ state: ClientState, _ limits: HTTP2Limits) {
    (self.state, http) = (state, HTTP2Connection(limits))
  }

  var heldBytes: Int { http.bufferedBytes + partialBytes }
  // Making one request wait for memory would hold up all calls of the connection.
  var requestBytes: Int { 0 }
  var memoryBytes: Int { 0 }
  /// Calls do not wait for each other.
  var isIdle: Bool { true }
  var isLoggedIn: Bool { http.isOpen && !arrival.isSpare }
}
