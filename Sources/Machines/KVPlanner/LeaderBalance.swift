import KVBasics
import KVMachines
import KVShardMap

/// Spreads the leaders of shard groups over the hosts, one transfer at a time. It needs no
/// supervisors, so it also works in clusters made by hand. Times are monotonic nanoseconds.
struct LeaderBalance: Sendable {
  struct Transfer: Hashable, Sendable {
    var group: GroupIdentity
    var target: ReplicaID
  }

  /// How long a transfer may take until the new leader has reported.
  private static let timeout = 5 * second
  /// Requests wait during each attempt, so a replica that has not taken over is not asked for so
  /// long.
  private static let restTime = 600 * second

  private var open: (transfer: Transfer, term: UInt64, since: UInt64)?
  private var restsUntil: [ReplicaID: UInt64] = [:]

  /// - Parameter changing: the groups whose leader should stay.
  mutating func nextOrder(
    _ observations: Observations, changing: Set<GroupIdentity>, bugs: MachineBugs, now: UInt64
  ) -> Order? {
    if let (transfer, term, since) = open {
      let isDone = observations.group(transfer.group, now)?.health.term ?? 0 > term
      guard now >= since + (isDone ? second : Self.timeout) else { return nil }
      if !isDone { restsUntil[transfer.target] = now + Self.restTime }
      open = nil
    }
    restsUntil = restsUntil.filter { $0.value > now }
    let groups = observations.groups.filter { $0.value.id != .none }.keys.sorted().compactMap {
      identity in observations.group(identity, now).map { (identity, $0.health) }
    }
    let found = Self.transfer(among: groups) { identity, member in
      !changing.contains(identity) && restsUntil[member.id] == nil
        && (member.mayLead
          || bugs.contains(.leaderToUnsteady) && member.isVoter && member.isHealthy)
    }
    guard let found, let heard = observations.group(found.group, now) else { return nil }
    open = (found, heard.health.term, now)
    return Order(.transfer(to: found.target), to: heard, found.group)
  }

  /// The last transfer of the shortest chain from a host to one that leads at least two groups
  /// less. Doing the last one first never makes a host lead more than the first did.
  static func transfer(
    among groups: [(identity: GroupIdentity, health: GroupHealth)],
    where mayLead: (GroupIdentity, GroupHealth.Member) -> Bool
  ) -> Transfer? {
    func host(_ member: GroupHealth.Member) -> String { member.address.peer.hostPart.lowercased() }
    let led = Dictionary(grouping: groups) { $0.health.member($0.health.leader).map(host) ?? "" }
    func count(_ host: String) -> Int { led[host]?.count ?? 0 }
    for start in led.keys.sorted(by: { (count($1), $0) < (count($0), $1) }) where count(start) > 1 {
      var (reached, next) = ([start], 0)
      while next < reached.count {
        for (identity, health) in led[reached[next]] ?? [] where !health.keepsLeader {
          for member in health.members where mayLead(identity, member) {
            let target = host(member)
            if count(target) + 2 <= count(start) {
              return Transfer(group: identity, target: member.id)
            }
            if !reached.contains(target) { reached.append(target) }
          }
        }
        next += 1
      }
    }
    return nil
  }
}
