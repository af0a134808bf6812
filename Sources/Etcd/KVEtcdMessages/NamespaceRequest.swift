import KVBasics
import KVSessions

/// Something that the leader of a namespace's group reads or changes. Leases are named by their
/// IDs.
package enum NamespaceOperation: Sendable {
  indirect case keys(RequestOp)
  case compact(revision: Int64)
  case grant(Int64, seconds: Int64)
  case renew(Int64)
  case revoke(Int64)
  /// Revokes a lease unless it was renewed after the renewal, or the grant, with this number.
  case expire(Int64, renewal: UInt64)
  case timeToLive(Int64, withKeys: Bool)
  case leases
  indirect case changes(HistoryRequest)
  /// Has no result but the revision.
  case revision
  case status
  /// The replicas of the group, named by their addresses for other nodes.
  case members
  /// The keys that hold locks or wait for them, as a ``RangeResponse``.
  case locks
  /// Fails unless this key of a lock, created at this revision, still proves it.
  indirect case held([UInt8], created: Int64)
  /// The ``RangeSize`` of a range in the order of its keys; for many keys in pages.
  indirect case size(RangeRequest)
  /// Records how much of a lease's time has passed since the renewal with this number.
  indirect case age(Int64, renewal: UInt64, milliseconds: Int64)
  /// Another operation, which fails if one of its ``usedLeases`` has a key outside of these ranges.
  indirect case limited(NamespaceOperation, to: [KeySpan])

  /// The operation without such a condition.
  package var unlimited: Self { if case .limited(let inner, _) = self { inner } else { self } }

  /// The leases through which it reaches keys that it does not name.
  package var usedLeases: [Int64] {
    switch self {
    case .renew(let id), .revoke(let id), .timeToLive(let id, withKeys: true): [id]
    case .keys(let operation): operation.leases
    default: []
    }
  }

  /// Whether programs of feature level 6 do not know its kind.
  package var needsLargeNamespaces: Bool {
    switch self {
    case .size, .age, .limited: true
    case .changes(let request): request.skipped != 0
    default: false
    }
  }

  package var isWrite: Bool {
    switch self {
    case .keys(let operation): operation.isWrite
    case .limited(let inner, _): inner.isWrite
    case .compact, .grant, .renew, .revoke, .expire, .age: true
    case .timeToLive, .leases, .changes, .revision, .status, .members, .locks, .held, .size: false
    }
  }

  /// Whether it only reads replicated state, so that a follower can answer it.
  package var isForAnyReplica: Bool {
    switch unlimited {
    case .keys(let operation): !operation.isWrite
    case .leases, .revision, .locks, .held, .size: true
    default: false
    }
  }

  /// Whether it must be applied only once. Repeating a renewal does no harm, and without a number
  /// it does not wait behind the other writes of its client.
  package var needsNumber: Bool { if case .renew = unlimited { false } else { isWrite } }

  /// Whether a full group refuses it.
  package var growsData: Bool {
    switch unlimited {
    case .keys(let operation): operation.hasPut
    case .grant: true
    default: false
    }
  }
}

/// A request for the events of a range, from a revision on.
package struct HistoryRequest: ProtobufMessage, Hashable {
  package var key: [UInt8] = []
  package var rangeEnd: [UInt8] = []
  package var start: Int64 = 0
  package var wantsPrevious: Bool = false
  /// Whether the leader waits up to half a second for an event. It does so only for the sole
  /// operation of a request.
  package var waits: Bool = false
  /// Whether the answer may end within a revision. Below feature level 7 it never does.
  package var mayDivide = false
  /// How many changes of the first revision to leave out, after such an answer.
  package var skipped: Int64 = 0

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.bytes(1, "key", &key)
    fields.bytes(2, "range_end", &rangeEnd)
    fields.signed(3, "start", &start)
    fields.flag(4, "previous", &wantsPrevious)
    fields.flag(5, "waits", &waits)
    fields.flag(6, "divide", &mayDivide)
    fields.signed(7, "skipped", &skipped)
  }
}

/// The keys of a ``RangeResponse``, their size in it, and whether its limit leaves some out.
package struct RangeSize: ProtobufMessage {
  package var keyCount: Int64 = 0
  package var bytes: Int64 = 0
  package var hasMore = false

  package init() {}

  package mutating func code(_ fields: inout FieldCoder) {
    fields.signed(1, "keys", &keyCount)
    fields.signed(2, "bytes", &bytes)
    fields.flag(3, "more", &hasMore)
  }
}

/// Independent operations on one namespace. If one of them writes, all are one entry of the log.
package struct NamespaceRequest: Equatable, Sendable {
  package let name: NamespaceName
  package var operations: [NamespaceOperation]
  /// The number of a write that is applied only once. A clerk appends it to ``encoded()``.
  package var id: WriteID?
  /// Whether it was read from bytes that programs of feature level 6 refuse.
  package private(set) var needsLargeNamespaces = false

  package static let operationsMax: Int = 256
  /// The first bytes between nodes: the dialect, and this kind of work.
  private static let head: [UInt8] = [1, 19]

  package init(_ name: NamespaceName, _ operations: [NamespaceOperation]) {
    (self.name, self.operations) = (name, operations)
  }

  package var isWrite: Bool { operations.contains(where: \.isWrite) }
  package var growsData: Bool { operations.contains(where: \.growsData) }

  /// Whether it may delete this key, or attach it to another lease and then end that.
  package func mayDelete(_ key: [UInt8], attachedTo lease: Int64) -> Bool {
    operations.contains { operation in
      switch operation.unlimited {
      case .keys(let operation): operation.mayChange(key)
      case .revoke(let id), .expire(let id, _): id == lease
      default: false
      }
    }
  }

  package static func == (left: Self, right: Self) -> Bool { left.encoded() == right.encoded() }

  package func encoded() -> [UInt8] {
    var writer: ByteWriter = ByteWriter()
    writer.raw(Self.head)
    write(into: &writer)
    if let id { writer.writeID(id) }
    return writer.bytes
  }

  package init(encoded bytes: [UInt8]) throws(ByteError) {
    var reader: ByteReader = ByteReader(bytes)
    try reader.skip(Self.head.count, "kind of work")
    try self.init(from: &reader)
    if !reader.isAtEnd { id = try reader.writeID() }
    try reader.finish("work")
  }

  /// Writes all but the ``id``. The numbers of the operations are in logs, and never change.
  package func write(into writer: inout ByteWriter) {
    writer.blob(name.bytes)
    writer.varint(operations.count)
    for operation in operations { Self.write(operation, into: &writer) }
  }

  private static func write(_ operation: NamespaceOperation, into writer: inout ByteWriter) {
    func put(_ kind: UInt8, _ numbers: Int64..., message: [UInt8]? = nil) {
      writer.u8(kind)
      for number in numbers { writer.varint(UInt64(bitPattern: number)) }
      if let message { writer.blob(message) }
    }
    switch operation {
    case .keys(let request): put(1, message: request.protobuf)
    case .compact(let revision): put(2, revision)
    case .grant(let id, let seconds): put(3, id, seconds)
    case .renew(let id): put(4, id)
    case .revoke(let id): put(5, id)
    case .expire(let id, let renewal): put(6, id, Int64(bitPattern: renewal))
    case .timeToLive(let id, let withKeys): put(7, id, withKeys ? 1 : 0)
    case .leases: put(8)
    case .changes(let request): put(request.skipped == 0 ? 9 : 15, message: request.protobuf)
    case .revision: put(10)
    case .status: put(11)
    case .members: put(12)
    case .locks: put(13)
    case .held(let key, let created): put(14, created, message: key)
    case .size(let request): put(16, message: request.protobuf)
    case .age(let id, let renewal, let milliseconds):
      put(17, id, Int64(bitPattern: renewal), milliseconds)
    case .limited(let inner, let spans):
      put(18, Int64(spans.count))
      for span in spans {
        writer.blob(span.start)
        writer.blob(span.end ?? [0])
      }
      write(inner, into: &writer)
    }
  }

  /// Refuses operations that can never succeed.
  package init(from reader: inout ByteReader) throws(ByteError) {
    guard let name = NamespaceName(try reader.blob("namespace")) else {
      throw .malformed(field: "namespace", offset: reader.offset)
    }
    (self.name, operations) = (name, [])
    for _ in 0..<(try reader.count("number of operations", limit: Self.operationsMax)) {
      guard let operation = try Self.operation(&reader, isLarge: &needsLargeNamespaces) else {
        throw .malformed(field: "operation", offset: reader.offset)
      }
      if operation.needsLargeNamespaces { needsLargeNamespaces = true }
      operations.append(operation)
    }
  }

  /// - Parameter isLarge: is set if the operation exceeds the standard limits.
  private static func operation(
    _ reader: inout ByteReader, isLarge: inout Bool, isNested: Bool = false
  ) throws(ByteError) -> NamespaceOperation? {
    func number() throws(ByteError) -> Int64 { Int64(bitPattern: try reader.varint("number")) }
    switch try reader.u8("kind of operation") {
    case 1:
      let bytes: [UInt8] = try reader.blob("request")
      if let keys = try? RequestOp(validating: bytes) { return .keys(keys) }
      isLarge = true
      return (try? RequestOp(validating: bytes, .highest)).map { .keys($0) }
    case 2: return .compact(revision: try number())
    case 3:
      let (id, seconds): (Int64, Int64) = (try number(), try number())
      return id != 0 && EtcdLimits.leaseSeconds ~= seconds ? .grant(id, seconds: seconds) : nil
    case 4: return .renew(try number())
    case 5: return .revoke(try number())
    case 6: return .expire(try number(), renewal: UInt64(bitPattern: try number()))
    case 7: return .timeToLive(try number(), withKeys: try number() != 0)
    case 8: return .leases
    case 9, 15:
      let bytes: [UInt8] = try reader.blob("request")
      return (try? HistoryRequest(protobuf: bytes)).map { .changes($0) }
    case 10: return .revision
    case 11: return .status
    case 12: return .members
    case 13: return .locks
    case 14:
      let created: Int64 = try number()
      return .held(try reader.blob("key"), created: created)
    case 16:
      let bytes: [UInt8] = try reader.blob("request")
      return (try? RangeRequest(protobuf: bytes)).map { .size($0) }
    case 17:
      return .age(
        try number(), renewal: UInt64(bitPattern: try number()), milliseconds: try number())
    case 18 where !isNested:
      var spans: [KeySpan] = []
      for _ in 0..<(try reader.count("ranges", limit: 1 << 16)) {
        spans.append(KeySpan(try reader.blob("key"), try reader.blob("key")))
      }
      return try operation(&reader, isLarge: &isLarge, isNested: true).map {
        .limited($0, to: spans)
      }
    default: throw .newer(field: "kind of operation", offset: reader.offset - 1)
    }
  }
}
