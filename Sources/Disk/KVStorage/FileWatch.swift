import Glibc
import KVEventLoop

/// Notices when somebody deletes, replaces or empties a file that a replica needs, as jobs do that
/// clean up or rotate `*.log`. Writes and syncs of an open file succeed all the same.
package struct FileWatch {
  /// The results of the checks so far.
  struct Record {
    /// The needed files that have existed. Others may not have been created yet.
    private var seen: Set<String> = []
    private var missing: Set<String> = []

    /// A snapshot may be written again under its old name, so one check is not enough.
    /// - Parameters:
    ///   - found: whether each file was intact.
    ///   - needed: the files that are still needed after the check.
    /// - Returns: a file that is lost.
    mutating func take(_ found: [String: Bool], needed: [String]) -> String? {
      let before = missing
      seen = seen.union(found.filter(\.value).keys).intersection(needed)
      missing = seen.filter { found[$0] == false }
      return missing.intersection(before).min()
    }
  }

  /// Looks at the files. The journal neither shortens a segment nor uses its name twice.
  struct Inspector {
    /// `O_PATH` of <linux/fcntl.h>, which Swift does not import.
    private static let pathOnly: Int32 = 0o10_000_000

    private let folder: String
    private var sizes: [String: off_t] = [:]
    /// The segments that are being written. Only the number of an inode that is open is stable on
    /// all file systems.
    private var descriptors: [String: Int32] = [:]

    init(_ folder: String) { self.folder = folder }

    /// Whether each file is intact. Errors such as those of a network file system do not count.
    mutating func inspect(_ names: [String]) -> [String: Bool] {
      let segments = names.filter(Self.isSegment)
      for name in Set(sizes.keys).subtracting(segments) { sizes[name] = nil }
      for (name, descriptor) in descriptors where !segments.suffix(2).contains(name) {
        close(descriptor)
        descriptors[name] = nil
      }
      for name in segments.suffix(2) where descriptors[name] == nil {
        let descriptor = open("\(folder)/\(name)", Self.pathOnly | O_CLOEXEC)
        if descriptor >= 0 { descriptors[name] = descriptor }
      }
      var found: [String: Bool] = [:]
      for name in names { found[name] = isIntact(name) }
      return found
    }

    private static func isSegment(_ name: String) -> Bool { name.hasPrefix("wal-") }

    private mutating func isIntact(_ name: String) -> Bool {
      var (named, opened) = (stat(), stat())
      guard stat("\(folder)/\(name)", &named) == 0 else { return errno != ENOENT }
      guard Self.isSegment(name) else { return true }
      guard named.st_size >= sizes[name] ?? 0 else { return false }
      sizes[name] = named.st_size
      guard let descriptor = descriptors[name], fstat(descriptor, &opened) == 0 else { return true }
      return (opened.st_dev, opened.st_ino) == (named.st_dev, named.st_ino)
    }
  }

  private let questions = Mailbox<[String]>()
  private let answers = Mailbox<[String: Bool]>()
  private var isAsking = false
  private var record = Record()

  /// Starts a thread for the checks, because they can block as long as the disk does.
  package init(_ folder: String) {
    startThread { [questions, answers] in
      var inspector = Inspector(folder)
      while true {
        questions.wakeup.wait()
        for names in questions.takeAll() { answers.send(inspector.inspect(names)) }
      }
    }
  }

  /// Call this once a second, with the names of the files that are needed now.
  /// - Returns: one that is lost; `nil`: none is known.
  package mutating func check(_ needed: [String]) -> String? {
    let answer = answers.takeAll().last
    if answer != nil || !isAsking { questions.send(needed) }
    isAsking = true
    return answer.flatMap { record.take($0, needed: needed) }
  }
}
