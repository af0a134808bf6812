import KVBasics

/// The settings of a journal.
package struct JournalSettings: Hashable, Sendable {
  /// Size of a segment in bytes. A new segment is filled with zeros up to this size before it is
  /// used, so that later syncs need not make a new file size durable. Only a record that is too
  /// large for any segment makes a file longer. The next batch then begins a new segment.
  package var segmentBytes = 4 << 20
  /// How many bytes of the newest entries recovery returns. The others stay on the disk.
  package var recoveredBytesMax = 1 << 20

  package var bugs: PlantedBugs = []

  package init() {}
}
