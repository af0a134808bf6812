import KVBasics
import KVRaftMessages
import KVShardMap

/// The content of one snapshot file.
package struct SnapshotReport: Sendable {
  package var name: String
  package var size: UInt64
  /// `nil` if the header is damaged. Then only the name, the size and the problem are known.
  package var metadata: SnapshotMetadata?
  package var cluster = ClusterID(rawValue: 0)
  package var group = GroupID.none
  package var groupIdentity = GroupIdentity(rawValue: 0)
  package var replica = ReplicaID(rawValue: 0)
  /// The size of each section before the first damaged one.
  package var sectionBytes: [Int] = []
  /// The first position at which the file differs from what was written.
  package var problem: (offset: UInt64, reason: String)?

  var owner: SegmentHeader.Owner?
  private var file: SnapshotFile?

  init(_ file: FolderReader.File, unreadable reason: String) {
    name = file.name
    size = file.size
    problem = (0, reason)
  }

  /// Reads a file that may be a snapshot, whatever its name is, and checks every byte. Throws if
  /// the file cannot be read, or has another format version.
  package init(_ reader: FolderReader, _ file: FolderReader.File) throws(RecoveryError) {
    try self.init(FolderFiles(reader, [file]), file)
  }

  init(_ folder: FolderFiles, _ file: FolderReader.File) throws(RecoveryError) {
    let scan = try SnapshotScan(folder, file)
    name = file.name
    size = file.size
    problem = scan.problem
    guard let owner = scan.owner, let found = scan.found else { return }
    self.owner = owner
    (cluster, group) = (owner.cluster, owner.group)
    (groupIdentity, replica) = (owner.groupIdentity, owner.replica)
    metadata = found.metadata
    sectionBytes = found.sections.map {
      Int($0.upperBound - $0.lowerBound) - SnapshotFormat.sectionHeaderBytes
    }
    self.file = found
  }

  /// Returns the content of one section.
  package func section(_ number: Int, _ reader: FolderReader) throws -> [UInt8] {
    guard let file, file.sections.indices.contains(number) else {
      throw ByteError.truncated(field: "sections", offset: number)
    }
    let place = file.sections[number]
    let count = Int(place.upperBound - place.lowerBound)
    return try Journal.decodeSection(
      reader.read(FileRead(name: name, offset: place.lowerBound, count: count)))
  }
}
