// The messages of etcd's services Lock and Election.

/// With the lease 0, the server grants one.
package struct EtcdLockRequest: ProtobufMessage {
  package var name: [UInt8] = []
  package var lease: Int64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "name", &name)
    fields.signed(2, "lease", &lease)
  }
}

package struct EtcdLockResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var key: [UInt8] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.bytes(2, "key", &key)
  }
}

package struct EtcdUnlockRequest: ProtobufMessage {
  package var key: [UInt8] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "key", &key)
  }
}

/// With the lease 0, the server grants one.
package struct CampaignRequest: ProtobufMessage {
  package var name: [UInt8] = []
  package var lease: Int64 = 0
  package var value: [UInt8] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "name", &name)
    fields.signed(2, "lease", &lease)
    fields.bytes(3, "value", &value)
  }
}

/// The key that has won an election, and the revision of its creation.
package struct ElectedKey: ProtobufMessage {
  package var name: [UInt8] = []
  package var key: [UInt8] = []
  package var created: Int64 = 0
  package var lease: Int64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "name", &name)
    fields.bytes(2, "key", &key)
    fields.signed(3, "rev", &created)
    fields.signed(4, "lease", &lease)
  }
}

package struct CampaignResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var leader: ElectedKey?

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.message(2, "leader", &leader)
  }
}

/// Also the request of Resign, which has no value.
package struct ProclaimRequest: ProtobufMessage {
  package var leader: ElectedKey?
  package var value: [UInt8] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "leader", &leader)
    fields.bytes(2, "value", &value)
  }
}

/// The request of Leader and Observe.
package struct ElectionName: ProtobufMessage {
  package var name: [UInt8] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "name", &name)
  }
}

/// The response of Leader and Observe.
package struct ElectedResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var key: KeyValue?

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.message(2, "kv", &key)
  }
}
