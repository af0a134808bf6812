// The messages of etcd's services Cluster, Maintenance and Auth, as far as they are served.

package struct EtcdMember: ProtobufMessage {
  package var id: UInt64 = 0
  package var name: [UInt8] = []
  package var peerURLs: [[UInt8]] = []
  package var clientURLs: [[UInt8]] = []
  package var isLearner: Bool = false

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.unsigned(1, "ID", &id)
    fields.bytes(2, "name", &name, as: .text)
    fields.list(3, "peerURLs", &peerURLs, as: .text)
    fields.list(4, "clientURLs", &clientURLs, as: .text)
    fields.flag(5, "isLearner", &isLearner)
  }
}

package struct MemberListResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var members: [EtcdMember] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.messages(2, "members", &members)
  }
}

/// Sizes are bytes.
package struct StatusResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var version: [UInt8] = []
  package var size: Int64 = 0
  package var leader: UInt64 = 0
  package var index: UInt64 = 0
  package var term: UInt64 = 0
  package var appliedIndex: UInt64 = 0
  package var sizeInUse: Int64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.bytes(2, "version", &version, as: .text)
    fields.signed(3, "dbSize", &size)
    fields.unsigned(4, "leader", &leader)
    fields.unsigned(5, "raftIndex", &index)
    fields.unsigned(6, "raftTerm", &term)
    fields.unsigned(7, "raftAppliedIndex", &appliedIndex)
    fields.signed(9, "dbSizeInUse", &sizeInUse)
  }
}

package struct AlarmRequest: ProtobufMessage {
  package enum Action: Int, ProtobufChoice {
    case get, activate, deactivate
    package static let names: [String] = ["GET", "ACTIVATE", "DEACTIVATE"]
  }

  package var action: Action = .get

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.choice(1, "action", &action)
  }
}

package struct AuthenticateRequest: ProtobufMessage {
  package var name: [UInt8] = []
  package var password: [UInt8] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "name", &name, as: .text)
    fields.bytes(2, "password", &password, as: .text)
  }
}

package struct AuthenticateResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var token: [UInt8] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.bytes(2, "token", &token, as: .text)
  }
}

package struct AuthStatusResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var isEnabled = false
  package var revision: UInt64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.flag(2, "enabled", &isEnabled)
    fields.unsigned(3, "authRevision", &revision)
  }
}
