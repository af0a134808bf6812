/// Facts for INFO that only the program around the node knows.
package struct ProgramFacts: Hashable, Sendable {
  /// The version of shardkv, not of Redis.
  package var version = ""
  /// 40 random hexadecimal digits, which change with each start.
  package var runID = String(repeating: "0", count: 40)
  package var processID: Int32 = 0
  package var operatingSystem = ""

  package init() {}
}

/// The resources that the process uses, as the system reports them: bytes, and seconds of processor
/// time.
package struct ProcessMeasure: Hashable, Sendable {
  /// The allocated memory.
  package var usedMemory: Int64 = 0
  package var residentMemory: Int64 = 0
  package var peakMemory: Int64 = 0
  package var machineMemory: Int64 = 0
  package var systemSeconds = 0.0
  package var userSeconds = 0.0
  /// Open files and connections, and the limit for them.
  package var openFiles = 0
  package var openFilesMax = 0
  /// The longest time in which the event loop did not serve its sockets, since the start and in the
  /// last minute.
  package var longestTurnMicroseconds: UInt64 = 0
  package var longestRecentTurnMicroseconds: UInt64 = 0

  package init() {}
}
