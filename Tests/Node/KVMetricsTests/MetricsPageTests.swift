import KVAdmin
import KVBasics
import KVMetrics
import KVReports
import KVShardMap
import KVWire
import Raft
import Testing

struct MetricsPageTests {
  private func lines(
    _ reading: NodeReading, _ format: MetricsPage.Format = .prometheus
  ) -> [String] {
    MetricsPage(reading, format).text.split(separator: "\n").map(String.init)
  }

  /// `Tests/System/http/test_metrics.py` has Prometheus' own tool read that file.
  @Test func theWholePageIsAsItWas() throws {
    let page = MetricsPage(SampleNode.leader(), .prometheus).text
    #expect(try Repository.agrees("Tests/Transcripts/Metrics/leader.txt", with: page))
    for metric in MetricsTable.metrics {
      #expect(page.contains("# TYPE \(metric.name) \(metric.kind.rawValue)\n"), "\(metric.name)")
    }
  }

  @Test func openMetricsNamesFamiliesWithoutEndings() {
    let lines = lines(SampleNode.leader(), .openMetrics)
    #expect(lines.last == "# EOF")
    for line in [
      "# TYPE shardkv_build info",
      "shardkv_build_info{group=\"2\",version=\"1.4.0\",commit=\"495c0cf4aecd\"} 1",
      "# TYPE process_cpu_seconds counter", "# UNIT process_cpu_seconds seconds",
      "process_cpu_seconds_total 12.75",
    ] {
      #expect(lines.contains(line), "\(line)")
    }
  }

  @Test func onlyLeadersTellOfShardsAndFollowers() {
    var reading = SampleNode.leader()
    reading.status.role = .follower
    (reading.status.followers, reading.status.copies) = ([], [])
    let text = MetricsPage(reading, .prometheus).text
    #expect(text.contains("shardkv_raft_is_leader{group=\"2\"} 0\n"))
    for name in ["shard_served", "shard_keys", "follower_lag_entries", "tolerated_failures"] {
      #expect(!text.contains("_\(name)"), "\(name)")
    }
  }

  /// A controller has neither shards nor Redis' clients, and what was not measured is left out.
  @Test func whatIsNotKnownIsLeftOut() {
    var status = SampleNode.leader().status
    status.group = .none
    (status.shards, status.copies, status.counters) = ([], [], [])
    (status.disk, status.memory, status.clock, status.agreement) = (nil, nil, nil, nil)
    let reading = NodeReading(status: status, measures: NodeMeasures(), version: "1")
    let text = MetricsPage(reading, .prometheus).text
    #expect(text.contains("shardkv_raft_term{group=\"0\"} 7\n"))
    for name in [
      "shardkv_shard", "shardkv_redis", "disk_free", "_offset", "_elections", "process_",
    ] {
      #expect(!text.contains(name), "\(name)")
    }
  }

  @Test func labelsAreEscaped() {
    var reading = SampleNode.leader()
    reading.version = "a\"b\\c\nd"
    let label = #"version="a\"b\\c\nd""#
    #expect(lines(reading).contains { $0.hasPrefix("shardkv_build_info{group=\"2\",\(label),") })
  }

  /// Three of five voters must go on; with two sets of voters, both must.
  @Test(arguments: [
    (5, 0, 0, 2), (5, 1, 0, 1), (5, 2, 0, 0), (5, 3, 0, 0), (5, 1, 3, 0), (4, 0, 0, 1),
    (3, 0, 0, 1), (1, 0, 0, 0),
  ])
  func failuresAreTolerated(voters: Int, silent: Int, outgoing: Int, tolerated: Int) {
    var reading = SampleNode.leader()
    let ids = (0..<voters).map { ReplicaID(rawValue: UInt64($0) + 1) }
    reading.status.voters = ids
    reading.status.outgoing = Array(ids.suffix(outgoing))
    reading.status.followers = ids.dropFirst().enumerated().map { offset, id in
      let isSilent = offset >= voters - 1 - silent
      return NodeStatus.Follower(
        replica: id, match: .zero, silentMilliseconds: isSilent ? 60_000 : 0)
    }
    #expect(lines(reading).contains("shardkv_raft_tolerated_failures{group=\"2\"} \(tolerated)"))
  }
}
