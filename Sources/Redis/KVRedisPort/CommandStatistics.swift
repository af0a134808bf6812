import KVRedisCommands

/// How often each command was sent, and how long its clients have waited: INFO `commandstats`.
package struct CommandStatistics: Sendable {
  private struct Counts: Sendable {
    var calls: Int64 = 0
    var nanoseconds: UInt64 = 0
    var rejected: Int64 = 0
    var failed: Int64 = 0
  }

  /// By the commands' positions in their table.
  private var counts: [Counts] = Array(repeating: Counts(), count: CommandTable.standard.all.count)

  /// Counts the commands of a pipeline, which share the time that it took.
  @inline(__always)
  mutating func add(_ commands: [CommandFacts], nanoseconds: UInt64) {
    if commands.isEmpty { return }
    let share: UInt64 = nanoseconds / UInt64(commands.count)
    counts.withUnsafeMutableBufferPointer { counts in
      for command in commands {
        counts[Int(command.number)].calls &+= 1
        counts[Int(command.number)].nanoseconds &+= share
      }
    }
  }

  /// Counts a command that is not in the pipeline.
  /// - Parameter isRejected: whether it was refused before it could run.
  mutating func add(_ command: CommandDescription, isRejected: Bool) {
    if isRejected {
      counts[command.number].rejected += 1
    } else {
      counts[command.number].calls += 1
    }
  }

  /// Counts a command that has run and answers with an error.
  mutating func addFailure(of command: CommandDescription) { counts[command.number].failed += 1 }

  /// Those that were sent, sorted by name.
  var sorted: [InfoFacts.Command] {
    zip(CommandTable.standard.all, counts).filter { $1.calls + $1.rejected > 0 }.map {
      command, counts in
      InfoFacts.Command(
        name: command.name, calls: counts.calls,
        microseconds: Int64(clamping: counts.nanoseconds / 1_000),
        rejected: counts.rejected, failed: counts.failed)
    }.sorted { $0.name < $1.name }
  }
}
