/// The value of an entry of a ``ByteMap``, where it is stored. It stays as it is while this object
/// exists, because a map replaces an entry that has other references instead of changing it.
final class RetainedValue: @unchecked Sendable {
  private let entry: KeyEntry

  init(_ element: ByteMap.Element) { entry = element.entry.retain() }

  deinit { entry.release() }

  /// Reads the bytes, which are valid only during the call.
  @inline(__always)
  func withUnsafeBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
    withExtendedLifetime(self) { body(entry.value) }
  }
}
