import ShardKV

/// How much more data a leader can take from other groups.
package struct ShardRoom: Sendable {
  /// What a key with a deadline takes in memory besides its name and value, in bytes.
  private static let keyOverhead = 70.0
  /// The memory for each byte of names and values: at least, and if no copy has begun.
  private static let factors = 1.2...2.0

  private let disk: Int?
  private let memory: Int?

  /// - Parameters:
  ///   - disk: the bytes of keys and values that the disk can take; `nil`: unknown.
  ///   - memory: the free memory for data, in bytes; `nil`: unknown.
  package init(disk: Int? = nil, memory: Int? = nil) { (self.disk, self.memory) = (disk, memory) }

  /// How many bytes of keys and values fit; `nil`: unknown.
  /// - Parameter copy: the part that has arrived, which shows how large the keys are.
  func bytes(like copy: StagedCopy? = nil) -> Int? {
    var factor = Self.factors.upperBound
    if let copy {
      let overhead = Self.keyOverhead * Double(copy.keyCount) / Double(max(1, copy.bytes))
      factor = min(factor, Self.factors.lowerBound + overhead)
    }
    return [disk, memory.map { Int(Double($0) / factor) }].compactMap(\.self).min()
  }
}
