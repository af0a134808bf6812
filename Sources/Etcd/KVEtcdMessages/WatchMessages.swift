// The messages of etcd's service Watch.

/// A valid one has exactly one field.
package struct WatchRequest: ProtobufMessage {
  package var create: WatchCreateRequest?
  package var cancel: WatchCancelRequest?
  package var progress: EmptyMessage?

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "create_request", &create)
    fields.message(2, "cancel_request", &cancel)
    fields.message(3, "progress_request", &progress)
  }
}

package struct WatchCreateRequest: ProtobufMessage {
  package enum Filter: Int, ProtobufChoice {
    case noPut, noDelete
    package static let names: [String] = ["NOPUT", "NODELETE"]
  }

  package var key: [UInt8] = []
  /// See ``KeySpan/init(_:_:)``.
  package var rangeEnd: [UInt8] = []
  /// 0: after the present revision.
  package var start: Int64 = 0
  package var wantsProgress: Bool = false
  package var filters: [Filter] = []
  package var wantsPrevious: Bool = false
  /// 0: the server chooses one.
  package var id: Int64 = 0
  /// Whether a long response may come as several.
  package var takesFragments = false

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "key", &key)
    fields.bytes(2, "range_end", &rangeEnd)
    fields.signed(3, "start_revision", &start)
    fields.flag(4, "progress_notify", &wantsProgress)
    fields.choices(5, "filters", &filters)
    fields.flag(6, "prev_kv", &wantsPrevious)
    fields.signed(7, "watch_id", &id)
    fields.flag(8, "fragment", &takesFragments)
  }
}

package struct WatchCancelRequest: ProtobufMessage {
  package var id: Int64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.signed(1, "watch_id", &id)
  }
}

package struct WatchEvent: ProtobufMessage {
  package enum Kind: Int, ProtobufChoice {
    case put, delete
    package static let names: [String] = ["PUT", "DELETE"]
  }

  package var kind: Kind = .put
  /// After a deletion it has only the key and the revision.
  package var current: KeyValue?
  package var previous: KeyValue?

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.choice(1, "type", &kind)
    fields.message(2, "kv", &current)
    fields.message(3, "prev_kv", &previous)
  }
}

/// Without events and flags, it reports progress: all events up to its revision were sent.
package struct WatchResponse: ProtobufMessage {
  package var header: ResponseHeader?
  /// -1: all watchers of the stream, or one that was refused.
  package var id: Int64 = 0
  package var isCreated: Bool = false
  package var isCanceled: Bool = false
  package var compacted: Int64 = 0
  package var reason: [UInt8] = []
  /// Whether the next response of the stream continues this one.
  package var isFragment = false
  package var events: [WatchEvent] = []

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.message(1, "header", &header)
    fields.signed(2, "watch_id", &id)
    fields.flag(3, "created", &isCreated)
    fields.flag(4, "canceled", &isCanceled)
    fields.signed(5, "compact_revision", &compacted)
    fields.bytes(6, "cancel_reason", &reason, as: .text)
    fields.flag(7, "fragment", &isFragment)
    fields.messages(11, "events", &events)
  }
}
