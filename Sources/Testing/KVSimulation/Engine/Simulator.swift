import KVBasics
import KVChecksums
import KVJournal
import KVNode

/// Machines, their disks and their network in one thread and in virtual time. Everything that
/// happens is an event of one queue, and one seed determines all of them.
///
/// The state that every event uses, here and in the related classes, is not checked for exclusive
/// access: there is only one thread, and the checks took a tenth of the time.
package final class Simulator {
  enum Event {
    case network(NetworkEvent)
    case turn(host: Int, incarnation: Int)
    case timer(host: Int, incarnation: Int)
    case synced(host: Int, incarnation: Int)
    case background(host: Int, incarnation: Int)
    case call(() -> Void)
  }

  /// The durations of the parts of a turn, in nanoseconds.
  package struct Timing: Sendable {
    package var turn = 10_000...40_000
    package var sync = 200_000...2_000_000
    /// One step of the background thread.
    package var background = 20_000...1_000_000
    package init() {}
  }

  /// The virtual time in nanoseconds since the beginning.
  @exclusivity(unchecked) package private(set) var now: UInt64 = 0
  @exclusivity(unchecked) package private(set) var hosts: [SimulatedHost] = []
  @exclusivity(unchecked) package var network: SimulatedNetwork
  @exclusivity(unchecked) package var timing = Timing()
  @exclusivity(unchecked) package private(set) var eventCount = 0
  @exclusivity(unchecked) package private(set) var turnCount = 0
  /// The number of replicas that deleted their state because it differed from their group's.
  package internal(set) var rebuilds = 0
  /// The disk faults that made a difference.
  package internal(set) var counters = SwarmTotals()
  /// The first failure, which ends the run.
  @exclusivity(unchecked) package private(set) var failure: SimulationFailure?
  /// A hash of everything that happened: equal seeds give equal hashes in every process.
  @exclusivity(unchecked) package private(set) var traceHash: UInt64 = 0xCBF2_9CE4_8422_2325
  /// Called after every turn.
  @exclusivity(unchecked) package var didTurn: ((SimulatedHost, NodeEffects) -> Void)?
  /// Called when the power of a host with ``SimulatedHost/losesPowerInNextSync`` is to be cut.
  package var powerCutInSync: ((SimulatedHost) -> Void)?
  /// Whether a thread writes and syncs the journal, so that turns continue in the meantime.
  package var syncsInThread = false
  /// Whether a stopped process first gets a part of the waiting inputs, and the rest later.
  package var splitsMailAfterPauses = false
  /// Called when a process has ended because it was asked to.
  package var didDrain: ((SimulatedHost) -> Void)?
  /// Whether a committed change has removed the replica of a host, which does not know that yet.
  var missedItsRemoval: (SimulatedHost) -> Bool = { _ in false }
  /// Receives a line for each event.
  @exclusivity(unchecked) package var tracer: ((String) -> Void)?

  /// The most turns of one host in a virtual second. More of them mean a loop that never waits.
  private static let turnsPerSecondMax = 20_000

  @exclusivity(unchecked) var generator: SeededGenerator
  @exclusivity(unchecked) private var queue = EventQueue<Event>()

  package init(seed: UInt64) {
    generator = SeededGenerator(seed: seed)
    network = SimulatedNetwork(generator: generator.fork())
  }

  /// A virtual time as text, such as `12.345678901 s`.
  package static func text(of time: UInt64) -> String {
    let digits = String(time % 1_000_000_000)
    return "\(time / 1_000_000_000).\(String(repeating: "0", count: 9 - digits.count))\(digits) s"
  }

  /// Adds a machine whose process can be restarted.
  package func addHost(
    name: String, address: String?,
    boot: ((SimulatedHost, Moment) throws -> any SimulatedProcess)? = nil
  ) -> SimulatedHost {
    let index = network.addHost(address: address)
    let host = SimulatedHost(index: index, name: name, address: address, boot: boot)
    host.clock.bootOffset = UInt64(generator.next(in: 1...1_000_000)) * 1_000_000
    host.background.generator = SeededGenerator(seed: host.clock.bootOffset ^ UInt64(index))
    hosts.append(host)
    return host
  }

  /// Ends the run with a failure. Only the first one is kept.
  package func fail(_ kind: SimulationFailure.Kind, _ message: String) {
    guard failure == nil else { return }
    failure = SimulationFailure(kind: kind, time: now, message: message)
    trace("FAILURE \(message)")
  }

  package func trace(_ line: @autoclosure () -> String) {
    tracer?("\(Self.text(of: now)) \(line())")
  }

  /// Calls `action` after this number of nanoseconds.
  package func after(_ delay: UInt64, _ action: @escaping () -> Void) {
    queue.add(.call(action), at: now + delay)
  }

  /// Performs the next event. Returns false if there is none or the run has ended.
  package func step() -> Bool {
    guard failure == nil, let next = queue.popNext() else { return false }
    eventCount += 1
    now = next.time
    switch next.payload {
    case .network(let event):
      network.handle(event, now: now)
      collectFromNetwork()
    case .turn(let index, let incarnation):
      let host = hosts[index]
      guard host.incarnation == incarnation else { break }
      host.isTurnScheduled = false
      runTurn(host)
    case .timer(let index, let incarnation):
      let host = hosts[index]
      guard host.incarnation == incarnation, host.timerAt == now else { break }
      host.timerAt = nil
      // The deadline may have changed in the meantime.
      if let deadline = host.process?.nextDeadline, host.clock.time(ofMonotonic: deadline) > now {
        setTimer(host)
      } else {
        scheduleTurn(host)
      }
    case .synced(let index, let incarnation):
      let host = hosts[index]
      guard host.incarnation == incarnation else { break }
      finishSync(host)
    case .background(let index, let incarnation):
      let host = hosts[index]
      guard host.incarnation == incarnation else { break }
      continueBackground(host)
    case .call(let action):
      action()
    }
    return failure == nil
  }

  /// Performs all events up to the virtual time `end`, and sets the time to it.
  package func run(until end: UInt64) {
    while failure == nil, let time = queue.nextTime, time <= end { _ = step() }
    if failure == nil, now < end { now = end }
  }

  /// Gives a process a turn, because it has something to do besides its inputs.
  package func wake(_ host: SimulatedHost) { scheduleTurn(host) }

  func mix(_ value: UInt64) {
    traceHash = (traceHash ^ value) &* 0x9E37_79B9_7F4A_7C15
    traceHash ^= traceHash >> 29
  }

  func scheduleTurn(_ host: SimulatedHost) {
    guard !host.isTurnScheduled, host.isUp, !host.isPaused, !waitsForSync(host) else { return }
    host.isTurnScheduled = true
    queue.add(
      .turn(host: host.index, incarnation: host.incarnation), at: max(now, host.busyUntil))
  }

  func scheduleBackground(_ host: SimulatedHost, at time: UInt64) {
    queue.add(.background(host: host.index, incarnation: host.incarnation), at: time)
  }

  private func waitsForSync(_ host: SimulatedHost) -> Bool { host.sync != nil && !syncsInThread }

  private func runTurn(_ host: SimulatedHost) {
    guard let process = host.process, !host.isPaused, !waitsForSync(host) else { return }
    let inputs = host.takeMail(&generator)
    turnCount += 1
    noteTurn(of: host)
    mix(now ^ UInt64(host.index) << 56 ^ UInt64(inputs.count) << 48)
    let effects = process.turn(host.clock.moment(at: now), inputs)
    host.busyUntil = now + UInt64(generator.next(in: timing.turn))
    execute(effects, of: host)
    didTurn?(host, effects)
    guard host.process === process else { return }
    if !host.inbox.isEmpty { scheduleTurn(host) }
    setTimer(host)
  }

  /// Fails the run if a process never waits, even if it does nothing else wrong.
  private func noteTurn(of host: SimulatedHost) {
    let second = now / 1_000_000_000
    if host.turnSecond != second {
      host.turnSecond = second
      host.turnsInSecond = 0
    }
    host.turnsInSecond += 1
    if host.turnsInSecond > Self.turnsPerSecondMax {
      fail(.noProgress, "\(host.name) took \(host.turnsInSecond) turns within a second")
    }
  }

  private func execute(_ effects: NodeEffects, of host: SimulatedHost) {
    for event in effects.events { trace("\(host.name) [\(event.level)] \(event.message)") }
    if !syncsInThread {
      for effect in effects.files { guard execute(effect, on: host) else { return } }
    }
    for effect in effects.links {
      if case .send(_, let bytes) = effect {
        mix(UInt64(CRC32C.checksum(bytes)) | UInt64(bytes.count) << 32)
      }
      network.perform(effect, from: host.index, now: now)
    }
    collectFromNetwork()
    if let sync = effects.sync {
      let written = syncsInThread ? effects.files : []
      startSync(FileBatch(number: sync.number, effects: written + sync.files), on: host)
    }
    if !effects.background.isEmpty { order(effects.background, of: host) }
    if !effects.scripts.isEmpty { order(effects.scripts, of: host) }
    switch effects.stop {
    case nil: break
    case .drained:
      counters[.drained] += 1
      crash(host, losesUnsynced: false, silently: false)
      didDrain?(host)
    case .failed(let reason) where host.isDamaged:
      trace("\(host.name) detects its disk's fault: \(reason)")
      restartLater(host)
    case .dismissed(let reason):
      host.dismissal = reason
      if host.folder > 0 || host.isAbandoned || host.wasPutBack || host.hasSuccessor {
        counters[.wipedRefused] += 1
        trace("\(host.name) is dismissed")
      } else if missedItsRemoval(host) {
        trace("\(host.name) learns that it was removed")
      } else {
        fail(.wrongResult, "\(host.name) was dismissed although it kept its folder: \(reason)")
      }
      crash(host, losesUnsynced: false, silently: false)
    case .rebuild(let reason, let discard): rebuild(host, reason, discard)
    case .failed(let reason): fail(.wrongResult, "\(host.name) stopped itself: \(reason)")
    }
  }

  /// Returns false if the process ended because of an error of its disk.
  @discardableResult
  func execute(_ effect: FileEffect, on host: SimulatedHost) -> Bool {
    do {
      try host.disk.execute(effect)
      return true
    } catch  where error.isForLackOfRoom {
      counters[.fullDiskStops] += 1
      writePart(of: effect, on: host)
      trace("\(host.name) ends because its disk is full")
      crash(host, losesUnsynced: false, silently: false)
    } catch {
      fail(.wrongResult, "\(host.name) ordered an impossible change of its folder: \(error)")
    }
    return false
  }

  private func giveUp(_ host: SimulatedHost, _ reason: String) {
    trace("\(host.name) refuses to start from its damaged disk: \(reason)")
    counters[.refusedDisks] += 1
    host.isGivenUp = true
  }

  private func startSync(_ sync: FileBatch, on host: SimulatedHost) {
    host.sync = sync
    let duration = max(generator.next(in: timing.sync), host.syncStall)
    if host.syncStall > 0 { host.stallEnds = now + UInt64(duration) }
    host.syncStall = 0
    if host.losesPowerInNextSync {
      host.losesPowerInNextSync = false
      let incarnation = host.incarnation
      after(UInt64(generator.next(in: 0...duration))) { [unowned self] in
        if host.incarnation == incarnation { powerCutInSync?(host) }
      }
    }
    endSync(of: host, at: now + UInt64(duration))
  }

  func endSync(of host: SimulatedHost, at time: UInt64) {
    queue.add(.synced(host: host.index, incarnation: host.incarnation), at: time)
  }

  private func finishSync(_ host: SimulatedHost) {
    guard let sync = host.sync else { return }
    if host.failsNextSync { return failSync(of: host) }
    for (position, effect) in sync.effects.enumerated() {
      if host.disk.hasRoom(for: effect) || !syncsInThread {
        guard execute(effect, on: host) else { return }
      } else {
        return awaitRoom(host, sync, at: position)
      }
    }
    host.sync = nil
    host.inbox.append(.synced(sync.number))
    scheduleTurn(host)
  }

  func failSync(of host: SimulatedHost) {
    host.failsNextSync = false
    trace("\(host.name) ends because a sync failed")
    crash(host, losesUnsynced: true, silently: false)
  }

  private func setTimer(_ host: SimulatedHost) {
    guard let deadline = host.process?.nextDeadline else { return }
    let time = max(host.clock.time(ofMonotonic: deadline), host.busyUntil)
    if let timer = host.timerAt, timer <= time, timer >= now { return }
    host.timerAt = time
    queue.add(.timer(host: host.index, incarnation: host.incarnation), at: time)
  }

  private func collectFromNetwork() {
    if !network.scheduled.isEmpty {
      for (time, event) in network.scheduled { queue.add(.network(event), at: time) }
      network.scheduled.removeAll(keepingCapacity: true)
    }
    guard !network.deliveries.isEmpty else { return }
    for (index, input) in network.deliveries {
      let host = hosts[index]
      guard host.isUp else { continue }
      host.inbox.append(.link(input))
      scheduleTurn(host)
    }
    network.deliveries.removeAll(keepingCapacity: true)
  }

  /// Starts the process from the data on its disk.
  package func start(_ host: SimulatedHost) {
    guard !host.isUp, !host.isGivenUp, !host.isRetired, let boot = host.boot else { return }
    host.incarnation += 1
    (host.inbox, host.toldSpace) = ([], nil)
    host.isTurnScheduled = false
    host.timerAt = nil
    host.busyUntil = now
    do {
      host.process = try boot(host, host.clock.moment(at: now))
      network.start(host.index)
      trace("\(host.name) starts")
      scheduleTurn(host)
    } catch let refusal as SimulatedDisk.Refusal where refusal.isForLackOfRoom {
      counters[.fullDiskStops] += 1
      trace("\(host.name) cannot start: \(refusal)")
    } catch  where host.isWiped {
      counters[.wipedRefused] += 1
      trace("\(host.name) does not start: \(error)")
    } catch  where host.isDamaged {
      giveUp(host, "\(error)")
    } catch {
      fail(.wrongResult, "\(host.name) cannot start from its disk: \(error)")
    }
  }

  /// Starts a process on a host that needs no disk.
  package func start(_ host: SimulatedHost, with process: any SimulatedProcess) {
    host.process = process
    network.start(host.index)
    scheduleTurn(host)
  }

  /// Ends the process at once. With `losesUnsynced` the disk loses, keeps or tears the unsynced
  /// data; otherwise the kernel still has it. With `silently` the whole machine is down, and peers
  /// learn nothing; otherwise the kernel resets the connections.
  package func crash(_ host: SimulatedHost, losesUnsynced: Bool, silently: Bool) {
    guard host.isUp else { return }
    trace("\(host.name) \(silently ? "loses its power" : "ends")")
    mix(UInt64(host.index) << 8 | (losesUnsynced ? 1 : 0))
    if let sync = host.sync {
      for effect in sync.effects.prefix(generator.next(in: 0...sync.effects.count)) {
        do { try host.disk.execute(effect) } catch { break }
      }
    }
    endBackground(of: host)
    if losesUnsynced { host.disk.crash(&generator) }
    host.process = nil
    host.sync = nil
    host.inbox = []
    host.isPaused = false
    host.incarnation += 1
    network.crash(host.index, silently: silently, now: now)
    collectFromNetwork()
  }

  /// Changes the network and schedules the resulting events.
  package func changeNetwork(_ change: (inout SimulatedNetwork) -> Void) {
    change(&network)
    collectFromNetwork()
  }
}
