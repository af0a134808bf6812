import KVEtcdMessages
import KVKeyspace

/// Range requests and comparisons.
extension Namespace {
  /// A longer range is answered in pages, so that a turn stays short.
  static let pageBytes: Int = 1 << 20
  /// How many keys are measured at a time.
  private static let measuredKeysMax = 32_768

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
  /// - Parameter count: the number of keys in the range, if that is known.
  /// - Returns: also where the rest of the range begins and how many keys it has, if that is known.
  func page(of request: RangeRequest, count: Int?) throws(EtcdError)
    -> (outcome: NamespaceResult.Outcome, rest: (start: [UInt8], count: Int)?)
  {
    var part = RangePart(
      request, room: EtcdLimits.answerBytesMax,
      bytesMax: request.isInKeyOrder ? Self.pageBytes : nil)
    var (records, size) = ([KeyRecord](), 64)
    try read(&part, at: revision, count: count) { record in
      records.append(record)
      size += record.encodedBytesMax(withValue: !request.isKeysOnly)
    }
    var bytes: [UInt8] = []
    bytes.reserveCapacity(size)
    for record in records { record.appendToRangeResponse(&bytes, withValue: !request.isKeysOnly) }
    bytes += part.response.protobuf
    let outcome: NamespaceResult.Outcome =
      part.next.map { .page(bytes, next: $0) } ?? .response(bytes)
    guard part.response.count > records.count, request.isInKeyOrder, !request.isFiltered,
      let last = records.last
    else { return (outcome, nil) }
    // Clients continue with a zero byte after their last key.
    return (outcome, (part.next ?? Array(last.key) + [0], Int(part.response.count) - records.count))
  }

  /// The same at a leader, which counts a range only once for all its pages.
  func page(of request: RangeRequest, counts: inout RangeCounts) throws(EtcdError)
    -> NamespaceResult.Outcome
  {
    try check(request)
    let earlier: Int64? = request.revision(before: revision)
    func question(from start: [UInt8]) -> RangeCounts.Question {
      .init(name: name, revision: earlier ?? revision, span: KeySpan(start, request.rangeEnd))
    }
    var count: Int?
    if let earlier, !request.rangeEnd.isEmpty {
      let whole: RangeCounts.Question = question(from: request.key)
      let found: Int = counts.count(of: whole) ?? keyCount(in: whole.span, at: earlier)
      counts.note(found, of: whole)
      count = found
    }
    let (outcome, rest) = try page(of: request, count: count)
    if let rest { counts.note(rest.count, of: question(from: rest.start)) }
    return outcome
  }

  /// See ``NamespaceOperation/size(_:)``.
  func size(of request: RangeRequest) throws(EtcdError) -> NamespaceResult.Outcome {
    try check(request)
    var (size, looks, next): (RangeSize, Int, [UInt8]?) = (RangeSize(), 0, nil)
    forEachKey(in: KeySpan(request.key, request.rangeEnd), at: request.revision(before: revision)) {
      record in
      looks += 1
      guard request.admits(record) else { return true }
      size.hasMore = request.limit > 0 && size.keyCount >= request.limit
      if !size.hasMore, looks > Self.measuredKeysMax { next = Array(record.key) }
      if size.hasMore || next != nil { return false }
      size.keyCount += 1
      size.bytes += Int64(record.encodedBytes(withValue: !request.isKeysOnly))
      return true
    }
    return next.map { .page(size.protobuf, next: $0) } ?? .response(size.protobuf)
  }

  /// Calls `body` for each key of the answer, in its order.
  private func read(
    _ part: inout RangePart, at present: Int64, count: Int? = nil, _ body: (KeyRecord) -> Void
  ) throws(EtcdError) {
    let request: RangeRequest = part.request
    let span: KeySpan = KeySpan(request.key, request.rangeEnd)
    let earlier: Int64? = request.revision(before: present)
    part.response.count = Int64(
      count ?? earlier.map { keyCount(in: span, at: $0) } ?? keyCount(in: span))
    if request.isCountOnly || part.response.count == 0 { return }
    if request.isInKeyOrder {
      forEachKey(in: span, at: earlier) { !request.admits($0) || part.add($0, body) }
    } else {
      var found: [KeyRecord] = []
      forEachKey(in: span, at: earlier) { record in
        if request.admits(record) { found.append(record) }
        return true
      }
      func precedes(_ one: KeyRecord, _ other: KeyRecord) -> Bool {
        request.sortOrder == .descending
          ? request.precedes(other, one) : request.precedes(one, other)
      }
      // Each waiter of a lock asks for only the first. Equal ones stay in the order of their keys.
      if request.limit == 1, let first = found.min(by: precedes) {
        found[0] = first
      } else {
        found.sort(by: precedes)
      }
      _ = found.allSatisfy { part.add($0, body) }
    }
    guard part.room >= 0 else { throw .answerTooLarge(limit: EtcdLimits.answerBytesMax) }
  }

  /// For each operation, how many keys it may go through without returning them.
  package func scans(of request: NamespaceRequest) -> [Int] {
    request.operations.map {
      if case .keys(let operation) = $0.unlimited { scan(of: operation) } else { 0 }
    }
  }

  private func scan(of operation: RequestOp) -> Int {
    func count(_ key: [UInt8], _ end: [UInt8]) -> Int {
      end.isEmpty ? 0 : keyCount(in: KeySpan(key, end))
    }
    if let range = operation.range {
      return range.isInKeyOrder && !range.isFiltered ? 0 : count(range.key, range.rangeEnd)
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
  fileprivate var isFiltered: Bool { modifiedMin | modifiedMax | createdMin | createdMax != 0 }

  /// The revision that it names, unless that is the present one.
  fileprivate func revision(before present: Int64) -> Int64? {
    0 < revision && revision < present ? revision : nil
  }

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
