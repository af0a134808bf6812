import KVBasics
import KVClerk
import KVClusterView
import KVJSON
import KVShardMap

extension ClusterView {
  /// The exit code according to the nodes' status.
  var verdict: ExitCode { isHealthy ? .done : isAvailable ? .no : .unavailable }
}

/// The shared result of `status --check` and `health`, so that both have the same exit code.
struct HealthReport {
  var view: ClusterView
  var probes: [(part: String, result: String)] = []
  /// Why the user has no right to run the probe.
  var denial: String?
  /// Groups that failed the probe.
  var failures: [String] = []

  var code: ExitCode { failures.isEmpty ? view.verdict : .unavailable }
  /// Every shard is served, and each group can commit an entry that needs no space.
  var isServing: Bool { failures.isEmpty && view.isServing }
  var problems: [String] { failures + view.sentences().filter { !$0.isGood }.map(\.text) }
}

extension App {
  func health() throws -> ExitCode {
    let report = try examine()
    // 'status --check' reports everything else without the probe.
    if let denial = report.denial { throw Failure(.usage, denial) }
    show(
      JSON.fields([
        "healthy": .bool(report.code == .done), "available": .bool(report.code != .unavailable),
        "problems": .array(report.problems.map { .string($0) }),
      ]), report.probes.map { "\($0.part)  \($0.result)" })
    let problems = report.problems.joined(separator: "\n")
    guard report.isServing else { throw Failure(.unavailable, problems) }
    if !isJSON, !problems.isEmpty { Console.message(problems) }
    return parsed.isOn("check") ? report.code : .done
  }

  /// Requests the status of all nodes until every shard is served or the time is up. Then makes
  /// each group commit a write.
  func examine() throws(Failure) -> HealthReport {
    let deadline = clients.now.monotonic + timeout
    while true {
      let found = Result { () throws(Failure) in
        try clusterView(needsConfiguration: false)
      }
      let pause: UInt64 = 100
      let isLate = clients.now.monotonic + pause * nanosecondsPerMillisecond >= deadline
      let isOver = isLate || clients.lack != nil || clients.turnedAway != nil
      if case .success(let view) = found, view.isServing || view.isEmpty || isOver {
        var report = HealthReport(view: view)
        if view.isServing { probe(&report) }
        return report
      }
      // Starting nodes, elections and moving shards need a moment.
      if isOver { _ = try found.get() }
      clients.pause(milliseconds: pause)
    }
  }

  /// Sends a query to the controllers, and to each group with shards a write without effect.
  private func probe(_ report: inout HealthReport) {
    guard let configuration = report.view.configuration else { return }
    let keys = Self.probeKeys(configuration).sorted { $0.key < $1.key }
    let answers = clients.measureAll(
      [.query(nil)] + keys.map { .write(key: $0.value, .delete) }, timeout: timeout)
    for (part, answer) in zip(["controllers"] + keys.map { "group \($0.key)" }, answers) {
      switch answer.outcome {
      case .reply:
        let verb = part == "controllers" ? "answered" : "committed a probe write"
        report.probes.append(
          (part, "\(verb) in \(fixed(Double(answer.nanoseconds) / 1e6, 1)) ms"))
      case .failed(let error) where error.isDenied: report.denial = error.message
      case .failed(let error): report.failures.append("\(part): \(error.message)")
      }
    }
  }

  /// One key in a shard of each group.
  private static func probeKeys(_ configuration: Configuration) -> [GroupID: [UInt8]] {
    let owners = Set(configuration.shards.map(\.owner)).subtracting([.none])
    var keys: [GroupID: [UInt8]] = [:]
    var number = 0
    while keys.count < owners.count, number < 10_000_000 {
      let key = Array("shardkv:probe:\(number)".utf8)
      let owner = configuration.owner(of: configuration.layout.shard(of: key))
      if owner != .none, keys[owner] == nil { keys[owner] = key }
      number += 1
    }
    return keys
  }
}
