/// The bytes of a long command, which stay in memory as the value that the command stores. Copying
/// them would keep all other clients waiting.
package final class KeptBuffer: Sendable {
  private let array: [UInt8]
  /// The memory of ``array``, which never moves because it is never changed.
  nonisolated(unsafe) let bytes: UnsafeRawBufferPointer

  package init(_ array: [UInt8]) {
    self.array = array
    bytes = array.withUnsafeBytes { $0 }
  }

  /// Whether the value is in this buffer, and leaves so little of it unused that it may keep it.
  package func isFilled(by value: UnsafeRawBufferPointer) -> Bool {
    guard let start = value.baseAddress, let base = bytes.baseAddress else { return false }
    return start >= base && start + value.count <= base + bytes.count
      && value.count >= array.capacity - array.capacity / 16
  }
}

/// A value in a ``KeptBuffer``. Whoever stores it must retain the buffer.
package struct KeptValue: BitwiseCopyable {
  package let buffer: Unmanaged<KeptBuffer>
  package let bytes: UnsafeRawBufferPointer

  package init(buffer: Unmanaged<KeptBuffer>, bytes: UnsafeRawBufferPointer) {
    self.buffer = buffer
    self.bytes = bytes
  }
}

extension ByteMap {
  /// Sets a value without copying it.
  mutating func put(_ key: UnsafeRawBufferPointer, keeping value: KeptValue, _ update: Update)
    -> Changed
  {
    // The entry that is replaced may have the only reference.
    let buffer = value.buffer.retain()
    defer { buffer.release() }
    let changed = withUnsafeBytes(of: value) { put(key, $0, update) }
    find(key)?.markAsKept()
    bytes += value.bytes.count - MemoryLayout<KeptValue>.size
    return changed
  }
}

extension Keyspace {
  /// Sets a string without copying it, like ``put(_:_:deadline:kind:now:)``.
  @discardableResult
  package mutating func put(
    _ key: UnsafeRawBufferPointer, keeping value: KeptValue, deadline: UInt64?, now: UInt64
  ) -> UInt64 {
    discardRuns(of: key)
    changes += 1
    let update = ByteMap.Update(modified: changes, deadline: deadline, now: now)
    let changed = map.put(key, keeping: value, update)
    note(changed, of: key)
    return changed.marks.version
  }

  /// Sets a string to a whole array, which it keeps.
  package mutating func put(_ key: UnsafeRawBufferPointer, keeping array: [UInt8], now: UInt64)
    -> UInt64
  {
    let buffer = KeptBuffer(array)
    defer { withExtendedLifetime(buffer) {} }
    let value = KeptValue(buffer: .passUnretained(buffer), bytes: buffer.bytes)
    return put(key, keeping: value, deadline: 0, now: now)
  }

  /// Sets the deadline of a key that exists; 0: none.
  package mutating func expire(_ key: UnsafeRawBufferPointer, at deadline: UInt64, now: UInt64) {
    if let value = map.find(key)?.keptValue {
      put(key, keeping: value, deadline: deadline, now: now)
    } else {
      edit(key, deadline: deadline, now: now) { _ in }
    }
  }
}
