import CKVSharedBlock

extension [UInt8] {
  /// From this size on, ``reserveToFill(_:)`` is faster than other ways to get memory.
  static var largeBytesMin: Int { Int(SHARDKV_HUGE_BYTES_MIN) }

  /// Like `reserveCapacity`, for bytes that will all be written. Several MiB come in huge pages if
  /// the system has them, which are written and freed in less than half of the time.
  @inline(__always)
  package mutating func reserveToFill(_ count: Int) {
    reserveCapacity(count)
    if count >= Self.largeBytesMin { preferHugePages() }
  }

  /// A copy in memory from ``reserveToFill(_:)``.
  @inline(never)
  package init(large bytes: UnsafeRawBufferPointer) {
    self = []
    reserveToFill(bytes.count)
    append(contentsOf: bytes)
  }

  private func preferHugePages() {
    withUnsafeBytes { shardkv_prefer_huge_pages($0.baseAddress, capacity) }
  }
}
