import KVMachines
import KVShardMap

/// Whether the data of a group fits on the disk of a machine. Sizes are bytes.
struct DiskRoom {
  enum Fit: Hashable, Sendable {
    case ample
    /// The replica would work, but with little to spare. That is better than a lost one.
    case tight
    case none
  }

  /// The segments of an empty journal, and the most that a replica keeps free besides snapshots.
  private static let journalBytes = 16 << 20
  private static let reserveMax = 256 << 20

  /// What is free for further data; `nil`: unknown.
  private var free: Int?
  /// The snapshot sizes of the machine's data replicas.
  private var present: [GroupID: Int] = [:]
  private var hasFault: Bool

  init(of machine: Machine, _ situation: Situation) {
    let condition = situation.observations.machines[machine.id]?.report.condition
    hasFault = condition?.hasDiskFault ?? false
    free = condition?.disk.map { $0.free - Self.journalBytes - min(Self.reserveMax, $0.total / 20) }
    for replica in machine.replicas {
      guard let health = situation.observations.group(replica.identity, situation.now)?.health,
        let group = situation.table.groups.first(where: { $0.identity == replica.identity }),
        group.replicas.contains(replica.id)
      else { continue }
      let member = health.member(replica.id)
      hasFault = hasFault || member?.fault.map { $0.isOfDisk && $0 != .folderLost } == true
      if group.id != .none { present[group.id] = health.diskBytes }
      // What is still on its way.
      if member?.percent != 100, member?.isVoter != true {
        free = free.map { $0 - health.diskBytes }
      }
    }
  }

  /// - Parameters:
  ///   - group: `nil`: a new one.
  ///   - bytes: the size of its snapshot.
  func fit(of group: GroupID?, bytes: Int) -> Fit {
    if hasFault { return .none }
    guard let free else { return .ample }
    let isThere = group.map { present[$0] != nil } ?? false
    // Each data replica counts on an equal part of the free space for its next snapshot.
    let count = present.count + (isThere || group == GroupID.none ? 0 : 1)
    let snapshots = group == GroupID.none ? 0 : count * (present.values.reduce(bytes, max) / 8 * 9)
    let left = free - snapshots - (isThere ? 0 : bytes)
    return left >= bytes / 2 ? .ample : left >= 0 ? .tight : .none
  }
}

extension GroupHealth {
  /// The size of a snapshot. That of the data in memory is a bound for it.
  var diskBytes: Int { snapshotBytes ?? dataBytes }
}
