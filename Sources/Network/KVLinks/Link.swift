/// A port that accepts connections, or a purpose for which connections are opened. The owner of the
/// ports defines them and the protocol at each.
package struct PortKind: RawRepresentable, Hashable, Comparable, Sendable {
  package let rawValue: UInt32
  package init(rawValue: UInt32) { self.rawValue = rawValue }

  // Implemented explicitly, because other modules would otherwise compare by calls of generic code.
  package static func == (left: Self, right: Self) -> Bool { left.rawValue == right.rawValue }
  package static func != (left: Self, right: Self) -> Bool { left.rawValue != right.rawValue }
  package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}

extension PortKind {
  /// Connections from replicas of the same group, other groups and native clients. They send
  /// ``WireMessage``s.
  package static let node = PortKind(rawValue: 1)
  /// HTTP clients of a node. The node's other ports have lower numbers.
  package static let http = PortKind(rawValue: 5)
}

/// Identifies a connection within a process; ids are never reused. The code that opens or accepts
/// connections at a port numbers them from 1.
package struct ConnectionID: Hashable, Comparable, Sendable {
  package let portKind: PortKind
  package let number: UInt64

  package init(_ portKind: PortKind, _ number: UInt64) {
    self.portKind = portKind
    self.number = number
  }

  /// Used by dictionaries and sets instead of the standard hash, which protects against chosen keys
  /// and takes several times as long. Nobody else chooses these numbers.
  package func _rawHashValue(seed: Int) -> Int {
    let mixed =
      (number ^ UInt64(portKind.rawValue) &<< 32 ^ UInt64(truncatingIfNeeded: seed))
      &* 0x9E37_79B9_7F4A_7C15
    return Int(truncatingIfNeeded: mixed ^ mixed &>> 32)
  }

  package static func == (left: Self, right: Self) -> Bool {
    left.number == right.number && left.portKind == right.portKind
  }
  package static func != (left: Self, right: Self) -> Bool { !(left == right) }
  package static func < (left: Self, right: Self) -> Bool {
    left.portKind == right.portKind ? left.number < right.number : left.portKind < right.portKind
  }
}

/// How long a connection that this side opens may exist without a sign that anything arrives. The
/// loop and the simulated network use the same limits.
///
/// Lost packets are sent again after pauses that double. So after a failure of the network, an old
/// connection stays dead for as long as the failure took, while a new one works at once. It is
/// better to close it and let the deciding side open another. Answers of the other program would
/// not show this reliably, because a slow disk or a large message delays them, too.
package enum LinkPatience {
  /// For the other side to accept the connection, however far away it is. If the request for the
  /// connection is lost, the system would only repeat it after a second.
  package static let connectMilliseconds: UInt64 = 900
  /// For the other machine to acknowledge anything that was sent, whatever its program does. This
  /// is enough for three losses in a row.
  package static let deliveryMilliseconds: UInt64 = 2_000
}

/// Why a connection has ended, as far as the deciding side acts on it; the reason is for people.
package enum LinkFault: Hashable, Sendable {
  /// The other side reads too slowly, so that too many bytes waited to be sent.
  case overfull
  /// The host name has no address.
  case unresolved
  case other
}

/// An event of the network.
package enum LinkInput: Sendable {
  /// A client has connected to the listening socket.
  case accepted(ConnectionID, from: String)
  /// A client of ``PortKind/http`` or ``PortKind/node`` has shown a valid certificate with this
  /// common name. It follows ``accepted(_:from:)`` at once.
  case certified(ConnectionID, name: String)
  /// A connection that this side requested is open.
  case connected(ConnectionID)
  /// The next bytes of the stream, in pieces of any size.
  case received(ConnectionID, [UInt8])
  /// The other side has ended its direction, and may still read. Close the connection once
  /// everything was sent. For connections that this side opened, except relays,
  /// ``closed(_:reason:)`` is reported instead.
  case finished(ConnectionID)
  /// The connection has ended or could not be opened: nothing more can be received or sent on it.
  /// Not reported for a connection that this side closed.
  case closed(ConnectionID, reason: String, fault: LinkFault = .other)
  /// Too many bytes wait to be sent on the connection, or (`false`) no longer too many. In the
  /// meantime the loop reads nothing from accepted connections. Not reported for connections that
  /// this side opened, except relays.
  case congested(ConnectionID, Bool)
  /// The host name of this connection does not resolve, for this reason, or (`nil`) resolves again.
  /// Reported once per name, even if several connections use it; they use the last known address.
  case name(ConnectionID, String, problem: String?)

  /// The connection that the event belongs to.
  package var connection: ConnectionID {
    switch self {
    case .accepted(let connection, from: _), .connected(let connection),
      .received(let connection, _), .finished(let connection), .closed(let connection, _, _),
      .congested(let connection, _), .name(let connection, _, problem: _),
      .certified(let connection, name: _):
      connection
    }
  }
}

/// What the network must do.
package enum LinkEffect: Sendable {
  /// Open a connection to `host:port`. Bytes that are sent before it is open wait.
  case connect(ConnectionID, String)
  /// Send these bytes after the previous ones.
  case send(ConnectionID, [UInt8])
  /// Send the waiting bytes, then end this direction, which the other side gets as
  /// ``LinkInput/finished(_:)``. Its bytes are still received.
  case finish(ConnectionID)
  /// Send the waiting bytes, then close.
  case close(ConnectionID)
  /// Close at once without sending the waiting bytes, in a way that the other side recognizes as a
  /// failure.
  case abort(ConnectionID)
  /// Stop receiving for now, so that a fast sender must wait. A few bytes that were already read
  /// may still arrive.
  case pause(ConnectionID)
  /// Continue after ``pause(_:)``.
  case resume(ConnectionID)
}
