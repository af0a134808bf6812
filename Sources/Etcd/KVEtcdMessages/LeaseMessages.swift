// The messages of etcd's service Lease. Times are seconds.

package struct LeaseGrantRequest: ProtobufMessage {
  package var timeToLive: Int64 = 0
  /// 0: the server chooses one.
  package var id: Int64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.signed(1, "TTL", &timeToLive)
    fields.signed(2, "ID", &id)
  }
}

/// A request about one lease, or an item in the list of all.
package struct LeaseName: ProtobufMessage {
  package var id: Int64 = 0
  /// Only for LeaseTimeToLive.
  package var wantsKeys: Bool = false

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.signed(1, "ID", &id)
    fields.flag(2, "keys", &wantsKeys)
  }
}

/// The answer to a grant, a renewal or LeaseTimeToLive, which alone has the last two fields.
package struct LeaseResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var id: Int64 = 0
  /// For a lease that does not exist, a renewal has 0 and LeaseTimeToLive -1.
  package var timeToLive: Int64 = 0
  package var granted: Int64 = 0
  package var keys: [[UInt8]] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.signed(2, "ID", &id)
    fields.signed(3, "TTL", &timeToLive)
    fields.signed(4, "grantedTTL", &granted)
    fields.list(5, "keys", &keys)
  }
}

package struct LeaseListResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var leases: [LeaseName] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.messages(2, "leases", &leases)
  }
}
