import KVRESP

/// The arguments of WAIT and WAITAOF.
package struct ReplicaWait: Hashable, Sendable {
  /// How many replicas must have acknowledged all earlier writes.
  package let count: Int64
  /// How long the client waits at most; 0: as long as the server allows.
  package let milliseconds: UInt64
  /// Whether the answer also says that the leader has the writes on its disk: WAITAOF.
  private let isForDisks: Bool

  init(_ arguments: RESPRequest) throws(CommandError) {
    try self.init(count: try integer(arguments[1]), timeout: arguments[2], isForDisks: false)
  }

  init(forDisks arguments: RESPRequest) throws(CommandError) {
    guard 0...1 ~= (try integer(arguments[1])) else {
      throw CommandError("ERR value is out of range, value must between 0 and 1")
    }
    guard let count = strictInteger(arguments[2]), count >= 0 else {
      throw CommandError("ERR value is out of range, must be positive")
    }
    try self.init(count: count, timeout: arguments[3], isForDisks: true)
  }

  /// The answer if so many replicas have the writes.
  package func reply(_ replicas: RESPReply) -> RESPReply {
    isForDisks ? .array([.integer(1), replicas]) : replicas
  }

  private init(count: Int64, timeout: [UInt8], isForDisks: Bool) throws(CommandError) {
    (self.count, self.isForDisks) = (count, isForDisks)
    guard let time = strictInteger(timeout) else {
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
