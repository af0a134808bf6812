import KVBasics
import KVRESP

/// Keeps commands of one client for one slot in order, even though nodes refuse some of them.
///
/// A node may refuse one command and accept the next: one key has moved and the other has not, or
/// the node has just recovered. So after a refusal, and for a while longer, each command for a slot
/// is sent only when the one before it is answered.
extension RedisProxy {
  /// How long this lasts after the latest refusal, in nanoseconds.
  private static var caution: UInt64 { 5_000 * nanosecondsPerMillisecond }

  mutating func beCautious() { cautiousUntil = now.monotonic.addingClamped(Self.caution) }

  var isCautious: Bool { now.monotonic < cautiousUntil || settings.hasStrictOrder }

  /// Whether a request of so many bytes could be carried out before earlier ones of its client.
  func mayOvertake(_ client: ProxyClient, bytes: Int) -> Bool {
    if isCautious || bytes > Self.longRequestBytes { return true }
    guard let end = client.spreadEnd else { return false }
    if Int32(bitPattern: end &- client.answers.first) > 0 { return true }
    client.spreadEnd = nil
    return false
  }

  /// Delays a request that could overtake earlier ones of its client; `false`: there are none.
  mutating func queue(_ request: RESPRequest, slot: UInt16, _ client: ProxyClient) -> Bool {
    guard mayOvertake(client, bytes: request.whole.count),
      client.answers.awaits(slot: cluster.map.isAlone ? nil : slot)
    else { return false }
    return delay(request, client)
  }

  /// Delays a request that may concern any slot.
  mutating func queue(_ request: RESPRequest, _ client: ProxyClient) -> Bool {
    mayOvertake(client, bytes: request.whole.count) && delay(request, client)
  }

  /// Keeps a refused call until all earlier ones of its client are answered; `false`: they are
  /// already.
  mutating func isQueued(_ call: Call, _ bytes: [UInt8], _ client: ProxyClient) -> Bool {
    beCautious()
    // Later requests must not overtake it.
    client.isBarred = true
    guard client.answers.isBehindOthers(call.requester.request, ofAnySlot: cluster.map.isAlone)
    else {
      return false
    }
    var call = call
    // Its time limit runs from the first refusal, because otherwise many commands would wait for
    // one node one after the other.
    if call.heldSince == 0 { call.heldSince = now.monotonic }
    pendingBytes += bytes.count
    client.refused.append(HeldCalls.Held(call: call, bytes: bytes, dueAt: 0))
    return true
  }

  /// Sends the refused calls again whose turn has come.
  mutating func resumeRefused(_ client: ProxyClient) {
    let refused = client.refused
    client.refused = []
    for held in refused {
      let request = held.call.requester.request
      if client.answers.isBehindOthers(request, ofAnySlot: cluster.map.isAlone) {
        client.refused.append(held)
      } else {
        resume(held)
      }
    }
  }
}
