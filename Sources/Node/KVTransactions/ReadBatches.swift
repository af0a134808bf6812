import KVKeyspace
import KVShardMap

/// The reads over several groups that begin together. Short jobs for the same groups are joined, so
/// that they share the messages.
struct ReadBatches {
  /// What the jobs of a batch have in common.
  private enum Subject: Hashable {
    case groups(Set<GroupID>)
    /// If one of these blocking commands finds something, all need a transaction.
    case awaitedKeys(Set<KeyHash>)
  }

  /// The most bytes of the commands that several clients share a read for.
  private static let bytesMax = 4 << 10

  private let configuration: Configuration
  /// The window as it will be when these have begun.
  private(set) var window: ReadWindow
  private(set) var all: [[TransactionJob]] = []
  private var open: [Subject: (place: Int, bytes: Int)] = [:]
  /// The jobs that will not begin.
  var failed: [(TransactionJob, TransactionFailure)] = []

  init(_ window: ReadWindow, _ configuration: Configuration) {
    (self.window, self.configuration) = (window, configuration)
  }

  /// - Returns: `false` if the job must wait for room in the window.
  mutating func add(_ job: TransactionJob) -> Bool {
    let (bytes, groups) = (job.transaction.commands.argumentBytes, job.groups(in: configuration))
    let subject: Subject? =
      !job.maySharePlainRead ? nil : job.mayWait ? .awaitedKeys(Set(job.claims)) : .groups(groups)
    if let subject, let (place, before) = open[subject], before + bytes <= Self.bytesMax {
      all[place].append(job)
      open[subject] = (place, before + bytes)
      return true
    }
    guard
      job.answerBytesMax == 0
        || window.admits(groups, of: configuration.groups.count, isLarge: job.isLargeRead)
    else { return false }
    window.reserve(job.answerBytesMax, in: groups)
    if let subject { open[subject] = (all.count, bytes) }
    all.append([job])
    return true
  }
}

extension TransactionJob {
  /// What its question to one group reserves in a ``ReadWindow``, in bytes.
  var answerBytesMax: Int {
    showsValues && !mayWait ? ReadWindow.answerBytesMax(isLarge: isLargeRead) : 0
  }
}
