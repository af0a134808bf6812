import KVAdmin
import KVMetrics
import KVProxyAdmin
import KVReports
import KVWire
import Testing

/// The tables, and what has to agree with them: the docs, the rules for Prometheus, and the
/// dashboard.
struct MetricsTableTests {
  private let metrics = MetricsTable.metrics
  private let proxy = ProxyMetrics.sections.flatMap(\.metrics)

  @Test func namesFollowTheRulesOfPrometheus() {
    checkNames(metrics)
    checkNames(proxy)
    #expect(
      Set(metrics.map(\.name)).intersection(proxy.map(\.name)).allSatisfy {
        $0.hasPrefix("process_")
      })
  }

  private func checkNames<Reading>(_ metrics: [KVAdmin.Metric<Reading>]) {
    // OpenMetrics leaves out the ending of counters.
    let families = metrics.map { $0.kind == .counter ? String($0.name.dropLast(6)) : $0.name }
    #expect(Set(families).count == metrics.count)
    for metric in metrics {
      let name = metric.name
      #expect(name.hasPrefix("shardkv_") || name.hasPrefix("process_"), "\(name)")
      #expect(name.hasSuffix("_total") == (metric.kind == .counter), "\(name)")
      #expect(metric.kind != .histogram || metric.unit == "seconds", "\(name)")
      // What would have to be escaped on the page or in the docs.
      #expect(!metric.help.contains { "\\\"\n|".contains($0) } && metric.help.hasSuffix("."))
      #expect(!metric.labels.contains(MetricsTable.groupLabel) && !metric.labels.contains("le"))
      // Prometheus gives these to what it scrapes.
      #expect(Set(metric.labels).isDisjoint(with: ["job", "instance", "cluster"]), "\(name)")
    }
  }

  /// Whoever renames a metric finds who names it.
  @Test func whatIsNamedExists() throws {
    let files =
      try Repository.files(under: "Packaging", endings: ["yml", "json"])
      + Repository.files(under: "docs", endings: ["md"])
    #expect(
      files.contains("Packaging/grafana/shardkv.json")
        && files.contains("docs/reference/metrics.md"))
    let known = names(metrics).union(names(proxy))
    for file in files {
      let names = try Repository.text(file).matches(of: #/\b(?:shardkv|process)_[a-z_]+\b/#)
        .map { String($0.0) }
      let unknown = Set(names).subtracting(known).subtracting(Self.otherNames).sorted()
      #expect(unknown.isEmpty, "\(file) names \(unknown)")
    }
  }

  /// All that may stand in a query.
  private func names<Reading>(_ metrics: [KVAdmin.Metric<Reading>]) -> Set<String> {
    var names = Set(metrics.map(\.name))
    for metric in metrics where metric.kind == .histogram {
      names.formUnion(["bucket", "sum", "count"].map { "\(metric.name)_\($0)" })
    }
    return names
  }

  /// Lines of Redis' INFO.
  private static let otherNames: Set = ["shardkv_version", "process_id"]

  @Test func thePageOfTheDocsHasTheTables() throws {
    let page = try Repository.text("docs/reference/metrics.md")
    let heading = "## All metrics of nodes\n"
    let start = try #require(page.range(of: heading))
    let wanted =
      page[..<start.upperBound] + documentation(MetricsTable.sections)
      + "\n## All metrics of the proxy\n" + documentation(ProxyMetrics.sections)
    #expect(try Repository.agrees("docs/reference/metrics.md", with: String(wanted)))
  }

  private func documentation<Reading>(_ sections: [MetricsSection<Reading>]) -> String {
    sections.map { section in
      let rows = section.metrics.map { metric in
        let labels = metric.labels.map { "`\($0)`" }.joined(separator: ", ")
        return "| `\(metric.name)` | \(metric.kind.rawValue) | \(labels) | \(metric.help) |\n"
      }
      return "\n### \(section.title)\n\n| Name | Kind | Labels | What it is |\n"
        + "| --- | --- | --- | --- |\n" + rows.joined()
    }.joined()
  }

  /// Each counter of a node is shown, but for those that a metric with labels tells better.
  @Test func countersOfTheStatusAreShown() throws {
    let source = try Repository.text("Sources/Node/KVNode/Node+Status.swift")
    let names = source.matches(of: #/name: "(\w+)", value: /#).map { String($0.1) }
    #expect(names.count > 10)
    let told: Set = [
      "requests", "syncs", "configurationFetches", "longestTurnMicroseconds",
      "blockedClients",
    ]
    for name in names where !told.contains(name) {
      var reading = SampleNode.leader()
      let page = MetricsPage(reading, .prometheus).text
      let place = try #require(reading.status.counters.firstIndex { $0.name == name }, "\(name)")
      reading.status.counters[place].value += 1
      #expect(MetricsPage(reading, .prometheus).text != page, "\(name)")
    }
  }
}
