import KVBasics

/// Provides a captured state in sections. Their bytes are the same on every replica.
package protocol SnapshotCapture: Sendable {
  /// Replaces the content of `section` with the next section, and reuses the memory. Returns
  /// `false` after the last section.
  mutating func nextSection(into section: inout [UInt8]) -> Bool
}

/// Restores a state from the sections of a snapshot.
package protocol SnapshotRestorer: Sendable {
  associatedtype Machine: Sendable
  /// Reads the next section. Throws if no ``SnapshotCapture`` can have produced it.
  mutating func consume(_ section: [UInt8]) throws(ByteError)
  /// Returns the state. Throws if sections are missing.
  func finish() throws(ByteError) -> Machine
}
