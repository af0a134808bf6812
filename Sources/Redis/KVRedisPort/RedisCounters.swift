import KVAccess
import KVDataCommands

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
}
