/// The previous password, for clients that do not know the new one yet.
package struct FormerPassword: Hashable, Sendable {
  /// For how long it is still accepted.
  private static let milliseconds: UInt64 = 300_000

  private let bytes: [UInt8]
  private let end: UInt64

  /// - Parameter now: milliseconds since 1970, as in ``accepts(_:at:)``.
  package init(_ bytes: [UInt8], replacedAt now: UInt64) {
    self.bytes = bytes
    end = now + Self.milliseconds
  }

  package func accepts(_ given: [UInt8], at now: UInt64) -> Bool {
    bytes.equalsInConstantTime(given) && now < end
  }
}

extension [UInt8] {
  /// Compares this secret with the one that a client has sent. The time depends only on the length
  /// of `given`, because otherwise the secret could be guessed byte by byte.
  package func equalsInConstantTime(_ given: [UInt8]) -> Bool {
    var difference: UInt8 = count == given.count ? 0 : 1
    for (index, byte) in given.enumerated() {
      difference |= byte ^ (isEmpty ? 1 : self[index % count])
    }
    return difference == 0
  }
}
