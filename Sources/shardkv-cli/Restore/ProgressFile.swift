import Glibc
import KVBackup
import KVBasics
import KVDaemon
import KVTransfers

/// The progress of a restore, in a file outside of the backup, which may be read-only.
struct ProgressFile: RestoreProgress {
  let path: String

  /// - Parameter folder: `nil`: ``stateFolder(_:)``.
  init(_ name: RestoreName, in folder: String?) throws(Failure) {
    path = try Self.makeFolder(folder) + "/" + name.fileName
  }

  /// Returns the folder for progress files, which is created if necessary.
  static func makeFolder(_ folder: String?) throws(Failure) -> String {
    let environment = processEnvironment()
    let parent: String
    if let folder {
      parent = folder
    } else if let state = stateFolder(environment) {
      parent = state
    } else {
      throw Failure(
        .usage,
        "neither HOME nor XDG_STATE_HOME is set: name a folder for the progress file with "
          + "--progress DIR")
    }
    var made = ""
    for part in parent.split(separator: "/", omittingEmptySubsequences: false) {
      made += part + "/"
      if part.isEmpty || mkdir(made, 0o777) == 0 || errno == EEXIST { continue }
      throw Failure(
        .inputOutput,
        "cannot create \(made): \(String(cString: strerror(errno))). Name another folder for the "
          + "progress file with --progress DIR")
    }
    return parent
  }

  func read() -> [UInt8]? {
    try? OpenFile(path, fault: path).read(at: 0, count: 1 << 20, fault: path)
  }

  func write(_ bytes: [UInt8]) throws(Failure) {
    let file = try WholeFile(path, waits: true)
    try file.write(bytes)
    try file.finish()
  }

  /// Deletes the file after a complete restore.
  func remove() { unlink(path) }
}
