import KVAdmin
import KVBalancing
import KVJSON
import KVProxy

extension ProxyStatus {
  /// The response to `GET /status`.
  ///
  /// - Parameter control: whether and how the client may change backends.
  func json(control: AdminAccess.Control) -> JSON {
    .fields([
      "mode": .string(facts.mode),
      "version": .string(facts.version),
      "startedAt": .count(facts.startedAt),
      "uptimeSeconds": .count((time - min(time, facts.startedAt)) / 1_000),
      "draining": .bool(facts.isDraining),
      "problems": .array(checks.compactMap(\.problem).map { .string($0) }),
      "notices": .array(facts.notices.map { .string($0) }),
      "settings": .fields([
        "readAt": .count(facts.settingsReadAt),
        "problem": facts.reloadProblem.map { .string($0) } ?? .null,
      ]),
      "control": .string(control.rawValue),
      "workers": .integer(workers),
      "clients": .integer(clients),
      "requests": .integer(requests),
      "queued": .integer(queued),
      "refusals": Self.object(refusals.mapValues { UInt64(clamping: $0) }) { "\($0)" },
      "durationBounds": .array(
        (0..<LatencyHistogram.boundCount).map { .milliseconds(LatencyHistogram.bound($0)) }),
      "backends": .array(backends.map(\.json)),
    ])
  }

  /// The backends with this address, from all pools.
  func backends(at address: BackendAddress) -> [BackendStatus] {
    backends.filter { $0.address == address }
  }

  /// Counters as a JSON object, sorted by name.
  fileprivate static func object<Name: Comparable & Hashable>(
    _ counts: [Name: UInt64], _ text: (Name) -> String
  ) -> JSON {
    .object(
      counts.sorted { $0.key < $1.key }.map {
        JSON.Field(name: text($0.key), value: .count($0.value))
      }
    )
  }
}

extension BackendStatus {
  /// One element of `backends`.
  var json: JSON {
    .fields([
      "address": .string(address.text),
      "pool": .string(pool),
      "state": .string(state.rawValue),
      "reason": reason.map { .string($0) } ?? .null,
      "available": .bool(isAvailable),
      "enabled": .bool(isEnabled),
      "backup": .bool(isBackup),
      "weight": .integer(weight),
      "requests": .integer(requests),
      "responses": ProxyStatus.object(counts.responses) { "\($0)" },
      "failures": ProxyStatus.object(counts.failures, \.rawValue),
      "retries": ProxyStatus.object(counts.retries, \.rawValue),
      "responseMilliseconds": responseTime.map(JSON.milliseconds) ?? .null,
      "durations": .array(counts.firstByte.cumulativeCounts.map { .count($0) }),
      "connections": .integer(counts.connections),
      "connectionsOpened": .count(counts.connectionsOpened),
      "sentBytes": .count(counts.sentBytes),
      "receivedBytes": .count(counts.receivedBytes),
    ])
  }
}
