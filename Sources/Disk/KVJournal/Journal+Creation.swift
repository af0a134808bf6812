/// What a folder contains that is created at the first start of a node and used at all later ones.
package enum FolderStage: Hashable, Sendable {
  case empty
  case complete
  /// Its creation was interrupted, so its files are worthless.
  case unfinished
  /// It never had any data, and its group knows this replica with another folder.
  case superseded
  /// It has files, but no replica.
  case foreign(String)

  /// - Parameter names: the files in the folder.
  package init(_ names: [String]) {
    if names.contains(FileNames.superseded) {
      self = .superseded
    } else if names.contains(FileNames.unfinished) {
      self = .unfinished
    } else if names.contains(FileNames.identity) || names.contains(FileNames.identityCopy) {
      self = .complete
    } else {
      self = names.first.map { .foreign($0) } ?? .empty
    }
  }
}

extension Journal {
  /// Replaces all files of a folder by those of a new replica. If this is interrupted, the folder
  /// stays `unfinished` or `superseded`.
  package static func create(
    _ identity: ReplicaIdentity, settings: JournalSettings, replacing names: [String]
  ) -> [FileEffect] {
    let marks = [FileNames.superseded, FileNames.unfinished]
    var effects: [FileEffect] = []
    if !names.contains(where: marks.contains) { effects += mark(FileNames.unfinished) }
    effects += names.filter { !marks.contains($0) }.map { .remove($0) }
    effects += format(identity, settings: settings)
    let present = names.filter(marks.contains)
    effects += (present.isEmpty ? [FileNames.unfinished] : present).map { .remove($0) }
    return effects + [.syncFolder]
  }

  /// Lets the next start create the folder again, for a new replica.
  package static var supersede: [FileEffect] { mark(FileNames.superseded) }

  private static func mark(_ name: String) -> [FileEffect] {
    [.create(name), .sync(name), .syncFolder]
  }
}
