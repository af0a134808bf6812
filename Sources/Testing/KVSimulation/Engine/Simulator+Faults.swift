import KVBasics
import KVJournal
import KVNode
import KVPorts

/// Faults of processes and disks that come from outside.
extension Simulator {
  /// Asks the process to end, as SIGTERM does.
  package func terminate(_ host: SimulatedHost) {
    guard host.isUp else { return }
    trace("\(host.name) is asked to stop")
    host.inbox.append(.stop)
    scheduleTurn(host)
  }

  /// Damages one file of a process that is down: flips a few bits, or removes its end. Only one
  /// file is damaged, because data is stored twice so that either copy may be damaged.
  package func damage(_ host: SimulatedHost) {
    let names = host.disk.fileNames.filter { host.disk.contents(of: $0)?.isEmpty == false }
    guard !host.isUp, !names.isEmpty else { return }
    noteDamage(host)
    counters[.damagedDisks] += 1
    let name = names[generator.next(in: 0..<names.count)]
    let count = host.disk.contents(of: name)?.count ?? 0
    if generator.chance(0.2) {
      host.disk.cutOff(name, at: generator.next(in: 0..<count))
      counters[.cutOffFiles] += 1
      return
    }
    let flips = generator.next(in: 1...4)
    counters[.flippedBits] += flips
    for _ in 0..<flips {
      host.disk.flipBit(of: name, at: generator.next(in: 0..<8 * count))
    }
  }

  /// Limits the free space of a disk to this number of bytes; `nil` removes the limit. The process
  /// is told a little later at the latest.
  package func leaveRoom(_ bytes: Int?, on host: SimulatedHost) {
    trace("\(host.name) has \(bytes.map { "\($0) bytes" } ?? "plenty of room") left on its disk")
    host.disk.capacity = bytes.map { host.disk.totalBytes + $0 }
    after(100 * nanosecondsPerMillisecond) { [unowned self] in wake(host) }
  }

  /// Tells a process how many bytes of memory it uses, and may use.
  package func report(_ space: MemorySpace, to host: SimulatedHost) {
    host.inbox.append(.memorySpace(space))
    wake(host)
  }

  /// Tells a process that its data folder was deleted.
  package func loseFolder(of host: SimulatedHost) {
    trace("\(host.name) has lost its folder")
    host.inbox.append(.folderLost)
    wake(host)
  }

  /// Performs a part of a write for which the disk has no space.
  func writePart(of effect: FileEffect, on host: SimulatedHost) {
    guard case .write(_, _, let bytes) = effect else { return }
    host.disk.writePart(of: effect, bytes: generator.next(in: 0...bytes.count))
  }

  /// Makes the journal's thread wait for disk space.
  func awaitRoom(_ host: SimulatedHost, _ batch: FileBatch, at position: Int) {
    guard let rest = batch.rest(withoutRoomAt: position) else {
      // The entry is larger than a segment.
      _ = execute(batch.effects[position], on: host)
      return
    }
    writePart(of: batch.effects[position], on: host)
    counters[.waitsForRoom] += 1
    trace("\(host.name) waits for disk space")
    host.sync = rest
    endSync(of: host, at: now + FileBatch.pauseNanoseconds)
  }

  private func noteDamage(_ host: SimulatedHost) {
    host.isDamaged = true
    host.doubtsBeforeDamage = host.doubts
  }

  /// Restores an earlier copy of the disk of a process that is down. With `isNoticed` the files
  /// were restored one by one, so that the folder shows it; otherwise the disk was restored as a
  /// whole.
  func putBack(_ copy: SimulatedDisk, on host: SimulatedHost, isNoticed: Bool = true) {
    noteDamage(host)
    host.disk.putBack(copy)
    host.wasPutBack = true
    if isNoticed { host.disk.copySeenAt = host.clock.moment(at: now).wall }
    trace("\(host.name) has its disk restored from a copy")
  }

  /// Counts a lost folder.
  package func noteWipe() { counters[.wipedFolders] += 1 }
  func noteSuccession() { counters[.successions] += 1 }

  /// Makes a synced write of a process that is down a misdirected one. The disk must remember
  /// writes.
  /// - Returns: whether there was a write for which the node can detect this.
  package func misdirectWrite(of host: SimulatedHost) -> Bool {
    guard !host.isUp, let place = host.disk.misdirectWrite(&generator) else { return false }
    noteDamage(host)
    counters[.misdirectedWrites] += 1
    trace("\(host.name): \(place)")
    return true
  }

  /// Handles a replica whose state differs from its group's: it deletes its state and starts again.
  /// This is allowed only after a flipped bit, or after folders were restored without a trace.
  func rebuild(_ host: SimulatedHost, _ reason: String, _ discard: Journal.Discard) {
    guard host.hasFlippedBit || host.mayBeContradicted else {
      return fail(.wrongResult, "\(host.name): \(reason)")
    }
    host.hasFlippedBit = false
    noteDamage(host)
    rebuilds += 1
    do {
      for effect in Journal.orderDiscard(discard) { try host.disk.execute(effect) }
    } catch {
      return fail(.wrongResult, "\(host.name) cannot delete its state: \(error)")
    }
    crash(host, losesUnsynced: false, silently: false)
    start(host)
  }

  /// Ends the process and starts it again within a second.
  func restartLater(_ host: SimulatedHost) {
    crash(host, losesUnsynced: false, silently: false)
    after(UInt64(generator.next(in: 0...1_000)) * nanosecondsPerMillisecond) { [unowned self] in
      start(host)
    }
  }

  /// Notes that the process on a damaged disk has everything again that it ever acknowledged. From
  /// now on the usual checks apply to it.
  func noteRepaired(_ host: SimulatedHost) {
    host.isDamaged = false
    if host.doubts > host.doubtsBeforeDamage {
      counters[.repairedDisks] += 1
      trace("\(host.name) has recovered what its disk had lost")
    } else {
      counters[.harmlessDamages] += 1
    }
  }
}
