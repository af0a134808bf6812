/// Identifies a session: a client's numbered writes to one shard or to the controllers, each of
/// which is applied only once.
///
/// The server issues the id. It contains the replicated clock of that moment, so that the server
/// can tell a session that it has deleted from one that it has never seen, without relying on the
/// client's clock.
package struct SessionID: Hashable, Comparable, Sendable {
  /// When the id was issued, by the server's replicated clock, in milliseconds since 1970.
  package var issued: UInt64
  package var nonce: UInt64

  package init(issued: UInt64, nonce: UInt64) {
    self.issued = issued
    self.nonce = nonce
  }

  package static func < (left: Self, right: Self) -> Bool {
    (left.issued, left.nonce) < (right.issued, right.nonce)
  }
}

/// Identifies a write, so that it is applied only once: its session, and its number in the session.
package struct WriteID: Hashable, Sendable {
  package var session: SessionID
  /// Begins at 1, and grows by one with each new write of the session.
  package var sequence: UInt64
  /// The lowest number for which the client still waits. Answers with lower numbers are deleted.
  package var firstUnanswered: UInt64

  package init(session: SessionID, sequence: UInt64, firstUnanswered: UInt64) {
    self.session = session
    self.sequence = sequence
    self.firstUnanswered = firstUnanswered
  }
}
