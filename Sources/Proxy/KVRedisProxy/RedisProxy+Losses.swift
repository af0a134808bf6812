import KVBasics
import KVLinks
import KVPorts
import KVProxy
import KVRESP
import KVRedisSessions

/// Commands on a connection that was lost.
extension RedisProxy {
  /// Gives up a connection. Commands that were not sent, or that only read, are sent again. For all
  /// others the outcome is unknown.
  mutating func lose(_ upstream: Upstream, _ failure: FailureReason, _ reason: String) {
    if case .closed = upstream.phase { return }
    let wasReady = upstream.isReady
    let calls = upstream.calls.removeAll()
    // Nodes may close unused connections.
    let isFailure = !calls.isEmpty || !wasReady
    if isFailure {
      let repeated = calls.count { !upstream.wasSent($0) || $0.flags.contains(.isReadOnly) }
      upstreams.note(failure, of: upstream, retries: repeated)
    }
    upstreams.remove(upstream)
    effects.links.append(.close(upstream.connection))
    cluster.doubt(now: now.monotonic)
    if upstream.master != nil, isFailure { avoid(upstream) }
    if !wasReady {
      // Without this pause every new command would cause an attempt to connect.
      let retryAt = now.monotonic.addingClamped(settings.timeouts.retry)
      upstreams.rest(upstream.node, until: retryAt)
    }
    if isFailure, let omitted = lostLine.admit(at: now.monotonic) {
      effects.events.append(
        LogEvent(.warning, "lost the connection to \(upstream.address): \(reason)\(omitted)"))
    }
    if let owner = upstream.owner, let client = clients.clients[Int(owner)] {
      client.own.removeAll { $0 === upstream }
      if client.watch?.upstream === upstream { loseWatch(of: client, calls) }
      if upstream.feed != nil { loseFeed(of: client, upstream, wasReady: wasReady) }
    }
    for call in calls {
      pendingBytes -= Int(call.length)
      repeatOrEnd(call, of: upstream, wasReady: wasReady)
    }
  }

  /// Gives up connections to nodes that have failed according to the cluster, or that have no slots
  /// any more, so that commands do not wait for them.
  mutating func leaveFailedNodes() {
    for upstream in upstreams.everyone where !upstream.isRetired {
      if hasFailed(upstream.node) {
        lose(upstream, .closed, "the other nodes report that it has failed")
      } else if !upstream.isReady
        || upstream.isSilent(now: now.monotonic, for: Upstream.longSilence),
        !cluster.map.masters.contains(upstream.node),
        !upstream.calls.isEmpty, !upstream.calls[0].flags.contains(.isForNode)
      {
        let reason = upstream.master == nil ? "it has no slots any more" : "it does not answer"
        lose(upstream, .refused, reason)
      }
    }
  }

  private func loseWatch(of client: ProxyClient, _ calls: [Call]) {
    client.watch?.upstream = nil
    // The first WATCH is not answered yet, so it can be sent again, and watches the keys from then
    // on.
    client.watch?.isLost = !calls.contains { $0.flags.isSuperset(of: [.keepsOwn, .isReadOnly]) }
    if calls.contains(where: { $0.flags.contains(.isBlock) }) { client.watch = nil }
  }

  private mutating func repeatOrEnd(_ call: Call, of upstream: Upstream, wasReady: Bool) {
    guard let client = clients[call.requester] else { return }
    let wasSent = upstream.wasSent(call)
    if wasSent, !call.flags.contains(.isReadOnly) {
      let bytes = Self.unknown(length: Int(call.length))
      return answer(call, bytes, 0..<bytes.count)
    }
    if call.flags.contains(.isWatched) {
      // The keys are no longer watched.
      let bytes = nullArray(client)
      return answer(call, bytes, 0..<bytes.count)
    }
    let bytes = upstream.bytes(of: call)
    if isQueued(call, bytes, client) { return }
    var call = call
    // A command that breaks every connection must not be repeated forever.
    call.redirects += 1
    if wasReady, call.redirects <= settings.redirectsMax {
      send(call, bytes, 0..<bytes.count, client)
    } else {
      hold(call, bytes, client)
    }
  }

  /// The answer to EXEC when a watched key has changed.
  func nullArray(_ client: ProxyClient) -> [UInt8] {
    var writer = ReplyWriter(version: client.session.version)
    writer.nullArray()
    return writer.bytes
  }

  private static func unknown(length: Int) -> [UInt8] {
    let hint =
      length > longRequestBytes
      ? ". It has \(length) bytes: nodes close the connection if a value is longer than they allow"
      : ""
    return Array(
      ("-ERR outcome unknown: the connection to the node was lost before it answered. The command "
        + "may or may not have been carried out, and was not sent again\(hint)\r\n").utf8)
  }
}
