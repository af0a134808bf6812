import KVEtcdMessages
import KVKeyspace

/// Range requests and comparisons.
extension Namespace {
  /// A longer range is answered in pages, so that a turn stays short.
  static let pageBytes: Int = 1 << 20

  /// - Parameters:
  ///   - present: the revision that the keys have now, which a transaction may have raised.
  ///   - room: the bytes that the answer may still have.
  func range(_ request: RangeRequest, at present: Int64, room: inout Int) throws(EtcdError)
    -> RangeResponse
  {
    var (part, keys) = (RangePart(request, room: room, bytesMax: nil), [KeyValue]())
    try read(&part, at: present) { keys.append($0.message(withValue: !request.isKeysOnly)) }
    (room, part.response.keys) = (part.room, keys)
    return part.response
  }

  /// The encoded answer to a range on its own. In the order of its keys, it ends after
  /// ``pageBytes``.
  func page(of request: RangeRequest, room: inout Int) throws(EtcdError) -> NamespaceResult.Outcome
  {
    var part = RangePart(request, room: room, bytesMax: request.isInKeyOrder ? Self.pageBytes : nil)
    var (records, size) = ([KeyRecord](), 64)
    try read(&part, at: revision) { record in
      records.append(record)
      size += record.encodedBytesMax(withValue: !request.isKeysOnly)
    }
    room = part.room
    var bytes: [UInt8] = []
    bytes.reserveCapacity(size)
    for record in records { record.appendToRangeResponse(&bytes, withValue: !request.isKeysOnly) }
    bytes += part.response.protobuf
    return part.next.map { .page(bytes, next: $0) } ?? .response(bytes)
  }

  /// Calls `body` for each key of the answer, in its order.
  private func read(_ part: inout RangePart, at present: Int64, _ body: (KeyRecord) -> Void)
    throws(EtcdError)
  {
    let request: RangeRequest = part.request
    let span: KeySpan = KeySpan(request.key, request.rangeEnd)
    let earlier: [KeyRecord] =
      0 < request.revision && request.revision < present ? earlier(span, at: request.revision) : []
    part.response.count = Int64(keyCount(in: span, earlier: earlier))
    if request.isCountOnly || part.response.count == 0 { return }
    if request.isInKeyOrder {
      forEachKey(in: span, earlier: earlier) { !request.admits($0) || part.add($0, body) }
    } else {
      var found: [KeyRecord] = []
      forEachKey(in: span, earlier: earlier) { record in
        if request.admits(record) { found.append(record) }
        return true
      }
      // The sort is stable, so equal ones stay in the order of their keys.
      found.sort {
        request.sortOrder == .descending ? request.precedes($1, $0) : request.precedes($0, $1)
      }
      _ = found.allSatisfy { part.add($0, body) }
    }
    guard part.room >= 0 else { throw .answerTooLarge(limit: EtcdLimits.answerBytesMax) }
  }

  /// For each operation, how many keys it may go through without returning them.
  package func scans(of request: NamespaceRequest) -> [Int] {
    request.operations.map { if case .keys(let operation) = $0 { scan(of: operation) } else { 0 } }
  }

  private func scan(of operation: RequestOp) -> Int {
    func count(_ key: [UInt8], _ end: [UInt8]) -> Int {
      end.isEmpty ? 0 : keyCount(in: KeySpan(key, end), earlier: [])
    }
    if let range = operation.range {
      let isFiltered: Bool =
        range.modifiedMin | range.modifiedMax | range.createdMin | range.createdMax != 0
      return range.isInKeyOrder && !isFiltered ? 0 : count(range.key, range.rangeEnd)
    }
    guard let txn = operation.txn else { return 0 }
    return txn.comparisons.reduce(0) { $0 + count($1.key, $1.rangeEnd) }
      + max(
        txn.success.reduce(0) { $0 + scan(of: $1) }, txn.failure.reduce(0) { $0 + scan(of: $1) })
  }

  func holds(_ comparison: Compare) -> Bool {
    var verdict: Bool?
    forEachKey(in: KeySpan(comparison.key, comparison.rangeEnd)) { record in
      verdict = comparison.holds(for: record)
      return verdict == true
    }
    return verdict
      ?? (comparison.target != .value
        && comparison.holds(for: KeyRecord(key: KeyRecord.missing, content: KeyRecord.missing)))
  }
}

extension RangeRequest {
  fileprivate var isInKeyOrder: Bool { sortTarget == .key && sortOrder != .descending }

  fileprivate func admits(_ record: KeyRecord) -> Bool {
    (modifiedMin == 0 || record.modified >= modifiedMin)
      && (modifiedMax == 0 || record.modified <= modifiedMax)
      && (createdMin == 0 || record.created >= createdMin)
      && (createdMax == 0 || record.created <= createdMax)
  }

  fileprivate func precedes(_ one: KeyRecord, _ other: KeyRecord) -> Bool {
    switch sortTarget {
    case .key: compareKeys(one.key, other.key, from: 0) < 0
    case .version: one.version < other.version
    case .created: one.created < other.created
    case .modified: one.modified < other.modified
    case .value: compareKeys(one.value, other.value, from: 0) < 0
    }
  }
}

extension Compare {
  fileprivate func holds(for record: KeyRecord) -> Bool {
    let (found, given): (Int64, Int64) =
      switch target {
      case .version: (record.version, version)
      case .created: (record.created, created)
      case .modified: (record.modified, modified)
      case .lease: (record.lease, lease)
      case .value: (Int64(value.withUnsafeBytes { compareKeys(record.value, $0, from: 0) }), 0)
      }
    return switch relation {
    case .equal: found == given
    case .greater: found > given
    case .less: found < given
    case .notEqual: found != given
    }
  }
}
