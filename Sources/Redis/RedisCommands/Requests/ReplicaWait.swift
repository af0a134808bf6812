import RESP

/// The arguments of WAIT.
package struct ReplicaWait: Hashable, Sendable {
  /// How many replicas must have acknowledged all earlier writes.
  package let count: Int64
  /// How long the client waits at most; 0: as long as the server allows.
  package let milliseconds: UInt64

  init(_ arguments: RESPRequest) throws(CommandError) {
    count = try integer(arguments[1])
    guard let time = strictInteger(arguments[2]) else {
      throw CommandError("ERR timeout is not an integer or out of range")
    }
    guard let milliseconds = UInt64(exactly: time) else {
      throw CommandError("ERR timeout is negative")
    }
    self.milliseconds = milliseconds
  }

  /// Redis' answer to WAIT on a replica.
  package static var refusedOnReplica: CommandError {
    CommandError(
      "ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a "
        + "replica is configured to be writable (which is not the default) writes to replicas are "
        + "just local and are not propagated.")
  }
}
