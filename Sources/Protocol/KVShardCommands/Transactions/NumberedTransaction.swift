import KVBasics
import KVRedisCommands
import KVSessions
import KVShardMap

/// A transaction of a native client, which is applied only once.
package struct NumberedTransaction: Equatable, Sendable {
  package let id: WriteID
  /// The shard that issued the session of ``id``.
  package let home: ShardID
  package let transaction: Transaction
  /// See ``TransactRequest/answersVersion``.
  package let answersVersion: Bool
}

extension ByteWriter {
  package mutating func numberedTransaction(_ request: NumberedTransaction) {
    writeID(request.id)
    shardID(request.home)
    u8(request.answersVersion ? 1 : 0)
    conditions(request.transaction.conditions)
    keyedCommands(request.transaction.commands)
  }
}

extension ByteReader {
  /// Refuses arguments that are not commands on keys.
  package mutating func numberedTransaction(
    _ level: FeatureLevel
  ) throws(ByteError) -> NumberedTransaction {
    let id = try writeID()
    let home = try shardID("shard")
    let flags = try u8("kind of answer")
    guard flags < 2 else { throw .malformed(field: "kind of answer", offset: offset) }
    let conditions = try conditions()
    return NumberedTransaction(
      id: id, home: home,
      transaction: Transaction(conditions: conditions, commands: try keyedCommands(level)),
      answersVersion: flags == 1)
  }
}
