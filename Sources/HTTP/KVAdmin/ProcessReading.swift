/// What the process uses, as the system says.
package struct ProcessReading: Hashable, Sendable {
  /// Seconds of processors, of the program and of the system for it.
  package var processorSeconds = 0.0
  package var residentBytes: UInt64 = 0
  package var openFiles = 0
  /// So many may be open.
  package var openFilesMax = 0
  /// Since 1970.
  package var startedSeconds = 0.0

  package init() {}
}
