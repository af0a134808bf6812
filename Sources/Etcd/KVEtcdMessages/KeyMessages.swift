// The messages of etcd's service KV, with the names and numbers of its `rpc.proto`.

/// The first field of each response.
package struct ResponseHeader: ProtobufMessage {
  package var cluster: UInt64 = 0
  package var member: UInt64 = 0
  package var revision: Int64 = 0
  package var term: UInt64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.unsigned(1, "cluster_id", &cluster)
    fields.unsigned(2, "member_id", &member)
    fields.signed(3, "revision", &revision)
    fields.unsigned(4, "raft_term", &term)
  }
}

package struct KeyValue: ProtobufMessage {
  package var key: [UInt8] = []
  /// The revisions of its creation and of its last change.
  package var created: Int64 = 0
  package var modified: Int64 = 0
  package var version: Int64 = 0
  package var value: [UInt8] = []
  package var lease: Int64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "key", &key)
    fields.signed(2, "create_revision", &created)
    fields.signed(3, "mod_revision", &modified)
    fields.signed(4, "version", &version)
    fields.bytes(5, "value", &value)
    fields.signed(6, "lease", &lease)
  }
}

/// Reads keys. Limits and revisions of 0 are none.
package struct RangeRequest: ProtobufMessage {
  package enum SortOrder: Int, ProtobufChoice {
    case none, ascending, descending
    package static let names: [String] = ["NONE", "ASCEND", "DESCEND"]
  }

  package enum SortTarget: Int, ProtobufChoice {
    case key, version, created, modified, value
    package static let names: [String] = ["KEY", "VERSION", "CREATE", "MOD", "VALUE"]
  }

  package var key: [UInt8] = []
  /// See ``KeySpan/init(_:_:)``.
  package var rangeEnd: [UInt8] = []
  package var limit: Int64 = 0
  package var revision: Int64 = 0
  package var sortOrder: SortOrder = .none
  package var sortTarget: SortTarget = .key
  package var isKeysOnly: Bool = false
  package var isCountOnly: Bool = false
  package var modifiedMin: Int64 = 0
  package var modifiedMax: Int64 = 0
  package var createdMin: Int64 = 0
  package var createdMax: Int64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "key", &key)
    fields.bytes(2, "range_end", &rangeEnd)
    fields.signed(3, "limit", &limit)
    fields.signed(4, "revision", &revision)
    fields.choice(5, "sort_order", &sortOrder)
    fields.choice(6, "sort_target", &sortTarget)
    fields.flag(8, "keys_only", &isKeysOnly)
    fields.flag(9, "count_only", &isCountOnly)
    fields.signed(10, "min_mod_revision", &modifiedMin)
    fields.signed(11, "max_mod_revision", &modifiedMax)
    fields.signed(12, "min_create_revision", &createdMin)
    fields.signed(13, "max_create_revision", &createdMax)
  }
}

package struct RangeResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var keys: [KeyValue] = []
  package var hasMore: Bool = false
  /// All keys of the range, whatever the limit and the bounds of revisions are.
  package var count: Int64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.messages(2, "kvs", &keys)
    fields.flag(3, "more", &hasMore)
    fields.signed(4, "count", &count)
  }
}

package struct PutRequest: ProtobufMessage {
  package var key: [UInt8] = []
  package var value: [UInt8] = []
  package var lease: Int64 = 0
  package var wantsPrevious: Bool = false
  package var keepsValue: Bool = false
  package var keepsLease: Bool = false

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "key", &key)
    fields.bytes(2, "value", &value)
    fields.signed(3, "lease", &lease)
    fields.flag(4, "prev_kv", &wantsPrevious)
    fields.flag(5, "ignore_value", &keepsValue)
    fields.flag(6, "ignore_lease", &keepsLease)
  }
}

package struct PutResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var previous: KeyValue?

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.message(2, "prev_kv", &previous)
  }
}

package struct DeleteRangeRequest: ProtobufMessage {
  package var key: [UInt8] = []
  /// See ``KeySpan/init(_:_:)``.
  package var rangeEnd: [UInt8] = []
  package var wantsPrevious: Bool = false

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "key", &key)
    fields.bytes(2, "range_end", &rangeEnd)
    fields.flag(3, "prev_kv", &wantsPrevious)
  }
}

package struct DeleteRangeResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var count: Int64 = 0
  package var previous: [KeyValue] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.signed(2, "deleted", &count)
    fields.messages(3, "prev_kvs", &previous)
  }
}

/// An operation of a transaction. A valid one has exactly one field.
package struct RequestOp: ProtobufMessage {
  package var range: RangeRequest?
  package var put: PutRequest?
  package var deleteRange: DeleteRangeRequest?
  package var txn: TxnRequest?

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "request_range", &range)
    fields.message(2, "request_put", &put)
    fields.message(3, "request_delete_range", &deleteRange)
    fields.message(4, "request_txn", &txn)
  }
}

package struct ResponseOp: ProtobufMessage {
  package var range: RangeResponse?
  package var put: PutResponse?
  package var deleteRange: DeleteRangeResponse?
  package var txn: TxnResponse?

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "response_range", &range)
    fields.message(2, "response_put", &put)
    fields.message(3, "response_delete_range", &deleteRange)
    fields.message(4, "response_txn", &txn)
  }
}

/// A condition that all keys of a range must meet. A missing key has 0 in each number, and no
/// value.
package struct Compare: ProtobufMessage {
  package enum Relation: Int, ProtobufChoice {
    case equal, greater, less, notEqual
    package static let names: [String] = ["EQUAL", "GREATER", "LESS", "NOT_EQUAL"]
  }

  package enum Target: Int, ProtobufChoice {
    case version, created, modified, value, lease
    package static let names: [String] = ["VERSION", "CREATE", "MOD", "VALUE", "LEASE"]
  }

  package var relation: Relation = .equal
  package var target: Target = .version
  package var key: [UInt8] = []
  package var version: Int64 = 0
  package var created: Int64 = 0
  package var modified: Int64 = 0
  package var value: [UInt8] = []
  package var lease: Int64 = 0
  /// See ``KeySpan/init(_:_:)``.
  package var rangeEnd: [UInt8] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.choice(1, "result", &relation)
    fields.choice(2, "target", &target)
    fields.bytes(3, "key", &key)
    fields.signed(4, "version", &version)
    fields.signed(5, "create_revision", &created)
    fields.signed(6, "mod_revision", &modified)
    fields.bytes(7, "value", &value)
    fields.signed(8, "lease", &lease)
    fields.bytes(64, "range_end", &rangeEnd)
  }
}

package struct TxnRequest: ProtobufMessage {
  package var comparisons: [Compare] = []
  package var success: [RequestOp] = []
  package var failure: [RequestOp] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.messages(1, "compare", &comparisons)
    fields.messages(2, "success", &success)
    fields.messages(3, "failure", &failure)
  }
}

package struct TxnResponse: ProtobufMessage {
  package var header: ResponseHeader?
  package var hasSucceeded: Bool = false
  package var responses: [ResponseOp] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.flag(2, "succeeded", &hasSucceeded)
    fields.messages(3, "responses", &responses)
  }
}

package struct CompactionRequest: ProtobufMessage {
  package var revision: Int64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.signed(1, "revision", &revision)
  }
}

/// The response of calls that have no result.
package struct HeaderResponse: ProtobufMessage {
  package var header: ResponseHeader?

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
  }
}
