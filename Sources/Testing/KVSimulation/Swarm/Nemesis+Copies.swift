/// Copies data folders, and restores such copies file by file.
extension Nemesis {
  struct FolderCopy {
    var replica: SimulatedCluster.Replica
    /// The number of the host's folder that was copied.
    var folder: Int
    var disk: SimulatedDisk
  }

  /// Copies the folders of a group, whether their replicas are running or not, and restores some of
  /// them later.
  func copyFolders() {
    let group = generator.next(in: 0..<cluster.plan.groups.count)
    let copies = cluster.intactMembers(of: group).filter { !$0.host.isDamaged }.map {
      FolderCopy(
        replica: $0, folder: $0.host.folder, disk: $0.host.disk.afterLosingEverythingUnsynced())
    }
    let voters = cluster.watches[group].memberships.current.voters
    later(100...6_000) { nemesis in
      // Controllers that were replaced have nobody to ask, and would start again beside the others.
      if group == 0, nemesis.cluster.watches[0].memberships.current.voters != voters { return }
      nemesis.putBack(copies)
    }
  }

  /// Restores one folder, or several at once if another replica has all entries, so that no
  /// acknowledged write is lost.
  private func putBack(_ copies: [FolderCopy]) {
    guard !copies.isEmpty else { return }
    var left = copies
    var chosen: [FolderCopy] = []
    for _ in 0..<generator.next(in: 1...copies.count) {
      chosen.append(left.remove(at: generator.next(in: 0..<left.count)))
    }
    if options.changesMembers { chosen.removeLast(chosen.count - 1) }
    for copy in chosen { crash(copy.replica.host) }
    let replicas = chosen.map(\.replica)
    guard chosen.allSatisfy({ $0.folder == $0.replica.host.folder }),
      chosen.count == 1
        ? cluster.canLose(replicas[0], comesBack: false) : cluster.canPutBack(replicas)
    else { return }
    for copy in chosen {
      counters[.foldersPutBack] += 1
      simulator.putBack(copy.disk, on: copy.replica.host)
      cluster.notePutBack(of: copy.replica)
      later(options.downTime) { $0.simulator.start(copy.replica.host) }
    }
  }
}
