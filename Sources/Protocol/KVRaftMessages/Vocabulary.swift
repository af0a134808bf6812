/// The number of an election; 0 is before the first one (Raft §5.1).
package struct Term: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
  package let rawValue: UInt64
  package init(rawValue: UInt64) { self.rawValue = rawValue }
  package init(_ number: UInt64) { rawValue = number }

  package static let zero = Term(0)
  package var next: Term { Term(rawValue + 1) }

  // Implemented explicitly, because other modules would otherwise compare by calls of generic code.
  package static func == (left: Self, right: Self) -> Bool { left.rawValue == right.rawValue }
  package static func != (left: Self, right: Self) -> Bool { left.rawValue != right.rawValue }
  package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
  package static func > (left: Self, right: Self) -> Bool { left.rawValue > right.rawValue }
  package static func <= (left: Self, right: Self) -> Bool { left.rawValue <= right.rawValue }
  package static func >= (left: Self, right: Self) -> Bool { left.rawValue >= right.rawValue }

  package var description: String { String(rawValue) }
}

/// A position in the log. The first entry is at 1, and 0 is before it.
package struct LogIndex: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
  package let rawValue: UInt64
  package init(rawValue: UInt64) { self.rawValue = rawValue }
  package init(_ number: UInt64) { rawValue = number }

  package static let zero = LogIndex(0)
  package var next: LogIndex { LogIndex(rawValue + 1) }
  /// The previous index; for 0 it is 0.
  package var previous: LogIndex { LogIndex(rawValue == 0 ? 0 : rawValue - 1) }

  // Implemented explicitly, because other modules would otherwise compare by calls of generic code.
  package static func == (left: Self, right: Self) -> Bool { left.rawValue == right.rawValue }
  package static func != (left: Self, right: Self) -> Bool { left.rawValue != right.rawValue }
  package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
  package static func > (left: Self, right: Self) -> Bool { left.rawValue > right.rawValue }
  package static func <= (left: Self, right: Self) -> Bool { left.rawValue <= right.rawValue }
  package static func >= (left: Self, right: Self) -> Bool { left.rawValue >= right.rawValue }

  package var description: String { String(rawValue) }
}

/// The index and term of an entry, which together identify its content (Log Matching, Raft §5.3).
package struct EntryID: Hashable, Sendable, CustomStringConvertible {
  package var index: LogIndex
  package var term: Term

  package init(index: LogIndex, term: Term) {
    self.index = index
    self.term = term
  }

  package static let zero = EntryID(index: .zero, term: .zero)
  package var description: String { "\(index)@\(term)" }
}

/// The role of a replica.
package enum Role: String, CaseIterable, Sendable {
  case follower, preCandidate, candidate, leader, learner
}

/// Higher terms and indexes are impossible: at a million elections per second they would take 10⁵
/// years.
package let raftNumberMax: UInt64 = 1 << 62
