import KVBasics

/// The folders of incremental backups inside that of their full backup.
package struct ChainFolders: Hashable, Sendable {
  /// Folders with a manifest, oldest first.
  package private(set) var finished: [String] = []
  /// The first folder without a manifest, because a backup or its upload was interrupted.
  package private(set) var unfinished: String?

  /// Folder names are numbered from 1.
  package static func name(_ number: Int) -> String {
    "incremental-" + padded("\(number)", to: 4)
  }

  /// The reverse of ``name(_:)``; `nil`: this is another name.
  package static func number(of name: String) -> Int? {
    Int(name.dropFirst("incremental-".count)).flatMap { $0 > 0 && name == Self.name($0) ? $0 : nil }
  }

  /// - Parameters:
  ///   - names: all entries of the full backup's folder.
  ///   - place: the path of that folder with a slash, for errors; may be empty.
  ///   - hasManifest: whether a folder contains a manifest.
  /// - Throws: if a backup is missing that later ones need.
  package init(
    among names: some Sequence<String>, place: String, hasManifest: (String) -> Bool
  ) throws(BackupFault) {
    var numbers = Set(names.compactMap(Self.number))
    var next = Self.name(1)
    while numbers.contains(finished.count + 1), hasManifest(next) {
      finished.append(next)
      numbers.remove(finished.count)
      next = Self.name(finished.count + 1)
    }
    var number = finished.count + 1
    while !hasManifest(Self.name(number)), numbers.remove(number) != nil {
      (unfinished, number) = (next, number + 1)
    }
    guard let later = numbers.min() else { return }
    throw BackupFault(
      "\(place)\(next)/\(BackupManifest.name)",
      "the file is missing, but \(Self.name(later)) builds on it")
  }
}
