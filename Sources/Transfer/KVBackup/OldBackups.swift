/// Selects old backups to delete.
package enum OldBackups {
  package struct Folder: Hashable, Sendable {
    package var name: String
    /// The end times of its backups, in milliseconds since 1970.
    package var ended: [UInt64]

    package init(name: String, ended: [UInt64]) {
      self.name = name
      self.ended = ended
    }
  }

  /// The folders that contain none of the newest `count` backups, sorted by name. A folder is kept
  /// or deleted as a whole, because an incremental backup needs all earlier ones in its folder.
  /// - Parameter current: a folder to keep even if the clocks were wrong.
  package static func superfluous(
    among folders: [Folder], keeping count: Int, and current: String
  ) -> [String] {
    let all = folders.flatMap { folder in folder.ended.map { (time: $0, name: folder.name) } }
    let newest = all.sorted { $0 > $1 }.prefix(count)
    let kept = Set(newest.map(\.name)).union([current])
    return folders.map(\.name).filter { !kept.contains($0) }.sorted()
  }
}
