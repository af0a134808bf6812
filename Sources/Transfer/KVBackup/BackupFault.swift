/// An error in a backup with its position.
package struct BackupFault: Error, Hashable, Sendable, CustomStringConvertible {
  package var file: String
  /// `nil`: the whole file.
  package var offset: Int?
  package var problem: String
  /// `false`: the file may be whole, but this program cannot read it.
  package var isDamage: Bool = true

  package init(_ file: String, at offset: Int? = nil, _ problem: String) {
    self.file = file
    self.offset = offset
    self.problem = problem
  }

  package var description: String {
    "\(file)\(offset.map { ", byte \($0)" } ?? ""): \(problem)"
  }
}

/// Access to the files of one backup.
package protocol BackupFiles {
  /// Prepended to file names in errors, such as the folder with a slash; may be empty.
  var place: String { get }
  /// Returns fewer than `count` bytes only at the end of the file.
  func read(_ name: String, at offset: Int, count: Int) throws(BackupFault) -> [UInt8]
}
