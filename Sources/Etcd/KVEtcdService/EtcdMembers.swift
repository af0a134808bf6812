import KVBasics
import KVEtcdMessages
import KVShardMap

/// The replicas of this group as members in etcd's API. The membership does not have their HTTP
/// ports, so each replica remembers what the others have said in their hellos.
package struct EtcdMembers: Sendable {
  /// Far more than a group has.
  private static let urlsMax: Int = 64

  /// By the membership in force. A configuration only has them as they were when it was made.
  package var replicas: [ReplicaAddress] = []
  package var learners: [ReplicaID] = []
  /// The latest hello last.
  private var urls: [(replica: ReplicaID, url: String)] = []

  /// - Parameter url: empty if the replica has no HTTP port.
  package mutating func note(_ url: String, of replica: ReplicaID) {
    urls = urls.filter { $0.replica != replica }.suffix(Self.urlsMax - 1) + [(replica, url)]
  }

  /// - Parameter ownURL: that of the replica `own`, given its address for other nodes.
  func response(of own: ReplicaID, ownURL: (String) -> String?) -> MemberListResponse {
    var response: MemberListResponse = MemberListResponse()
    response.members = replicas.map { replica in
      var member: EtcdMember = EtcdMember()
      (member.id, member.name) = (replica.id.rawValue, Array(replica.peer.utf8))
      member.peerURLs = [Array("tcp://\(replica.peer)".utf8)]
      member.isLearner = learners.contains(replica.id)
      let url: String? =
        replica.id == own ? ownURL(replica.peer) : urls.first { $0.replica == replica.id }?.url
      if let url, !url.isEmpty { member.clientURLs = [Array(url.utf8)] }
      // etcdctl shows a member without a name as "unstarted".
      if url == nil, member.isLearner { member.name = [] }
      return member
    }
    return response
  }
}
