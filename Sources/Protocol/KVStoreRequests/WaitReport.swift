import KVBasics
import KVRESP

/// Tells a leader which clients of a node have begun or ceased to wait for its keys. The answer is
/// `StoreResult.count`: 1 if the leader has taken the report, and 0 if it lacks an earlier one.
package struct WaitReport: Sendable {
  /// A client that waits in a blocking command.
  package struct Wait: Sendable {
    /// Higher for clients of the node that began later.
    package let waiter: UInt64
    /// For how long it has waited, in nanoseconds.
    package let age: UInt64
    package let command: RESPRequest

    package init(waiter: UInt64, age: UInt64, command: RESPRequest) {
      (self.waiter, self.age, self.command) = (waiter, age, command)
    }
  }

  /// Counts the reports. With 0, the leader forgets what it knows of the node.
  package var number: UInt64
  package var begun: [Wait] = []
  package var ended: [UInt64] = []

  package init(number: UInt64) { self.number = number }

  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.kindOfWork(.waits)
    writer.varint(number)
    writer.varint(begun.count)
    for wait in begun {
      writer.varint(wait.waiter)
      writer.varint(wait.age)
      writer.blobs(Array(wait.command))
    }
    writer.varint(ended.count)
    for waiter in ended { writer.varint(waiter) }
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader = ByteReader(bytes)
    guard try reader.kindOfWork() == .waits else { throw reader.wrongKind }
    number = try reader.varint("number")
    for _ in 0..<(try reader.count("waits", limit: reader.remaining)) {
      let (waiter, age) = (try reader.varint("waiter"), try reader.varint("age"))
      begun.append(
        Wait(waiter: waiter, age: age, command: RESPRequest(try reader.blobs("command"))))
    }
    for _ in 0..<(try reader.count("ended waits", limit: reader.remaining)) {
      ended.append(try reader.varint("waiter"))
    }
    try reader.finish("report")
  }
}
