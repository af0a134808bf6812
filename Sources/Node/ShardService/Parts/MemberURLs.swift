import Basics
import EtcdMessages
import ShardMap

/// The replicas of this group as members in etcd's API. The membership does not have their HTTP
/// ports, so each replica remembers what the others have said in their hellos.
struct MemberURLs: Sendable {
  /// Far more than a group has.
  private static let countMax: Int = 64

  /// The latest hello last.
  private var urls: [(replica: ReplicaID, url: String)] = []

  /// - Parameter url: empty if the replica has no HTTP port.
  mutating func note(_ url: String, of replica: ReplicaID) {
    urls = urls.filter { $0.replica != replica }.suffix(Self.countMax - 1) + [(replica, url)]
  }

  func response(_ group: GroupRecord?, own: (replica: ReplicaID, url: String?))
    -> MemberListResponse
  {
    var response: MemberListResponse = MemberListResponse()
    response.members = (group?.replicas ?? []).map { replica in
      var member: EtcdMember = EtcdMember()
      (member.id, member.name) = (replica.id.rawValue, Array(replica.peer.utf8))
      member.peerURLs = [Array("tcp://\(replica.peer)".utf8)]
      let url: String? =
        replica.id == own.replica ? own.url : urls.first { $0.replica == replica.id }?.url
      if let url, !url.isEmpty { member.clientURLs = [Array(url.utf8)] }
      return member
    }
    return response
  }
}
