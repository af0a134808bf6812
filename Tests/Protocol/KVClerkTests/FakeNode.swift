import KVBasics
import KVSessions
import KVShardMap
import KVWire

/// One scripted node.
final class FakeNode {
  enum Mode { case up, refusing, blackHole, closing }
  let address: String
  let group: GroupID
  var identity: GroupIdentity
  var cluster = FakeCluster.clusterID
  /// The highest feature level that its program knows.
  var level = FeatureLevel.newest
  var mode = Mode.up
  /// `nil`: this node leads.
  var leader: String?
  var knowsLeader = true
  /// Takes effect before the ordinary handling; `.ordinary` goes on with it.
  var script: ((Request) -> Decision)?
  /// Replies that are lost, although the request was carried out.
  var repliesToLose = 0
  var requests: [(at: UInt64, request: Request)] = []
  /// Sent in place of a welcome.
  var greeting: [UInt8]?
  /// How long it takes to answer a hello, in nanoseconds.
  var greetingDelay = FakeCluster.latency

  enum Decision {
    case ordinary, silence
    case reply(Reply.Body)
    /// The reply comes after so many nanoseconds, if the connection is still open then.
    case late(Reply.Body, by: UInt64)
    /// Its bytes arrive one by one within this time.
    case slow(Reply.Body, over: UInt64)
    case bytes([UInt8])
  }

  init(_ address: String, _ group: GroupID, _ identity: GroupIdentity, leader: String?) {
    self.address = address
    self.group = group
    self.identity = identity
    self.leader = leader
  }

  /// The bytes of requests in the form of ``StoreRequest``.
  var works: [[UInt8]] {
    requests.compactMap { if case .redis(_, let work) = $0.request.body { work } else { nil } }
  }

  var writes: [WriteID] {
    requests.compactMap { if case .write(let id, _, _) = $0.request.body { id } else { nil } }
  }
}
