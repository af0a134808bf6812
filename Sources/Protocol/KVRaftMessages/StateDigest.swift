/// A short summary of a replica's state after one entry of the log, which can be sent to all
/// others: one hash for each part of the state.
package struct StateDigest: Hashable, Sendable {
  /// One part of the state. The state machine defines the parts and their numbers.
  package struct Part: Hashable, Sendable {
    package var number: Int
    package var hash: UInt64

    package init(number: Int, hash: UInt64) {
      self.number = number
      self.hash = hash
    }
  }

  package var index: LogIndex
  /// Describes how the state was converted to bytes. Digests with different formats cannot be
  /// compared.
  package var format: Int
  /// In ascending order of numbers. Parts that are equal to those of a new machine may be omitted.
  package var parts: [Part]

  package init(index: LogIndex, format: Int, parts: [Part]) {
    self.index = index
    self.format = format
    self.parts = parts
  }

  /// Whether the two digests can be compared.
  package func isComparable(with other: StateDigest) -> Bool {
    index == other.index && format == other.format
  }

  /// The numbers of the parts that differ, in ascending order.
  package func parts(differingFrom other: StateDigest) -> [Int] {
    var hashes: [Int: UInt64] = [:]
    for part in other.parts { hashes[part.number] = part.hash }
    var differing: [Int] = []
    for part in parts where hashes.removeValue(forKey: part.number) != part.hash {
      differing.append(part.number)
    }
    return (differing + hashes.keys).sorted()
  }
}

/// A replica's report about its state to the other members of its group.
package struct StateReport: Hashable, Sendable {
  package var digest: StateDigest
  /// Whether the sender's disk may lack acknowledged data, so that the report must not be relied
  /// on.
  package var isInDoubt: Bool

  package init(digest: StateDigest, isInDoubt: Bool) {
    self.digest = digest
    self.isInDoubt = isInDoubt
  }
}
