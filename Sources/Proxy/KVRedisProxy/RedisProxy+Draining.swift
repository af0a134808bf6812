import KVBasics

/// The end of a process, usually after another one has taken its place. Clients must reconnect, and
/// learn this when their connection closes. But a command that is sent at that moment fails. So the
/// proxy closes only unused connections: after some time without a command, or at once when the
/// process ends very soon.
extension RedisProxy {
  /// Many clients send something every 5 or 10 seconds, so this is unlikely to hit them just as
  /// they send.
  static var quietTime: UInt64 { 7_000 * nanosecondsPerMillisecond }
  private static var pause: UInt64 { 500 * nanosecondsPerMillisecond }

  mutating func closeUnused() {
    guard isHurried || now.monotonic >= leaveAt else { return }
    leaveAt = now.monotonic + Self.pause
    for client in clients.clients.compactMap(\.self) {
      // Blocking commands are not waited for, because they can take any time.
      let isUnused = isHurried ? client.answers.isEmpty || client.isBlocked : !client.isInUse
      let quietSince = max(client.openedAt, client.lastRequestAt, client.lastAnswerAt)
      if isUnused, isHurried || now.monotonic - min(now.monotonic, quietSince) >= Self.quietTime {
        end(client)
      }
    }
  }
}
