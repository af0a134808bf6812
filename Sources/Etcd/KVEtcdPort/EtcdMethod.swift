import KVEtcdMessages

/// A call of etcd's API that is served.
package enum EtcdMethod: CaseIterable, Sendable {
  case range, put, deleteRange, txn, compact
  case watch
  case leaseGrant, leaseRevoke, leaseKeepAlive, leaseTimeToLive, leaseLeases
  case memberList, status, alarm, defragment, snapshot, authStatus
  case lock, unlock, campaign, proclaim, leader, observe, resign
  /// The port answers it, since it knows the users.
  case authenticate
  /// Not one of etcd: the keys of locks, for the dashboard.
  case locks

  /// Its paths at the JSON gateway after `/v3/`, and its messages.
  package var signature:
    (paths: [String], request: any ProtobufMessage.Type, response: any ProtobufMessage.Type)
  {
    switch self {
    case .range: (["kv/range"], RangeRequest.self, RangeResponse.self)
    case .put: (["kv/put"], PutRequest.self, PutResponse.self)
    case .deleteRange: (["kv/deleterange"], DeleteRangeRequest.self, DeleteRangeResponse.self)
    case .txn: (["kv/txn"], TxnRequest.self, TxnResponse.self)
    case .compact: (["kv/compaction"], CompactionRequest.self, HeaderResponse.self)
    case .watch: (["watch"], WatchRequest.self, WatchResponse.self)
    case .leaseGrant: (["lease/grant"], LeaseGrantRequest.self, LeaseResponse.self)
    case .leaseRevoke: (["lease/revoke", "kv/lease/revoke"], LeaseName.self, HeaderResponse.self)
    case .leaseKeepAlive: (["lease/keepalive"], LeaseName.self, LeaseResponse.self)
    case .leaseTimeToLive:
      (["lease/timetolive", "kv/lease/timetolive"], LeaseName.self, LeaseResponse.self)
    case .leaseLeases:
      (["lease/leases", "kv/lease/leases"], EmptyMessage.self, LeaseListResponse.self)
    case .memberList: (["cluster/member/list"], EmptyMessage.self, MemberListResponse.self)
    case .status: (["maintenance/status"], EmptyMessage.self, StatusResponse.self)
    case .alarm: (["maintenance/alarm"], AlarmRequest.self, HeaderResponse.self)
    case .authenticate:
      (["auth/authenticate"], AuthenticateRequest.self, AuthenticateResponse.self)
    case .defragment: (["maintenance/defragment"], EmptyMessage.self, HeaderResponse.self)
    case .snapshot: (["maintenance/snapshot"], EmptyMessage.self, HeaderResponse.self)
    case .authStatus: (["auth/status"], EmptyMessage.self, AuthStatusResponse.self)
    case .lock: (["lock/lock"], EtcdLockRequest.self, EtcdLockResponse.self)
    case .unlock: (["lock/unlock"], EtcdUnlockRequest.self, HeaderResponse.self)
    case .campaign: (["election/campaign"], CampaignRequest.self, CampaignResponse.self)
    case .proclaim: (["election/proclaim"], ProclaimRequest.self, HeaderResponse.self)
    case .leader: (["election/leader"], ElectionName.self, ElectedResponse.self)
    case .observe: (["election/observe"], ElectionName.self, ElectedResponse.self)
    case .resign: (["election/resign"], ProclaimRequest.self, HeaderResponse.self)
    case .locks: (["shardkv/locks"], EmptyMessage.self, RangeResponse.self)
    }
  }

  /// Its service and name in gRPC; `nil`: it has none.
  package var grpcName: String? {
    switch self {
    case .range: "etcdserverpb.KV/Range"
    case .put: "etcdserverpb.KV/Put"
    case .deleteRange: "etcdserverpb.KV/DeleteRange"
    case .txn: "etcdserverpb.KV/Txn"
    case .compact: "etcdserverpb.KV/Compact"
    case .watch: "etcdserverpb.Watch/Watch"
    case .leaseGrant: "etcdserverpb.Lease/LeaseGrant"
    case .leaseRevoke: "etcdserverpb.Lease/LeaseRevoke"
    case .leaseKeepAlive: "etcdserverpb.Lease/LeaseKeepAlive"
    case .leaseTimeToLive: "etcdserverpb.Lease/LeaseTimeToLive"
    case .leaseLeases: "etcdserverpb.Lease/LeaseLeases"
    case .memberList: "etcdserverpb.Cluster/MemberList"
    case .status: "etcdserverpb.Maintenance/Status"
    case .alarm: "etcdserverpb.Maintenance/Alarm"
    case .authenticate: "etcdserverpb.Auth/Authenticate"
    case .defragment: "etcdserverpb.Maintenance/Defragment"
    case .snapshot: "etcdserverpb.Maintenance/Snapshot"
    case .authStatus: "etcdserverpb.Auth/AuthStatus"
    case .lock: "v3lockpb.Lock/Lock"
    case .unlock: "v3lockpb.Lock/Unlock"
    case .campaign: "v3electionpb.Election/Campaign"
    case .proclaim: "v3electionpb.Election/Proclaim"
    case .leader: "v3electionpb.Election/Leader"
    case .observe: "v3electionpb.Election/Observe"
    case .resign: "v3electionpb.Election/Resign"
    case .locks: nil
    }
  }

  /// Whether it has any number of requests and responses, instead of one each.
  package var isStreaming: Bool { self == .watch || self == .leaseKeepAlive }
  var hasManyResponses: Bool { isStreaming || self == .observe }
  /// Whether it waits for what other clients do, for as long as that takes.
  var waits: Bool { self == .watch || self == .lock || self == .campaign || self == .observe }

  /// What the leader must do for a request. Throws if that can never succeed.
  /// - Parameter newLease: the ID for a lease whose client has chosen none.
  func operation(for message: [UInt8], _ limits: EtcdRequestLimits, newLease: () -> Int64)
    throws(EtcdError) -> NamespaceOperation
  {
    switch self {
    case .range: return try Self.keys(message, limits, field: 1)
    case .put: return try Self.keys(message, limits, field: 2)
    case .deleteRange: return try Self.keys(message, limits, field: 3)
    case .txn: return try Self.keys(message, limits, field: 4)
    case .compact: return .compact(revision: try CompactionRequest(protobuf: message).revision)
    case .leaseGrant:
      let request: LeaseGrantRequest = try LeaseGrantRequest(protobuf: message)
      guard request.timeToLive <= EtcdLimits.leaseSeconds.upperBound else { throw .leaseTooLong }
      return .grant(
        request.id == 0 ? newLease() : request.id,
        seconds: max(request.timeToLive, EtcdLimits.leaseSeconds.lowerBound))
    case .leaseRevoke: return .revoke(try LeaseName(protobuf: message).id)
    case .leaseKeepAlive: return .renew(try LeaseName(protobuf: message).id)
    case .leaseTimeToLive:
      let request: LeaseName = try LeaseName(protobuf: message)
      return .timeToLive(request.id, withKeys: request.wantsKeys)
    case .leaseLeases: return .leases
    case .memberList: return .members
    case .status: return .status
    case .locks: return .locks
    case .alarm:
      guard try AlarmRequest(protobuf: message).action != .activate else {
        throw EtcdError(.unimplemented, "shardkv: alarms cannot be activated")
      }
      return .revision
    // Memory is freed by compactions, and disk space by snapshots.
    case .defragment, .authStatus: return .revision
    case .snapshot: throw .noSnapshots
    case .watch, .authenticate, .lock, .unlock, .campaign, .proclaim, .leader, .observe, .resign:
      throw EtcdError(.internal, "shardkv: \(self) is no operation")
    }
  }

  /// Reads a request as that field of an operation, as the leader will. One that the leader could
  /// not read would fail all others of its batch.
  private static func keys(_ message: [UInt8], _ limits: EtcdRequestLimits, field: Int)
    throws(EtcdError) -> NamespaceOperation
  {
    var writer: ProtobufWriter = ProtobufWriter()
    writer.delimited(field, message)
    return .keys(try RequestOp(validating: writer.bytes, limits))
  }
}
