import KVBasics
import KVJournal
import KVRaftMessages
import KVShardMap

struct JournalText {
  var path: String
  var report: JournalReport
  /// Entries that are not regular files, which recovery ignores.
  var strangers: [(name: String, kind: String)]
  /// The process that has locked the folder.
  var holder: Int32?

  /// Real damage only, without incomplete writes of a running process.
  var findings: [JournalReport.Finding] {
    report.findings.filter { holder == nil || !$0.isTornTail }
  }

  private var unfinished: [JournalReport.Finding] {
    report.findings.filter { holder != nil && $0.isTornTail }
  }

  var overview: [String] {
    var lines = [heading]
    lines += identityLines
    lines += section(segmentRows) + section(snapshotRows) + section(otherRows)
    lines += outlookLines
    lines += findingLines
    return lines
  }

  /// The result of `verify`.
  var verdict: [String] {
    var lines = findingLines
    for file in report.others where file.kind != .spare {
      lines.append("\(file.name): \(file.kind.rawValue)")
    }
    lines += strangers.map { "\($0.name): \($0.kind): ignored" }
    if let trust = outlook?.trust, let cause = trust.cause, findings.isEmpty {
      lines.append(
        "the replica is in doubt (\(cause.words), doubt \(trust.doubts)) until its group has sent "
          + "the data that may be missing")
    }
    if case .refused(let error) = report.outlook { lines.append("at the next start: \(error)") }
    let count = findings.count
    lines.append(
      "\(path): \(contents): "
        + (count == 0
          ? report.unreadable.isEmpty ? "sound" : "some files could not be read"
          : "\(count) damaged place\(count == 1 ? "" : "s")"))
    return lines
  }

  private var outlook: JournalReport.Start? {
    if case .starts(let start) = report.outlook { start } else { nil }
  }

  private var contents: String {
    func several(_ count: Int, _ one: String, _ many: String) -> String {
      "\(count) \(count == 1 ? one : many)"
    }
    let entries = report.segments.reduce(0) { $0 + $1.entries }
    let spares = report.others.count { $0.kind == .spare }
    return several(report.segments.count, "segment", "segments") + " with "
      + several(entries, "entry", "entries") + ", "
      + several(report.snapshots.count, "snapshot", "snapshots") + ", "
      + several(spares, "spare", "spares")
  }

  private var heading: String {
    "Folder    \(path)" + (holder.map { ", in use by process \($0)" } ?? "")
  }

  private var identityLines: [String] {
    var lines: [String] = []
    if let identity = report.identity {
      lines.append("Owner      \(describe(identity)), incarnation \(identity.incarnation)")
      let mapping = identity.layout.mapping.name.replacing("-", with: " ")
      lines.append("Keys      \(identity.layout.shardCount) shards by \(mapping)")
      let members = identity.members.map { "\($0.id)=\($0.peer)" }.joined(separator: " ")
      lines.append("\(identity.isJoiner ? "Joins as " : "Members ")  \(members)")
    }
    if report.identitiesAgree {
      lines.append("Identity  intact, and its copy matches")
    } else {
      for file in report.identities {
        lines.append("Identity  \(file.name): \(file.problem ?? "intact")")
      }
    }
    return lines
  }

  private var segmentRows: [[String]] {
    let heading = ["SEGMENT", "AFTER", "INDEXES", "TERMS", "ENTRIES", "BATCHES", "USED", "BYTES"]
    return [heading + ["DOUBTS", "ENDS WITH"]]
      + report.segments.map { segment in
        if let problem = segment.problem {
          return [segment.name, "", "", "", "", "", "", "\(segment.size)", "", problem]
        }
        return [
          segment.name, "\(segment.lastBefore)", Self.range(segment.indexes),
          Self.range(segment.terms), "\(segment.entries)", "\(segment.batches)",
          "\(segment.usedBytes)", "\(segment.size)", Self.doubts(segment.trust),
          Self.words(segment.tail),
        ]
      }
  }

  private static func range<Value: Hashable & CustomStringConvertible>(
    _ range: ClosedRange<Value>?
  ) -> String {
    guard let range else { return "none" }
    return range.lowerBound == range.upperBound
      ? "\(range.lowerBound)" : "\(range.lowerBound)-\(range.upperBound)"
  }

  private static func doubts(_ trust: Trust) -> String {
    "\(trust.doubts)" + (trust.cause.map { " (\($0.words))" } ?? "")
  }

  private static func words(_ tail: SegmentReport.Tail) -> String {
    switch tail {
    case .endMark: "end mark"
    case .sealed(let next): "seal, next is \(next)"
    case .other(let reason): reason
    }
  }

  private var snapshotRows: [[String]] {
    if report.snapshots.isEmpty { return [] }
    return [["SNAPSHOT", "LAST", "SECTIONS", "BYTES", "STATE"]]
      + report.snapshots.map { snapshot in
        let last = snapshot.metadata.map { "\($0.last)" } ?? "?"
        let state = snapshot.problem.map { "byte \($0.offset): \($0.reason)" } ?? "intact"
        return [snapshot.name, last, "\(snapshot.sectionBytes.count)", "\(snapshot.size)", state]
      }
  }

  private var otherRows: [[String]] {
    let rows =
      report.others.map { [$0.name, "\($0.size)", $0.kind.rawValue] }
      + strangers.map { [$0.name, "", "\($0.kind): ignored"] }
    return rows.isEmpty ? [] : [["OTHER", "BYTES", "WHAT"]] + rows
  }

  private var outlookLines: [String] {
    switch report.outlook {
    case .refused(let error): return ["", "At the next start: \(error)"]
    case .starts(let start):
      var text = "At the next start: the log ends at \(start.last), with \(start.entries) entries"
      text += start.snapshot.map { " and the snapshot at \($0)" } ?? " and no snapshot"
      text += "; term \(start.hardState.term), "
      text += start.hardState.vote.map { "vote for \($0)" } ?? "no vote"
      text +=
        start.trust.cause == nil
        ? "; not in doubt"
        : "; in doubt: \(Self.doubts(start.trust))"
      return ["", text] + start.notes.map { "  \($0)" } + start.repairs.map { "  would \($0)" }
    }
  }

  private var findingLines: [String] {
    var lines: [String] = []
    for finding in findings {
      let index = finding.index.map { ", log index \($0)" } ?? ""
      lines.append("\(finding.file), byte \(finding.offset)\(index): \(finding.reason)")
      lines.append("  at the next start: \(finding.consequence)")
    }
    for finding in unfinished {
      lines.append(
        "\(finding.file), byte \(finding.offset): incomplete (\(finding.reason)). Process "
          + "\(holder ?? 0) writes there, so this is not damage: check again, or after it has "
          + "stopped"
      )
    }
    return lines + report.unreadable
  }
}

/// A table after an empty line; nothing if there are no rows below the header.
func section(_ rows: [[String]]) -> [String] {
  rows.count > 1 ? [""] + table(rows[0], Array(rows.dropFirst())) : []
}
