import Glibc
import KVArguments
import KVBasics
import KVDaemon
import KVJournal
import KVStorage

/// Shows or checks a data folder.
func lookAtJournal(_ command: ParsedCommand) throws -> ExitCode {
  let path = command.operands[1]
  let isVerified = try verb(command) == "verify"
  guard !isVerified || !command.isOn("records") else {
    throw UsageError("--records works only with 'journal inspect'")
  }
  let view = try view(path)
  let (report, holder) = try look(view)
  let text = JournalText(path: path, report: report, strangers: try strangers(view), holder: holder)
  if command.isOn("json") {
    EventLog.put(text.json.text + "\n", on: STDOUT_FILENO)
  } else {
    EventLog.put(lines(isVerified ? text.verdict : text.overview), on: STDOUT_FILENO)
  }
  if command.isOn("records") { try putRecords(of: report, view, asJSON: command.isOn("json")) }
  guard isVerified else { return .done }
  if !text.findings.isEmpty { return .damagedData }
  return report.unreadable.isEmpty ? .done : .inputOutput
}

func lines(_ lines: [String]) -> String { lines.joined(separator: "\n") + "\n" }

/// The action for the folder in the next operand.
func verb(_ command: ParsedCommand) throws(UsageError) -> String {
  let verb = command.operands[0]
  guard verb == "inspect" || verb == "verify" else {
    throw UsageError("'\(verb)' is not an action: use inspect or verify")
  }
  return verb
}

func view(_ path: String) throws(Failure) -> FolderView {
  let names = (try? MachineFolder.read(at: path))?.replicas.map(\.folder) ?? []
  try MachineFolder.refuse(
    path, .noInput, advice: "give that of one of its replicas, \(names.joined(separator: " or "))")
  do throws(StorageError) {
    return try FolderView(path)
  } catch {
    throw Failure(.noInput, "\(error); give a data folder")
  }
}

/// Inspects the folder. A running replica may be between two writes, and deletes files: so the
/// check is repeated after a finding, and only what remains is reported.
private func look(_ view: FolderView) throws -> (JournalReport, Int32?) {
  var report = try once(view)
  let holder = view.holder()
  for _ in 0..<4 where holder != nil && !(report.findings.isEmpty && report.unreadable.isEmpty) {
    var pause = timespec(tv_sec: 0, tv_nsec: 50_000_000)
    nanosleep(&pause, nil)
    view.refresh()
    report = report.confirmed(by: try once(view))
  }
  return (report, holder)
}

private func once(_ view: FolderView) throws(Failure) -> JournalReport {
  do throws(RecoveryError) {
    return try JournalReport(view.reader)
  } catch {
    switch error {
    case .unreadable: throw Failure(.inputOutput, "\(view.path): \(error)")
    default: throw Failure(.noInput, "\(view.path): \(error)")
    }
  }
}

/// Entries that are not regular files.
private func strangers(_ view: FolderView) throws(Failure) -> [(name: String, kind: String)] {
  try inputOutput { () throws(StorageError) in
    try view.items().filter { $0.size == nil }.map { ($0.name, $0.kind) }
      .sorted { $0.name < $1.name }
  }
}

/// Prints each record as it is read, to save memory.
private func putRecords(
  of report: JournalReport, _ view: FolderView, asJSON: Bool
) throws(Failure) {
  if !asJSON { EventLog.put("\n" + RecordText.heading + "\n", on: STDOUT_FILENO) }
  for segment in report.segments {
    let file = FolderReader.File(name: segment.name, size: segment.size)
    do throws(RecoveryError) {
      var stream = try RecordStream(view.reader, file)
      var lines: [String] = []
      while let record = try stream.next() {
        lines.append(asJSON ? RecordText.json(record).text : RecordText.line(record))
        if lines.count >= 256 { flush(&lines) }
      }
      flush(&lines)
    } catch {
      throw Failure(.inputOutput, "\(view.path): \(error)")
    }
  }
}

private func flush(_ lines: inout [String]) {
  if lines.isEmpty { return }
  EventLog.put(lines.joined(separator: "\n") + "\n", on: STDOUT_FILENO)
  lines = []
}
