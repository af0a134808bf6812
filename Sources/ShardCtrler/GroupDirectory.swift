import KVBasics
import KVShardMap

/// The registered groups: for each number the newest incarnation, and older ones while a kept
/// configuration names them.
struct GroupDirectory: Sendable {
  struct Known: Hashable, Sendable {
    var group: GroupID
    var record: GroupRecord
    /// Whether a join of this number means this incarnation.
    var isNewest: Bool
    /// The last configuration that named this incarnation; for a member, the newest one. `nil`:
    /// none has.
    var lastNamed: ConfigNumber?
    /// The feature level that the group has last reported; zero before that.
    var level = FeatureLevel.zero
    /// Whether its data was given up.
    var isGivenUp = false
    /// Whether it has followed a configuration in which it owns shards. If it later knows no
    /// configuration at all, it was created again, without its data.
    var hasServed = false
  }

  /// In ascending order of number and identity, so that all replicas have the same order.
  private(set) var known: [Known] = []

  var newestCount: Int { known.count { $0.isNewest } }

  /// The incarnation that a join of `group` means.
  func newest(_ group: GroupID) -> GroupRecord? {
    known[position(group, GroupIdentity(rawValue: 0))...]
      .prefix { $0.group == group }
      .first { $0.isNewest }?.record
  }

  /// What is known about one incarnation; `nil`: it is not registered.
  func incarnation(_ group: GroupID, _ identity: GroupIdentity) -> Known? {
    let place = position(group, identity)
    return place < known.count && known[place].matches(group, identity) ? known[place] : nil
  }

  func record(_ group: GroupID, _ identity: GroupIdentity) -> GroupRecord? {
    incarnation(group, identity)?.record
  }

  func level(_ group: GroupID, _ identity: GroupIdentity) -> FeatureLevel {
    incarnation(group, identity)?.level ?? .zero
  }

  /// Changes what is known about one incarnation; ignored if it is not registered.
  mutating func update(
    _ group: GroupID, _ identity: GroupIdentity, _ change: (inout Known) -> Void
  ) {
    let place = position(group, identity)
    guard place < known.count, known[place].matches(group, identity) else { return }
    change(&known[place])
  }

  /// The incarnations whose data was given up.
  var givenUp: Set<GroupIdentity> {
    Set(known.lazy.filter(\.isGivenUp).map(\.record.identity))
  }

  /// Whether all these incarnations are registered.
  func hasAll(_ records: [GroupID: GroupRecord]) -> Bool {
    records.allSatisfy { record($0.key, $0.value.identity) != nil }
  }

  /// Makes `record` the newest incarnation of its number. An incarnation that no configuration ever
  /// named is deleted.
  mutating func register(_ group: GroupID, _ record: GroupRecord) {
    for place in known.indices where known[place].group == group { known[place].isNewest = false }
    let place = position(group, record.identity)
    if place < known.count, known[place].matches(group, record.identity) {
      known[place].record = record
      known[place].isNewest = true
    } else {
      known.insert(
        Known(group: group, record: record, isNewest: true, lastNamed: nil), at: place)
    }
    known.removeAll { $0.group == group && !$0.isNewest && $0.lastNamed == nil }
  }

  /// Records that configuration `number` names these groups.
  mutating func name(_ records: [GroupID: GroupRecord], in number: ConfigNumber) {
    for place in known.indices
    where records[known[place].group]?.identity == known[place].record.identity {
      known[place].lastNamed = number
    }
  }

  /// Deletes old incarnations that no configuration from `oldest` on names.
  mutating func forget(before oldest: ConfigNumber) {
    known.removeAll { !$0.isNewest && ($0.lastNamed ?? .zero) < oldest }
  }

  /// Restores an entry of a snapshot; false if it is not in the right order.
  mutating func restore(_ entry: Known) -> Bool {
    if let last = known.last,
      (last.group, last.record.identity) >= (entry.group, entry.record.identity)
    {
      return false
    }
    known.append(entry)
    return true
  }

  /// The position of the incarnation, or the one at which it would be inserted.
  private func position(_ group: GroupID, _ identity: GroupIdentity) -> Int {
    var low = 0
    var high = known.count
    while low < high {
      let middle = low + (high - low) / 2
      if (known[middle].group, known[middle].record.identity) < (group, identity) {
        low = middle + 1
      } else {
        high = middle
      }
    }
    return low
  }
}

extension GroupDirectory.Known {
  fileprivate func matches(_ group: GroupID, _ identity: GroupIdentity) -> Bool {
    self.group == group && record.identity == identity
  }
}
