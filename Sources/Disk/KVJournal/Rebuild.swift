import KVBasics

/// Marks the folder of a controller that was created because all controllers were lost.
package struct Rebuild: Sendable {
  /// The feature level of the shard groups, above which the controllers must not start: that would
  /// confirm an upgrade. `nil`: it is unknown.
  package let level: FeatureLevel?

  package init(level: FeatureLevel? = nil) { self.level = level }

  /// `nil`: the folder has no such mark.
  static func read(_ folder: FolderFiles) throws(RecoveryError) -> Rebuild? {
    guard let size = folder.size(FileNames.rebuilt) else { return nil }
    let bytes = size == 0 ? [] : try folder.read(FileNames.rebuilt, at: 0, count: 1)
    return Rebuild(level: bytes.first.map { FeatureLevel(rawValue: $0) })
  }

  var effects: [FileEffect] {
    let name = FileNames.rebuilt
    let content: [FileEffect] = level.map { [.write(name, offset: 0, bytes: [$0.rawValue])] } ?? []
    return [.create(name)] + content + [.sync(name)]
  }
}
