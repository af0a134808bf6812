import KVAccess
import KVDataCommands
import KVRedisCommands

/// Counters since the start of the process or CONFIG RESETSTAT.
package struct RedisCounters: Sendable {
  package var connections: Int64 = 0
  package var rejected: Int64 = 0
  package var commands: Int64 = 0
  package var bytesIn: Int64 = 0
  package var bytesOut: Int64 = 0
  package var protocolErrors: Int64 = 0
  package var dropped: Int64 = 0
  package var keys = KeyCounts()
  var denials: [Denial.Cause: Int64] = [:]
  package var errors = ErrorCounts()
  var byCommand: CommandStatistics = CommandStatistics()

  /// Fills in the figures of INFO.
  func add(to information: inout InfoFacts) {
    information.connectionsReceived = connections
    information.connectionsRejected = rejected
    information.commandsProcessed = commands
    information.bytesIn = bytesIn
    information.bytesOut = bytesOut
    information.protocolErrors = protocolErrors
    information.keyHits = keys.hits
    information.keyMisses = keys.misses
    information.expiredKeys = keys.expired
    information.expiredFields = keys.expiredFields
    information.evictedKeys = keys.evicted
    information.denials = denials
    information.errorReplies = errors.total
    information.errors = errors.sorted.map { .init(word: $0.word, count: $0.count) }
    information.commands = byCommand.sorted
  }
}
