/// What is known about an operation without the state of a namespace.
extension RequestOp {
  package var isWrite: Bool { has { $0.put != nil || $0.deleteRange != nil } }
  /// Whether it may make the data grow.
  package var hasPut: Bool { has { $0.put != nil } }

  /// The leases to which it may attach keys.
  var leases: [Int64] {
    if let txn { return (txn.success + txn.failure).flatMap(\.leases) }
    return put.map { $0.lease == 0 ? [] : [$0.lease] } ?? []
  }

  func mayChange(_ key: [UInt8]) -> Bool {
    has {
      $0.put?.key == key
        || $0.deleteRange.map { KeySpan($0.key, $0.rangeEnd).contains(key) } == true
    }
  }

  private func has(_ isWanted: (RequestOp) -> Bool) -> Bool {
    guard let txn else { return isWanted(self) }
    return txn.success.contains { $0.has(isWanted) } || txn.failure.contains { $0.has(isWanted) }
  }

  /// Throws if the operation can never succeed.
  package init(validating bytes: [UInt8], _ limits: EtcdRequestLimits = .standard) throws(EtcdError)
  {
    // The operation adds a few bytes to its request.
    guard bytes.count <= limits.bytesMax + (limits.bytesMax < 1 << 21 ? 4 : 5) else {
      throw .requestTooLarge
    }
    try self.init(protobuf: bytes, partsMax: limits.partsMax)
    try validate(operationsMax: limits.operationsMax)
    if txn != nil, isWrite { _ = try changes() }
  }

  private func validate(operationsMax: Int) throws(EtcdError) {
    switch (range, put, deleteRange, txn) {
    case (let range?, nil, nil, nil): try Self.validate(range.key)
    case (nil, nil, let deletion?, nil): try Self.validate(deletion.key)
    case (nil, let put?, nil, nil):
      try Self.validate(put.key)
      if put.key.count > EtcdLimits.keyBytesMax { throw .keyTooLong }
      if put.keepsValue, !put.value.isEmpty { throw .valueProvided }
      if put.keepsLease, put.lease != 0 { throw .leaseProvided }
    case (nil, nil, nil, let txn?):
      let count: Int = max(txn.comparisons.count, txn.success.count, txn.failure.count)
      guard count <= operationsMax else { throw .tooManyOperations }
      for comparison in txn.comparisons { try Self.validate(comparison.key) }
      for operation in txn.success + txn.failure {
        try operation.validate(operationsMax: operationsMax - count)
      }
    case (nil, nil, nil, nil): throw .keyNotFound
    default: throw .malformed("an operation of a transaction has several requests")
    }
  }

  private static func validate(_ key: [UInt8]) throws(EtcdError) {
    if key.isEmpty { throw .emptyKey }
  }

  /// The keys that an operation may put, and the ranges that it may delete.
  private struct Changes {
    var puts: [[UInt8]] = []
    var deletions: [KeySpan] = []

    /// Whether one of them puts a key that another one puts or deletes.
    static func collide(_ all: [Changes]) -> Bool {
      guard all.count > 1 else { return false }
      let puts: [(key: [UInt8], owner: Int)] = all.indices
        .flatMap { owner in all[owner].puts.map { (key: $0, owner: owner) } }
        .sorted { $0.key.lexicographicallyPrecedes($1.key) }
      // For each put, the next one of another owner.
      var others: [Int] = Array(repeating: puts.count, count: puts.count)
      for place in puts.indices.dropLast().reversed() {
        let isOther: Bool = puts[place + 1].owner != puts[place].owner
        if isOther, puts[place + 1].key == puts[place].key { return true }
        others[place] = isOther ? place + 1 : others[place + 1]
      }
      return all.indices.contains { owner in
        all[owner].deletions.contains { span in
          var (first, end): (Int, Int) = (0, puts.count)
          while first < end {
            let middle: Int = (first + end) / 2
            if puts[middle].key.lexicographicallyPrecedes(span.start) {
              first = middle + 1
            } else {
              end = middle
            }
          }
          if first < puts.count, puts[first].owner == owner { first = others[first] }
          return first < puts.count && span.contains(puts[first].key)
        }
      }
    }
  }

  /// Throws if a key could change twice. Deletions may overlap, since only the first finds the key.
  private func changes() throws(EtcdError) -> Changes {
    if let put { return Changes(puts: [put.key]) }
    if let deleteRange {
      return Changes(deletions: [KeySpan(deleteRange.key, deleteRange.rangeEnd)])
    }
    var all: Changes = Changes()
    for branch in txn.map({ [$0.success, $0.failure] }) ?? [] {
      let each = try branch.map { operation throws(EtcdError) in try operation.changes() }
      if Changes.collide(each) { throw .duplicateKey }
      for one in each {
        all.puts += one.puts
        all.deletions += one.deletions
      }
    }
    return all
  }
}
