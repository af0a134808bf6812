import KVBasics
import KVJSON
import KVShardMap

/// How often the groups of a cluster were recovered. Supervisors and controllers pass this on with
/// every message, so any contact tells a replica's machine that the replica was given up.
package struct Recoveries: Hashable, Sendable {
  package struct Count: Hashable, Sendable {
    package var group: GroupID
    package var identity: GroupIdentity
    /// How often the group has continued from one replica.
    package var recoveries: UInt64
    /// How often the controllers were created again, each time with another identity.
    package var rebuilds: Int
    /// Whether a shard group is known to have served clients since the last of these recoveries.
    package var hasServed: Bool = false

    package init(group: GroupID, identity: GroupIdentity, recoveries: UInt64, rebuilds: Int = 0) {
      (self.group, self.identity) = (group, identity)
      (self.recoveries, self.rebuilds) = (recoveries, rebuilds)
    }

    fileprivate func isOfSameGroup(as other: Count) -> Bool {
      group == other.group && (group == .none || identity == other.identity)
    }
  }

  /// Far more groups than a cluster can have.
  private static let countMax = 256

  /// In ascending order of the groups. One that was never recovered is not listed.
  private var counts: [Count] = []

  /// The recoveries that included the controllers, oldest first. They tell apart recoveries that
  /// did not know of each other.
  package var lineage: [ControllerRecovery] = []

  /// The addresses of the machines that the cluster had before its recoveries, the newest last.
  /// Members keep greeting them, because one that boots may know no member.
  package private(set) var formerMachines: [String] = []

  package init() {}

  package mutating func add(formerMachines new: [String]) {
    for address in new
    where !formerMachines.contains(address) && formerMachines.count < Self.countMax {
      formerMachines.append(address)
    }
  }

  /// `nil`: the controllers were never recovered.
  package var controllers: Count? { counts.first { $0.group == .none } }

  /// Whether this count, or a higher one, is known.
  package func includes(_ count: Count) -> Bool {
    var more = self
    more.add(count)
    return more == self
  }

  /// Takes a count, unless a higher one is known.
  package mutating func add(_ new: Count) {
    guard new.recoveries > 0 || new.rebuilds > 0 else { return }
    guard let place = counts.firstIndex(where: new.isOfSameGroup) else {
      guard counts.count < Self.countMax else { return }
      return counts.insert(
        new, at: counts.count { ($0.group, $0.identity) < (new.group, new.identity) })
    }
    let known = counts[place]
    if known.identity == new.identity {
      counts[place].recoveries = max(known.recoveries, new.recoveries)
      counts[place].hasServed = [known, new].contains {
        $0.hasServed && $0.recoveries == counts[place].recoveries
      }
      counts[place].rebuilds = max(known.rebuilds, new.rebuilds)
    } else if new.rebuilds > known.rebuilds {
      counts[place] = new
    }
  }

  package mutating func add(_ other: Recoveries) {
    for count in other.counts { add(count) }
    add(formerMachines: other.formerMachines)
    if other.lineage.starts(with: lineage) { lineage = other.lineage }
  }

  /// Whether each side has had a recovery of the controllers that the other has not.
  package func isRival(of other: Recoveries) -> Bool {
    zip(lineage, other.lineage).contains { $0 != $1 }
  }

  /// Whether a group has served clients after a recovery that `other` has not had.
  package func hasServedGroup(unknownTo other: Recoveries) -> Bool {
    counts.contains { $0.hasServed && other.count(of: $0.identity) < $0.recoveries }
  }

  /// How often a group has continued from one replica.
  package func count(of group: GroupIdentity) -> UInt64 {
    counts.first { $0.identity == group }?.recoveries ?? 0
  }

  /// Takes the counts of a rival in the place of its own.
  /// - Parameter keepsOthers: whether to keep those of groups that the rival has never recovered.
  /// - Returns: the groups whose recoveries no longer count.
  package mutating func yield(to rival: Recoveries, keepsOthers: Bool) -> [GroupID] {
    let old = counts
    self = rival
    let kept = old.filter { keepsOthers && !rival.counts.contains(where: $0.isOfSameGroup) }
    for count in kept { add(count) }
    return old.filter { !kept.contains($0) }.map(\.group)
  }

  /// Whether a group has continued without the members that it had at this membership.
  package func hasGivenUp(_ group: GroupID, _ identity: GroupIdentity, membership: UInt64) -> Bool {
    let theirs = Count(
      group: group, identity: identity, recoveries: GroupRecord.recoveries(before: membership))
    guard let known = counts.first(where: theirs.isOfSameGroup) else { return false }
    return known.identity == identity ? known.recoveries > theirs.recoveries : known.rebuilds > 0
  }

  /// The same for a shard group whose number is not known.
  package func hasGivenUp(_ membership: KnownMembership) -> Bool {
    counts.contains {
      $0.identity == membership.identity
        && $0.recoveries > GroupRecord.recoveries(before: membership.number)
    }
  }

  /// Whether an assignment comes from controllers that have not been given up.
  package func allow(_ assignment: Assignment) -> Bool {
    !isRival(of: assignment.recoveries)
      && assignment.sender.map { hasGivenUp(.none, $0.identity, membership: $0.number) } != true
  }

  /// Whether the controllers that `other` knows were given up.
  package func hasLaterControllers(than other: Recoveries) -> Bool {
    func rank(_ count: Count?) -> (Int, UInt64) { (count?.rebuilds ?? 0, count?.recoveries ?? 0) }
    return rank(controllers) > rank(other.controllers)
  }
}

extension Recoveries.Count: JSONCoded {
  package var json: JSON {
    .fields([
      "group": group.json, "identity": identity.json, "recoveries": recoveries.json,
      "rebuilds": rebuilds.json, "served": hasServed.json,
    ])
  }

  package init(json: JSON) throws(DocumentError) {
    try self.init(
      group: json.read("group"), identity: json.read("identity"),
      recoveries: json.read("recoveries"), rebuilds: json.read("rebuilds"))
    hasServed = try json.read("served", otherwise: false)
  }
}

extension Recoveries: JSONCoded {
  package var json: JSON {
    .fields(["counts": counts.json, "lineage": lineage.json, "formerMachines": formerMachines.json])
  }

  package init(json: JSON) throws(DocumentError) {
    let counts: [Count] = try json.read("counts")
    for count in counts { add(count) }
    lineage = try json.read("lineage")
    add(formerMachines: try json.read("formerMachines"))
  }
}
