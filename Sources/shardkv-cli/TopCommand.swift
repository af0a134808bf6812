import KVArguments
import KVBasics
import KVClerk
import KVClusterView
import KVJSON
import KVShardMap
import KVStoreRequests
import KVTransfers

extension App {
  func top() throws -> ExitCode {
    let interval = try parsed.nanoseconds("interval", in: 0.1...86_400) ?? 2_000_000_000
    // Before the screen changes, so that connection errors look the same as in other commands.
    var view = try clusterView(needsConfiguration: true)
    // The first reads are slower, because they open connections.
    _ = latencies(view)
    let screen = LiveScreen(clients)
    defer { screen.close() }
    while true {
      let next = clients.now.monotonic + interval
      let report = TopReport(view, latencies: latencies(view))
      let time = UniversalTime(milliseconds: clients.now.wall).text
      let frame = { lines in screen.isLive ? ["\(time)   q: quit"] + lines : [time] + lines + [""] }
      screen.show(isJSON ? [report.json.text] : frame(report.lines()))
      if let end = screen.wait(until: next) { return end }
      do {
        view = try clusterView(needsConfiguration: false)
      } catch {
        let lines = error.message.split(separator: "\n").map(String.init)
        if isJSON { Console.message(error.message) } else { screen.show(frame(lines)) }
      }
    }
  }

  /// The duration of a linearizable read from each group, in nanoseconds. Without groups that do
  /// not answer within a second.
  private func latencies(_ view: ClusterView) -> [GroupID: UInt64] {
    guard let configuration = view.configuration else { return [:] }
    let shards = configuration.shardOfEachGroup
    let answers = clients.measureAll(
      shards.map { .keyspace(.count, of: $0) }, timeout: 1_000 * nanosecondsPerMillisecond)
    var latencies: [GroupID: UInt64] = [:]
    for (shard, answer) in zip(shards, answers) {
      if case .reply = answer.outcome {
        latencies[configuration.owner(of: shard)] = answer.nanoseconds
      }
    }
    return latencies
  }
}

struct TopReport {
  /// The maximum number of hot shards and moves.
  private static let rowsMax = 8
  static let columns = 80

  let view: ClusterView
  let load: ClusterLoad
  /// Nanoseconds.
  let latencies: [GroupID: UInt64]

  init(_ view: ClusterView, latencies: [GroupID: UInt64]) {
    self.view = view
    self.latencies = latencies
    load = ClusterLoad(view)
  }

  /// Lines of at most ``columns`` characters.
  func lines() -> [String] {
    let total = load.total
    var lines = [
      "\(grouped(total.requests)) requests/s: \(grouped(total.reads)) reads, "
        + "\(grouped(total.writes)) writes, \(sized(total.bytes))/s"
    ]
    lines += view.sentences().filter { !$0.isGood }.flatMap {
      wrapped($0.text, width: Self.columns)
    }
    lines += section(groupTable())
    let busy = load.shards.filter { $0.load.reads + $0.load.writes > 0 }
    if !busy.isEmpty {
      lines += section(load.shardTable("HOT SHARD", Array(busy.prefix(Self.rowsMax))))
    }
    if !view.moves.isEmpty {
      let moves = view.moveTable()
      lines += section(Array(moves.prefix(1 + Self.rowsMax)))
      if moves.count > 1 + Self.rowsMax {
        lines.append("… \(moves.count - 1 - Self.rowsMax) more")
      }
    }
    return lines.map { fitting($0, columns: Self.columns) }
  }

  /// `status --json` and the latencies.
  var json: JSON {
    guard case .object(var fields) = view.json else { return view.json }
    let latencies = latencies.sorted { $0.key < $1.key }.map { group, nanoseconds in
      JSON.fields([
        "group": .integer(Int(group.rawValue)), "milliseconds": .number(Double(nanoseconds) / 1e6),
      ])
    }
    fields.append(.init(name: "latencies", value: .array(latencies)))
    return .object(fields)
  }

  private func section(_ lines: [String]) -> [String] { [""] + lines }

  private func groupTable() -> [String] {
    let members = view.groups.filter { $0.group != .none && $0.isMember }
    if members.isEmpty { return ["No group has joined."] }
    let rows = members.map { party in
      let sum = load.groups.first { $0.group == party.group }?.sum
      let latency = latencies[party.group].map { "\(fixed(Double($0) / 1e6, 1)) ms" }
      return [
        "\(party.group)", fitting(party.leaderAddress ?? "none", columns: 21),
        sum.map { grouped($0.reads) } ?? "?", sum.map { grouped($0.writes) } ?? "?",
        sum.map { sized($0.bytes) } ?? "?", latency ?? "?",
        "\(view.configuration?.shards.count { $0.owner == party.group } ?? 0)",
      ]
    }
    return table(
      ["GROUP", "LEADER", "READS/S", "WRITES/S", "DATA/S", "LATENCY", "SHARDS"], rows,
      right: [2, 3, 4, 5, 6])
  }
}
