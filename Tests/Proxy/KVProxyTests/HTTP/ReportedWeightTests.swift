import KVBalancing
import KVHTTPProxy
import KVProxy
import Testing

/// Weights that backends report in their answers to health checks.
struct ReportedWeightTests {
  private let a = BackendAddress("10.0.0.1:80")
  private let check = {
    var check = CheckSettings()
    check.weightField = "X-Weight"
    return check
  }()

  private func pool(_ name: String, weight: UInt16, _ check: CheckSettings) -> PoolSettings {
    var pool = PoolSettings(name: name, backends: [Backend(a, weight: weight)])
    pool.check = check
    return pool
  }

  @Test func checksTellEachChangeOnce() {
    var world = CheckedBackends()
    world.update([pool("web", weight: 2, check)])
    func news(_ field: String, status: Int = 200) -> (orders: [BackendOrder], events: [String]) {
      world.behaviours[a] = .answers("HTTP/1.1 \(status) \r\n\(field)Content-Length: 0\r\n\r\n")
      world.run(20 * CheckedBackends.second)
      return world.takeNews()
    }
    #expect(news("x-weight: 7\r\n").orders == [.reportedWeight(a, 7, check)])
    #expect(news("X-Weight: 9\r\n", status: 500).orders == [])
    #expect(news("X-Weight: 0\r\n").events == ["info: backend 10.0.0.1:80 reports the weight 0"])
    #expect(news("").orders == [.reportedWeight(a, nil, check)])
    for wrong in ["50%", "-1", "65536", ""] {
      _ = news("X-Weight: 7\r\n")
      let (orders, events) = news("X-Weight: \(wrong)\r\n")
      #expect(orders == [.reportedWeight(a, nil, check)])
      #expect(events.count { $0.contains("\"\(wrong)\", which is not a number") } == 1)
    }
    _ = news("X-Weight: 7\r\n")
    world.update([pool("web", weight: 2, check), pool("new", weight: 2, check)])
    #expect(world.takeNews().orders == [.reportedWeight(a, 7, check)])
  }

  @Test func aReportReplacesTheSettingsButNotAnOperatorsDecision() {
    var settings = HTTPProxySettings(pools: [
      pool("web", weight: 2, check), pool("other", weight: 3, CheckSettings()),
      pool("drained", weight: 0, check),
    ])
    var stage = HTTPStage { $0 = settings }
    func weights(after input: WorkerInput<HTTPProxySettings>) -> [Int]? {
      stage.tell(input, .report)
      return stage.report?.backends.map(\.peer.weight)
    }
    #expect(weights(after: .order(.reportedWeight(a, 7, check))) == [7, 3, 0])
    #expect(weights(after: .order(.reportedWeight(a, nil, check))) == [2, 3, 0])
    #expect(weights(after: .order(.weight(a, 1))) == [1, 1, 1])
    #expect(weights(after: .order(.reportedWeight(a, 8, check))) == [1, 1, 1])
    #expect(weights(after: .settings(settings)) == [8, 3, 0])
    settings.pools[0].check = CheckSettings()
    #expect(weights(after: .settings(settings)) == [2, 3, 0])
  }
}
