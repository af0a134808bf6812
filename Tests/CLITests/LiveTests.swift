import KVArguments
import KVBasics
import KVClusterView
import KVShardMap
import KVWire
import Testing

@testable import shardkv_cli

struct LiveTests {
  /// Long addresses, all shards busy, and moves that wait with a reason.
  func busyView() -> ClusterView {
    var cluster = TestCluster()
    for (address, var status) in cluster.statuses where status.group != .none {
      status.knownLevel = .newest
      status.loads = status.shards.map {
        ShardLoad(shard: $0.shard, reads: 12_345_678, writes: 9_876_543, bytes: 1 << 40)
      }
      cluster.statuses[address] = status
    }
    cluster.configuration.goal.targets = [ShardID(0): GroupID(2), ShardID(3): GroupID(1)]
    return cluster.view
  }

  @Test func topFitsItsColumns() {
    let view = busyView()
    let report = TopReport(view, latencies: [GroupID(1): 1_234_567])
    let lines = report.lines()
    #expect(lines.allSatisfy { $0.count <= 80 })
    #expect(lines[0].hasPrefix("88,888,884 requests/s: 49,382,712 reads, 39,506,172 writes"))
    #expect(lines.contains { $0.hasPrefix("1  ") && $0.contains("1.2 ms") })
    #expect(lines.contains { $0.hasPrefix("2  ") && $0.contains("?") })
    #expect(lines.contains { $0.hasPrefix("MOVING SHARD") })
    let json = report.json.text
    #expect(json.hasPrefix(String(view.json.text.dropLast())))
    #expect(json.hasSuffix(#""latencies":[{"group":1,"milliseconds":1.234567}]}"#))
  }

  @Test func aScreenIsDrawnWithinItsSize() {
    let lines = ["a long line", "b\t\u{1B}[2J", "c", "d"]
    let frame = LiveScreen.frame(lines, rows: 3, columns: 6)
    #expect(
      String(decoding: frame, as: UTF8.self)
        == "\u{1B}[H\u{1B}[Ka lon…\r\n\u{1B}[Kb  [2J\r\n\u{1B}[J… 2 more lines")
  }

  @Test func onlyItsKeysEndAScreen() {
    #expect(LiveScreen.end(by: Array("q".utf8)[...]) == .done)
    #expect(LiveScreen.end(by: [3]) == .interrupted)
    #expect(LiveScreen.end(by: Array("x\u{1B}[A".utf8)[...]) == nil)
  }

  /// What stands behind the repeated command is for that.
  @Test func watchPassesOptionsOn() throws {
    let line = ["--timeout", "1s", "watch", "-n", "0.5", "status", "--details", "-n", "--", "x"]
    guard case .run(let parsed) = commandTable.parse(line, environment: [:]) else {
      Issue.record("it is not understood")
      return
    }
    #expect(parsed.command == "watch" && parsed["interval"] == "0.5")
    #expect(parsed.operands == ["status", "--details", "-n", "--", "x"])
    for name in App.readingCommands { #expect(commandTable.command(named: name) != nil) }
  }

  @Test func timesToLiveCanBeGivenBack() throws {
    let texts: [(Int64, String?)] = [
      (59_987, "59.987s"), (60_000, "60s"), (1_050, "1.05s"), (0, "0s"), (7, "0.007s"), (-1, nil),
    ]
    for (milliseconds, text) in texts {
      #expect(App.seconds(milliseconds) == text)
      if let text { #expect(try Quantity.milliseconds(text) == UInt64(milliseconds)) }
    }
  }
}
