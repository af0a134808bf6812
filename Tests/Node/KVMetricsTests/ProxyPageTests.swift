import KVAdmin
import KVBalancing
import KVProxy
import Testing

@testable import KVProxyAdmin

/// The page of a proxy that has a value for every metric.
struct ProxyPageTests {
  private let status: ProxyStatus = {
    var facts = ProxyFacts(mode: "http", startedAt: 1_797_000_000_250, settings: [])
    facts.version = "1.4.0"
    facts.commit = "495c0cf4aecd"
    facts.certificateExpiry = 1_799_000_000
    facts.settingsReadAt = 1_797_000_100_000
    var process = ProcessReading()
    process.processorSeconds = 12.75
    process.residentBytes = 90 << 20
    (process.openFiles, process.openFilesMax) = (41, 1_024)
    process.startedSeconds = 1_797_000_000.25
    return ProxyStatus(facts, [report(1), report(2)], process, time: 1_797_000_200_000)
  }()

  /// One worker's, in which some counts are as many times larger.
  private static func report(_ factor: UInt64) -> WorkerReport {
    var pool = BackendPool()
    pool.update([Backend("10.0.0.1:9001", weight: 3), Backend("[::1]:9001"), Backend("db:9001")])
    pool.observe(BackendAddress("[::1]:9001"), isHealthy: false)
    pool.setEnabled(BackendAddress("db:9001"), false)
    pool.began(BackendAddress("10.0.0.1:9001"))
    var report = WorkerReport()
    (report.clients, report.requests) = (25, 1)
    report.refusals = [400: 1, 503: 4]
    report.redirects = [.moved: 3]
    report.backends = pool.peers.map { peer in
      BackendReport(
        pool: "web", peer: peer, isBackup: false,
        isAvailable: pool.isAvailable(peer.address, now: 1))
    }
    report.backends[0].counts.responses = [200: 1_000 * factor, 503: 2]
    report.backends[0].counts.firstByte.record(nanoseconds: 700_000 * factor)
    (report.backends[0].counts.connections, report.backends[0].counts.connectionsOpened) = (8, 31)
    report.backends[0].counts.sentBytes = 5_000
    report.backends[0].counts.receivedBytes = 7_000_000
    report.backends[1].counts.failures = [.timeout: 3 * factor]
    report.backends[1].counts.retries = [.timeout: 3 * factor, .stale: 1]
    return report
  }

  /// `Tests/System/http/test_metrics.py` has Prometheus' own tool read that file.
  @Test func theWholePageIsAsItWas() throws {
    let page = MetricsPage(status, ProxyMetrics.all, .prometheus).text
    #expect(try Repository.agrees("Tests/Transcripts/Metrics/proxy.txt", with: page))
    for metric in ProxyMetrics.all {
      #expect(page.contains("# TYPE \(metric.name) \(metric.kind.rawValue)\n"), "\(metric.name)")
    }
  }

  @Test func allWorkersCount() {
    let page = MetricsPage(status, ProxyMetrics.all, .prometheus).text
    let web = "{pool=\"web\",backend=\"10.0.0.1:9001\""
    for line in [
      "shardkv_proxy_connections 50", "shardkv_proxy_refusals_total{code=\"503\"} 8",
      "shardkv_proxy_requests_total\(web),code=\"200\"} 3000",
      "shardkv_proxy_request_duration_seconds_count\(web)} 2",
      "shardkv_proxy_backend_up{pool=\"web\",backend=\"[::1]:9001\"} 0",
      "shardkv_proxy_backend_up{pool=\"web\",backend=\"db:9001\"} 1",
      "shardkv_proxy_backend_enabled{pool=\"web\",backend=\"db:9001\"} 0",
    ] {
      #expect(page.contains("\n\(line)\n"), "\(line)")
    }
  }
}
