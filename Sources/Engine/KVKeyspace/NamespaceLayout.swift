/// What a keyspace must know of the namespaces of etcd's API, whose rows are among its runs.
package enum NamespaceLayout {
  /// No collection has a number that begins with this byte.
  package static let mark: UInt8 = 0xFF

  /// Whether these bytes can be the first part of a saved namespace.
  package static func isFirstPart(_ value: UnsafeRawBufferPointer) -> Bool {
    value.count == Run.headBytes + 24 && Run.count(value) == 0
      && 1..<1 << 62 ~= value.number(at: Run.headBytes) && value.number(at: Run.headBytes + 8) >= 0
  }
}

extension UnsafeRawBufferPointer {
  /// Without the first bytes; empty if there are fewer.
  package func after(_ count: Int) -> UnsafeRawBufferPointer { Self(rebasing: dropFirst(count)) }

  /// The number in eight bytes from an offset on, with the highest byte first. Missing bytes are 0.
  package func number(at offset: Int) -> Int64 { Int64(bitPattern: keyWord(self, at: offset)) }
}

extension Int64 {
  /// The bytes that `number(at:)` reads. Their order is that of numbers from 0 on.
  package var orderedBytes: [UInt8] { withUnsafeBytes(of: bigEndian) { Array($0) } }
}
