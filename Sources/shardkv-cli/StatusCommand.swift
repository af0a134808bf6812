import KVBasics
import KVClusterView
import KVShardMap
import KVWire

extension App {
  func status() throws -> ExitCode {
    let report =
      parsed.isOn("check")
      ? try examine()
      : HealthReport(view: try clusterView(needsConfiguration: false))
    show(report.view.json, lines(report.view))
    for failure in report.failures { Console.message(failure) }
    return parsed.isOn("check") ? report.code : .done
  }

  private func lines(_ view: ClusterView) -> [String] {
    let cluster = view.groups.lazy.compactMap(\.freshest).first.map { "\($0.cluster)" } ?? "?"
    let number = view.configuration.map { "\($0.number)" } ?? "unknown"
    let count = view.configuration.map { "   \($0.layout.shardCount) shards" } ?? ""
    let policy = view.configuration.map { "   policy \($0.policy.name)" } ?? ""
    var lines = [style.bold("Cluster \(cluster)   configuration \(number)\(count)\(policy)")]
    lines += view.sentences().map { $0.isGood ? style.good($0.text) : style.bad($0.text) }
    lines += section(
      ["GROUP", "LEADER", "TERM", "SURVIVES", "WEIGHT", "SHARDS", "KEYS", "DATA"],
      view.groupRows(), right: [2, 4, 5, 6, 7])
    lines += section(
      ["GROUP", "REPLICA", "ROLE", "TERM", "APPLIED", "COMMIT", "LAG", "DISK", "FREE", "FOR DATA"],
      view.replicaRows(), right: [3, 4, 5, 6, 7, 8, 9])
    if case let memory = view.memoryTable(), !memory.isEmpty { lines += section(memory) }
    lines += section(
      ["GROUP", "STATUS", "SHARDS", "KEYS", "DATA"],
      view.shardRows(isDetailed: parsed.isOn("details")), right: [3, 4])
    lines += section(["GROUP", "DATABASES"], view.databaseRows(), right: [])
    return lines + (view.moves.isEmpty ? [] : section(view.moveTable()))
  }

  private func section(_ header: [String], _ rows: [[String]], right: Set<Int>) -> [String] {
    rows.isEmpty ? [] : section(table(header, rows, right: right))
  }

  private func section(_ table: [String]) -> [String] {
    ["", style.faint(table[0])] + table.dropFirst()
  }
}

extension ClusterView {
  fileprivate func groupRows() -> [[String]] {
    present.map { view in
      let status = view.freshest
      let owned = status?.shards.filter(\.isOwned) ?? []
      let isController = view.group == .none
      let isUnknown = status == nil || view.unapplied?.snapshotIndex == .zero
      let count =
        isUnknown ? configuration?.shards.count { $0.owner == view.group } ?? 0 : owned.count
      func shown(_ text: String) -> String { isController ? "" : isUnknown ? "?" : text }
      return [
        isController ? "controllers" : "\(view.group)" + (view.isMember ? "" : " (left)"),
        view.leaderAddress ?? "none",
        status.map { "\($0.term)" } ?? "?",
        view.survives < 0
          ? "lost" : view.survives == 1 ? "1 failure" : "\(view.survives) failures",
        isController || !view.isMember
          ? "" : configuration?.share(of: view.group).text ?? "",
        isController ? "" : String(count), shown(grouped(owned.reduce(0) { $0 + $1.keys })),
        shown(sized(owned.reduce(0) { $0 + $1.bytes })),
      ]
    }
  }

  fileprivate func replicaRows() -> [[String]] {
    present.flatMap { view in
      view.replicas.map { replica in
        let name = view.group == .none ? "controllers" : "\(view.group)"
        guard let status = replica.status else {
          return [name, replica.address, "does not answer", "", "", "", "", "", "", ""]
        }
        return [
          name, replica.address, "\(status.role)", "\(status.term)",
          grouped(status.appliedIndex.rawValue),
          grouped(status.commitIndex.rawValue),
          grouped(lag(of: status, in: view)),
          sized(status.journalBytes + status.snapshotBytes),
          status.disk.map { sized($0.free) } ?? "", status.disk?.left.map { sized($0) } ?? "",
        ]
      }
    }
  }

  fileprivate func databaseRows() -> [[String]] {
    Dictionary(grouping: databases, by: \.group).sorted { $0.key < $1.key }.map { group, places in
      let texts = places.map { place in
        "\(place.database)" + (place.bytes.map { $0 < 1 << 20 ? "" : " (\(sized($0)))" } ?? "")
      }
      return [group == .none ? "none" : "\(group)", texts.joined(separator: ", ")]
    }
  }

  fileprivate func shardRows(isDetailed: Bool) -> [[String]] {
    var rows: [[String]] = []
    for view in present where view.group != .none {
      let reports = view.freshest?.shards ?? []
      if isDetailed {
        rows += reports.map { row(view, $0.status, [$0]) }
        continue
      }
      for status in ShardStatus.allCases {
        let matching = reports.filter { $0.status == status }
        if !matching.isEmpty { rows.append(row(view, status, matching)) }
      }
    }
    return rows
  }

  /// Moves in the same state share a row.
  func moveTable() -> [String] {
    var parts: [[Move]] = []
    for move in moves {
      let place = parts.firstIndex { part in
        part.first.map {
          move.copy == nil && $0.copy == nil && move.obstacle != nil
            && ($0.from, $0.to) == (move.from, move.to) && $0.obstacle == move.obstacle
        } ?? false
      }
      if let place { parts[place].append(move) } else { parts.append([move]) }
    }
    let rows = parts.compactMap { part in
      part.first.map { move in
        [
          ranges(part.map(\.shard.index)), "\(move.from)", "\(move.to)", move.state, move.done,
          move.obstacle == nil ? move.rate : "",
          move.obstacle ?? move.secondsLeft.map { "\(lasting(seconds: $0)) left" } ?? "",
        ]
      }
    }
    let header = ["MOVING SHARD", "FROM", "TO", "STATUS", "COPIED", "RATE", ""]
    guard moves.contains(where: \.isCopy) else {
      return table(Array(header.prefix(4)), rows.map { Array($0.prefix(4)) })
    }
    return table(header, rows)
  }

  private func row(
    _ view: GroupView, _ status: ShardStatus, _ reports: [ShardSummary]
  ) -> [String] {
    let name =
      view.survives < 0 && reports.allSatisfy(\.isOwned)
      ? "Unavailable" : status == .copying ? "Copying" : status.name
    return [
      "\(view.group)", name,
      ranges(reports.map(\.shard.index)),
      grouped(reports.reduce(0) { $0 + $1.keys }),
      sized(reports.reduce(0) { $0 + $1.bytes }),
    ]
  }
}
