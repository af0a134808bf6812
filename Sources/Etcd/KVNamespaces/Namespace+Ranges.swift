import KVEtcdMessages
import KVKeyspace

/// Range requests and comparisons.
extension Namespace {
  /// A longer range is answered in pages, so that a turn stays short.
  static let pageBytes: Int = 1 << 20

  /// - Parameters:
  ///   - present: the revision that the keys have now, which a transaction may have raised.
  ///   - isPaged: whether a range in the order of its keys ends after ``pageBytes``.
  ///   - room: the bytes that the answer may still have.
  /// - Returns: also the first key of the next page.
  func range(_ request: RangeRequest, at present: Int64, isPaged: Bool, room: inout Int)
    throws(EtcdError) -> (response: RangeResponse, next: [UInt8]?)
  {
    let span: KeySpan = KeySpan(request.key, request.rangeEnd)
    let earlier: [KeyRecord] =
      0 < request.revision && request.revision < present ? earlier(span, at: request.revision) : []
    var response: RangeResponse = RangeResponse()
    response.count = Int64(keyCount(in: span, earlier: earlier))
    if request.isCountOnly || response.count == 0 { return (response, nil) }
    var (left, next): (Int, [UInt8]?) = (room, nil)
    let pageEnd: Int = isPaged && request.isInKeyOrder ? room - Self.pageBytes : .min
    func add(_ record: KeyRecord) -> Bool {
      response.hasMore = request.limit > 0 && response.keys.count >= request.limit
      if !response.hasMore, left <= pageEnd { next = Array(record.key) }
      guard !response.hasMore, next == nil else { return false }
      left -= record.bytes(withValue: !request.isKeysOnly)
      response.keys.append(record.message(withValue: !request.isKeysOnly))
      return left >= 0
    }
    if request.isInKeyOrder {
      forEachKey(in: span, earlier: earlier) { !request.admits($0) || add($0) }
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
      _ = found.allSatisfy(add)
    }
    guard left >= 0 else { throw .answerTooLarge(limit: EtcdLimits.answerBytesMax) }
    room = left
    return (response, next)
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
