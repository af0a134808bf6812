import Glibc

/// The owner for files that root creates, such as in a repair or a manual start: the replica's
/// service must be able to read them later.
struct FolderOwner {
  private let user: uid_t
  private let group: gid_t

  /// `nil`: this process does not run as root, or root owns the folder.
  init?(of folder: Int32) {
    var status = stat()
    guard geteuid() == 0, fstat(folder, &status) == 0, status.st_uid != 0 else { return nil }
    (user, group) = (status.st_uid, status.st_gid)
  }

  /// Sets the owner of a file or folder that root created. Skips files with several hard links,
  /// because an attacker could have linked a foreign file here.
  func give(_ file: Int32) {
    var status = stat()
    guard fstat(file, &status) == 0, status.st_uid == 0,
      status.st_mode & S_IFMT == S_IFDIR || status.st_nlink == 1
    else { return }
    // In some containers root may not do this. Then only root can start the replica.
    _ = fchown(file, user, group)
  }

  /// Sets the owner of all files, including older files of root, which would prevent the service
  /// from starting.
  func giveAll(in folder: Int32, _ path: String) {
    for name in (try? readNames(of: folder, folder: path)) ?? [] {
      let file = openat(folder, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY)
      guard file >= 0 else { continue }
      give(file)
      close(file)
    }
  }
}
