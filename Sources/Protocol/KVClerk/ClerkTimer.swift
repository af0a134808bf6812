import KVLinks

/// Events at a certain time.
enum ClerkTimer {
  case deadline(OperationID)
  /// Ends a pause, if the operation is still in it.
  case wake(Ticket)
  /// The timeout for opening a connection.
  case greeting(ConnectionID)
  /// Tries the direct way to the node behind this relayed connection.
  case directAttempt(ConnectionID)
  case refresh
  /// Asks other nodes if the controllers have not answered.
  case search
}
