import KVBasics

/// What the controllers' leader has decided about machines. The state machine stores its bytes
/// without reading them, so replicas of all versions apply them alike.
package struct MachineDocument: Hashable, Sendable {
  /// It fits into one entry of the log, and into one section of a snapshot.
  package static let bytesMax = 768 << 10

  /// Each document is stored only as the successor of the one that it was derived from. 0: there is
  /// none.
  package var version: UInt64
  package var bytes: [UInt8]

  package init(version: UInt64 = 0, bytes: [UInt8] = []) {
    (self.version, self.bytes) = (version, bytes)
  }
}

extension ByteWriter {
  mutating func machineDocument(_ document: MachineDocument) {
    varint(document.version)
    blob(document.bytes)
  }
}

extension ByteReader {
  mutating func machineDocument() throws(ByteError) -> MachineDocument {
    let version = try varint("version of the machines")
    guard (1..<UInt64.max / 2).contains(version) else {
      throw .malformed(field: "version of the machines", offset: offset)
    }
    return MachineDocument(version: version, bytes: try blob("machines"))
  }
}
