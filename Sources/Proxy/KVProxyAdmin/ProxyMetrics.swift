import KVAdmin
import KVBalancing
import KVProxy

/// All metrics of the proxy. `/metrics` and docs/reference/metrics.md are made from this table.
package enum ProxyMetrics {
  package static let sections = [
    MetricsSection(title: "Proxy", metrics: proxy),
    MetricsSection(title: "Backends", metrics: backends),
    MetricsSection(title: "Requests to backends", metrics: requests),
    .process { $0.process },
  ]

  static let all = sections.flatMap(\.metrics)

  private typealias Metric = KVAdmin.Metric<ProxyStatus>

  private static let proxy = [
    Metric(
      "shardkv_proxy_build_info", .gauge,
      "Always 1; the version and commit of the program, and the protocol of the clients.",
      labels: ["version", "mode", "commit"]
    ) { [Sample(1, $0.facts.version, $0.facts.mode, $0.facts.commit)] },
    Metric("shardkv_proxy_workers", .gauge, "Threads that serve clients.") { Double($0.workers) },
    Metric(
      "shardkv_proxy_draining", .gauge,
      "1 while the proxy accepts no new requests because it is about to stop."
    ) { $0.facts.isDraining ? 1 : 0 },
    Metric(
      "shardkv_proxy_reload_successful", .gauge,
      "1 if the newest settings are in force, 0 if they were refused."
    ) { $0.facts.reloadProblem == nil ? 1 : 0 },
    Metric(
      "shardkv_proxy_reload_success_timestamp_seconds", .gauge,
      "When the settings in force were read, in seconds since 1970."
    ) { Double($0.facts.settingsReadAt) / 1_000 },
    Metric(
      "shardkv_proxy_certificate_expiry_timestamp_seconds", .gauge,
      "When the proxy's certificate expires, or an authority that it needs, whichever is first, in "
        + "seconds since 1970."
    ) { $0.facts.certificateExpiry.map { Double($0) } },
    Metric("shardkv_proxy_connections", .gauge, "Open client connections.") { Double($0.clients) },
    Metric("shardkv_proxy_active_requests", .gauge, "Active requests of clients.") {
      Double($0.requests)
    },
    Metric(
      "shardkv_proxy_queued_requests", .gauge,
      "Active requests that wait because their backends have reached max-connections."
    ) { Double($0.queued) },
    Metric(
      "shardkv_proxy_refusals_total", .counter,
      "Requests that the proxy answered itself, by status.", labels: ["code"]
    ) { status in
      status.refusals.sorted { $0.key < $1.key }.map { Sample(Double($0.value), "\($0.key)") }
    },
    Metric(
      "shardkv_proxy_redirects_total", .counter,
      "Commands that a node of a Redis Cluster refused and the proxy sent again, by "
        + "error.", labels: ["kind"]
    ) { status in
      status.redirects.sorted { $0.key < $1.key }.map { Sample(Double($0.value), $0.key.rawValue) }
    },
  ]

  private static let backends = [
    backend(
      "backend_up", .gauge,
      "1 if the backend is healthy, 0 if it fails its health checks or requests."
    ) { $0.isWell ? 1 : 0 },
    backend(
      "backend_enabled", .gauge,
      "1 if the backend may get requests, 0 if it is drained or disabled."
    ) { $0.isEnabled ? 1 : 0 },
    backend(
      "backend_weight", .gauge,
      "The backend's share of the requests, relative to the others in its pool."
    ) {
      Double($0.weight)
    },
    backend("backend_active_requests", .gauge, "Active requests at the backend.") {
      Double($0.requests)
    },
    backend("backend_connections", .gauge, "Open connections to the backend.") {
      Double($0.counts.connections)
    },
    backend(
      "backend_connections_opened_total", .counter, "Connections opened to the backend."
    ) { Double($0.counts.connectionsOpened) },
    backend("backend_sent_bytes_total", .counter, "Bytes of request bodies sent to the backend.") {
      Double($0.counts.sentBytes)
    },
    backend(
      "backend_received_bytes_total", .counter,
      "Bytes of response bodies received from the backend."
    ) {
      Double($0.counts.receivedBytes)
    },
  ]

  private static let requests = [
    counts("requests_total", "Responses of the backend, by status.", by: "code") {
      $0.responses.sorted { $0.key < $1.key }.map { ("\($0.key)", $0.value) }
    },
    Metric(
      "shardkv_proxy_request_duration_seconds", .histogram,
      "Time from sending a request to the head of the backend's response.", labels: names
    ) { status in
      status.backends.map { Sample($0.counts.firstByte, $0.pool, $0.address.text) }
    },
    counts(
      "failures_total", "Failed attempts that count against the backend, by reason.",
      by: "reason"
    ) { named($0.failures) },
    counts(
      "retries_total", "Requests that were tried again after this backend failed, by reason.",
      by: "reason"
    ) { named($0.retries) },
  ]

  /// The labels that identify a backend.
  private static let names = ["pool", "backend"]

  /// A metric with one value for each backend.
  private static func backend(
    _ name: String, _ kind: Metric.Kind, _ help: String,
    value: @escaping @Sendable (BackendStatus) -> Double
  ) -> Metric {
    Metric("shardkv_proxy_\(name)", kind, help, labels: names) { status in
      status.backends.map { Sample(value($0), $0.pool, $0.address.text) }
    }
  }

  /// A counter with several values for each backend, distinguished by another label.
  private static func counts(
    _ name: String, _ help: String, by label: String,
    values: @escaping @Sendable (BackendCounts) -> [(String, UInt64)]
  ) -> Metric {
    Metric("shardkv_proxy_\(name)", .counter, help, labels: names + [label]) { status in
      status.backends.flatMap { backend in
        values(backend.counts).map { name, count in
          Sample(Double(count), backend.pool, backend.address.text, name)
        }
      }
    }
  }

  /// All reasons, even those that never occurred, so that Prometheus can compute rates from the
  /// first failure on.
  private static func named(_ counts: [FailureReason: UInt64]) -> [(String, UInt64)] {
    FailureReason.allCases.sorted().map { ($0.rawValue, counts[$0] ?? 0) }
  }
}
