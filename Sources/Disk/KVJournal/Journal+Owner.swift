extension Journal {
  /// The replica that a folder belongs to, without reading its log or snapshots.
  package static func owner(of reader: FolderReader) throws(RecoveryError) -> ReplicaIdentity {
    let folder = try FolderFiles(reader)
    var identity = try readIdentity(folder).identity
    if let survivor = try readSurvivor(folder) { identity.take(survivor) }
    return identity
  }
}
