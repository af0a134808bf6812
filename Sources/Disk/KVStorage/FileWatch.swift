import Glibc
import KVEventLoop

/// Notices when somebody deletes a file that a replica needs, as a job that cleans up `*.log` does.
/// Writes and syncs of an open file succeed although it has no name any more.
package struct FileWatch {
  /// The results of the checks so far.
  struct Record {
    /// The needed files that have existed. Others may not have been created yet.
    private var seen: Set<String> = []
    private var missing: Set<String> = []

    /// A snapshot may be written again under its old name, so one check is not enough.
    /// - Parameters:
    ///   - found: whether each file existed.
    ///   - needed: the files that are still needed after the check.
    /// - Returns: a file that was deleted.
    mutating func take(_ found: [String: Bool], needed: [String]) -> String? {
      let before = missing
      seen = seen.union(found.filter(\.value).keys).intersection(needed)
      missing = seen.filter { found[$0] == false }
      return missing.intersection(before).min()
    }
  }

  private let questions = Mailbox<[String]>()
  private let answers = Mailbox<[String: Bool]>()
  private var isAsking = false
  private var record = Record()

  /// Starts a thread for the checks, because they can block as long as the disk does.
  package init(_ folder: String) {
    startThread { [questions, answers] in
      while true {
        questions.wakeup.wait()
        for names in questions.takeAll() {
          // Other errors, such as those of a network file system, do not show a deletion.
          let found = names.map { ($0, access("\(folder)/\($0)", F_OK) == 0 || errno != ENOENT) }
          answers.send(Dictionary(found) { $1 })
        }
      }
    }
  }

  /// Call this once a second, with the names of the files that are needed now.
  /// - Returns: one that was deleted; `nil`: none is known.
  package mutating func check(_ needed: [String]) -> String? {
    let answer = answers.takeAll().last
    if answer != nil || !isAsking { questions.send(needed) }
    isAsking = true
    return answer.flatMap { record.take($0, needed: needed) }
  }
}
