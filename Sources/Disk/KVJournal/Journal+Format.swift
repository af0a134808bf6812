import KVRaftMessages
import KVShardMap
import Raft

extension Journal {
  /// Returns the effects with which `init` fills an empty folder. The identity is created last and
  /// by a rename, so a folder with an identity is complete.
  /// - Parameter rebuild: `nil` unless this controller replaces a lost one.
  package static func format(
    _ identity: ReplicaIdentity, settings: JournalSettings, rebuild: Rebuild? = nil
  ) -> [FileEffect] {
    let header = SegmentHeader(
      owner: SegmentHeader.Owner(identity), segment: 1, previous: 0, last: .zero,
      hardState: HardState(), prewritten: UInt64(prewrittenBytes(settings)), chain: 0)
    var effects = makeSegment(header).effects
    effects += rebuild?.effects ?? []
    let bytes = IdentityFile.encode(identity)
    effects += writeIdentity(bytes, to: FileNames.identityCopy)
    effects += writeIdentity(bytes, to: FileNames.identity)
    return effects
  }

  /// Returns the effects that create or replace a file atomically.
  static func writeIdentity(_ bytes: [UInt8], to name: String) -> [FileEffect] {
    let temporary = FileNames.identityTemporary
    return [
      .create(temporary), .write(temporary, offset: 0, bytes: bytes), .sync(temporary), .syncFolder,
      .rename(temporary, to: name), .syncFolder,
    ]
  }
}
