import KVBasics
import KVJournal
import KVLinks
import KVNode

/// A simulated machine: a process, its disk, its clocks and the inputs for its next turn.
package final class SimulatedHost {
  package let index: Int
  package let name: String
  /// The address at which it listens; `nil` for clients.
  package let address: String?
  /// Starts a process from the data on the disk; `nil` for hosts that never restart.
  let boot: ((SimulatedHost, Moment) throws -> any SimulatedProcess)?

  @exclusivity(unchecked) package var disk = SimulatedDisk()
  @exclusivity(unchecked) package var clock = HostClock()
  /// `nil` while the process is down.
  @exclusivity(unchecked) package internal(set) var process: (any SimulatedProcess)?
  /// The number of processes so far. Events for an old process are recognized by it and ignored.
  @exclusivity(unchecked) package internal(set) var incarnation = 0
  /// Whether the process is stopped as by SIGSTOP. Inputs wait, but the clocks continue.
  @exclusivity(unchecked) package internal(set) var isPaused = false
  /// The disk space that was last reported to the process; `nil`: none.
  @exclusivity(unchecked) var toldSpace: DiskSpace?
  /// The shortest duration of the next sync, in nanoseconds.
  package var syncStall = 0
  /// The end of the last sync that was delayed in this way.
  @exclusivity(unchecked) package internal(set) var stallEnds: UInt64 = 0
  /// Whether the next sync fails, which ends the process.
  package var failsNextSync = false

  /// Whether the power is cut during the next sync.
  package var losesPowerInNextSync = false
  /// The shortest duration of the next background step, in nanoseconds.
  package var backgroundStall = 0
  /// Whether the power is cut during the next background step.
  package var losesPowerInBackground = false
  /// Whether the disk was damaged and the replica has not recovered the missing data yet.
  package internal(set) var isDamaged = false
  /// Whether a bit of its memory was flipped. Only this host's replica may report a different
  /// state.
  package var hasFlippedBit = false
  /// Whether most disks of its group were restored from copies without a trace in the folders.
  package var mayBeContradicted = false
  /// Whether its folder was restored from a copy. Its group may have replaced its replica since.
  var wasPutBack = false
  /// How often its replica was in doubt: now, and when its disk was damaged.
  @exclusivity(unchecked) var doubts: UInt64 = 0
  var doubtsBeforeDamage: UInt64 = 0
  /// Whether the process found the damage and stays down for good.
  package internal(set) var isGivenUp = false
  /// Whether its folder was lost. A process that runs here has forgotten its replica's promises.
  package internal(set) var isWiped = false
  /// Whether a new replica may have replaced this one, so that the group refuses its folder.
  var hasSuccessor = false
  /// The number of earlier folders of this host.
  @exclusivity(unchecked) package internal(set) var folder = 0
  /// Whether the process will never be started again, or never was.
  package var isRetired = false
  /// Whether its replica was given up when its group was recovered.
  @exclusivity(unchecked) package internal(set) var isAbandoned = false
  /// Why its process ended, if the group did not know its folder.
  package internal(set) var dismissal: String?

  @exclusivity(unchecked) var inbox: [NodeInput] = []
  /// The batches of scripts that its threads have, by their numbers.
  var scripts: [UInt64: SimulatedBatch] = [:]
  @exclusivity(unchecked) var isTurnScheduled = false
  /// Whether the next turn receives only a part of the waiting inputs.
  @exclusivity(unchecked) var isMailSplit = false
  /// The virtual time of the valid timer event. Others are ignored.
  @exclusivity(unchecked) var timerAt: UInt64?
  /// The earliest time of the next turn: the last turn or its sync is active until then.
  @exclusivity(unchecked) var busyUntil: UInt64 = 0
  /// The changes of the journal's active sync. If the journal has a thread, its writes are
  /// included.
  @exclusivity(unchecked) var sync: FileBatch?
  /// The background thread of a node.
  @exclusivity(unchecked) var background = SimulatedBackground()
  /// The virtual second of the last turn, and the number of turns in it.
  @exclusivity(unchecked) var turnSecond: UInt64 = 0
  @exclusivity(unchecked) var turnsInSecond = 0

  init(
    index: Int, name: String, address: String?,
    boot: ((SimulatedHost, Moment) throws -> any SimulatedProcess)?
  ) {
    self.index = index
    self.name = name
    self.address = address
    self.boot = boot
  }

  package var isUp: Bool { process != nil }

  /// Whether the promises of its replica are still on the disk, as far as this can be known.
  package var isIntact: Bool { !isWiped && !isGivenUp && !isRetired }

  /// Takes the inputs of the next turn: all that are waiting, or, if they are to be split, the ones
  /// of some connections, as an event loop may read them.
  func takeMail(_ generator: inout SeededGenerator) -> [NodeInput] {
    var later: [NodeInput] = []
    var now: [NodeInput] = []
    if isMailSplit {
      isMailSplit = false
      var isChosen: [ConnectionID: Bool] = [:]
      for input in inbox {
        guard case .link(let link) = input else {
          now.append(input)
          continue
        }
        let isNow = isChosen[link.connection] ?? generator.chance(0.5)
        isChosen[link.connection] = isNow
        if isNow { now.append(input) } else { later.append(input) }
      }
    } else {
      swap(&now, &inbox)
    }
    inbox = later
    if let space = newSpace() { now.insert(.diskSpace(space), at: 0) }
    return now
  }

  /// The disk space to report to the process; `nil`: the process knows it already.
  private func newSpace() -> DiskSpace? {
    guard disk.capacity != nil || toldSpace != nil else { return nil }
    let space = disk.space ?? DiskSpace(free: .max, total: .max)
    guard space != toldSpace else { return nil }
    toldSpace = space
    return space
  }
}
