import KVClerk
import KVPorts
import KVStoreRequests

/// CLIENT TRACKING of keys that other groups have: both the node that asks, and the leader.
extension ShardGroupService {
  /// When ``continueTracking(_:)`` has something to do, in monotonic nanoseconds.
  var trackingDeadline: UInt64 { min(remoteChanges.deadline, leadership?.changes.deadline ?? .max) }

  mutating func continueTracking(_ clerk: inout Clerk) {
    if redis.tracksRemoteKeys {
      remoteChanges.ask(machine.configuration, besides: identity.groupIdentity, &clerk, now)
    } else if !remoteChanges.isEmpty {
      remoteChanges = RemoteChanges()
    }
    if redis.awaitsRemoteChanges, remoteChanges.hasBegun { redis.noteRemoteChanges() }
    for (node, changes) in leadership?.changes.takeAnswers(now: now.monotonic) ?? [] {
      complete(node, .result(.changes(changes)))
    }
    hasTracking = !remoteChanges.isEmpty || leadership?.changes.isRecording == true
  }

  mutating func take(_ request: ChangesRequest, of node: Requester) {
    guard let count = leadership?.changes.waitingCount, count < settings.requestsMax else {
      return complete(node, .refused(.overloaded))
    }
    (hasTracking, machine.listsEvents) = (true, true)
    if let changes = leadership?.changes.take(request, of: node, now: now.monotonic) {
      complete(node, .result(.changes(changes)))
    }
  }
}
