/// What is known about an operation without the state of a namespace.
extension RequestOp {
  package var isWrite: Bool { has { $0.put != nil || $0.deleteRange != nil } }
  /// Whether it may make the data grow.
  package var hasPut: Bool { has { $0.put != nil } }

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
  package init(validating bytes: [UInt8]) throws(EtcdError) {
    // The operation adds a few bytes to its request.
    guard bytes.count <= EtcdLimits.requestBytesMax + 4 else { throw .requestTooLarge }
    try self.init(protobuf: bytes, partsMax: EtcdLimits.partsMax)
    try validate(operationsMax: EtcdLimits.operationsMax)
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

    func touches(_ key: [UInt8]) -> Bool {
      puts.contains(key) || deletions.contains { $0.contains(key) }
    }

    mutating func add(_ other: Changes) {
      puts += other.puts
      deletions += other.deletions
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
      var earlier: Changes = Changes()
      for operation in branch {
        let next: Changes = try operation.changes()
        let overwrites: Bool =
          next.puts.contains(where: earlier.touches)
          || !next.deletions.isEmpty && earlier.puts.contains(where: next.touches)
        if overwrites { throw .duplicateKey }
        earlier.add(next)
      }
      all.add(earlier)
    }
    return all
  }
}
