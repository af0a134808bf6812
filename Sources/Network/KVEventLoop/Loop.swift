import CKVLinux
import Glibc
import KVAccess
import KVBasics
import KVLinks
import KVTLS

/// The sockets, timers and wake-ups of one thread. It carries out ``LinkEffect``s with system
/// calls, and reports events of the sockets as ``LinkInput``s.
///
/// A loop is created, used and freed in one thread; other threads reach it by a ``Mailbox``. Each
/// turn of its owner consists of ``poll(until:into:)``, a decision, ``perform(_:)`` and
/// ``flush()``.
package final class Loop {
  @exclusivity(unchecked) package var limits: LoopLimits
  /// The latest end of ``LoopLimits/shortReadTime`` among all ports.
  @exclusivity(unchecked) var shortReadsUntil: UInt64 = 0
  let epoll: Int32
  let pool = BlockPool()
  private let events: UnsafeMutablePointer<epoll_event>
  let readBuffer: UnsafeMutableRawBufferPointer

  /// The owner of a descriptor in epoll. Events contain the descriptor's number and generation, so
  /// that events of a closed descriptor whose number was reused are recognized.
  private struct Slot {
    var generation: UInt32 = 0
    var use = Use.free
  }
  private enum Use {
    case free
    case connection(Connection)
    case listener(Listener)
    case wakeup(Wakeup)
    case signals(Int32)
    case names
  }
  @exclusivity(unchecked) private var slots: [Slot] = []
  @exclusivity(unchecked) private var freeSlots: [Int] = []

  /// Connections that the deciding side can still name. Those that it has closed are removed.
  @exclusivity(unchecked) var connections: [ConnectionID: Connection] = [:]
  @exclusivity(unchecked) var listeners: [Listener] = []
  /// See ``relay(at:)``.
  @exclusivity(unchecked) private(set) var relays: Set<PortKind> = []
  /// When to accept connections again after the system ran out of a resource.
  @exclusivity(unchecked) var acceptAgainAt: UInt64?
  @exclusivity(unchecked) var dirty: [Connection] = []
  @exclusivity(unchecked) var names: HostNames
  /// How often ``LinkInput/accepted(_:from:)`` was reported.
  @exclusivity(unchecked) package internal(set) var admittedCount = 0
  /// How many bytes wait on all connections.
  @exclusivity(unchecked) package internal(set) var pendingBytes = 0
  /// How many bytes were read ahead on all connections, and on which; see ``ReadAhead``.
  @exclusivity(unchecked) package internal(set) var readAheadBytes = 0
  @exclusivity(unchecked) var backlogged: [Connection] = []
  /// When to check whether the clients of congested connections read.
  @exclusivity(unchecked) var stalls = Timeouts()
  /// Events outside of a poll, which the next one reports.
  @exclusivity(unchecked) var reports: [LinkInput] = []
  /// When the last wait in ``poll(until:into:)`` ended, in monotonic nanoseconds.
  @exclusivity(unchecked) package private(set) var wokeAt: UInt64 = 0
  @exclusivity(unchecked) var inputBudget = 0
  /// The first connection whose input had to wait in this turn.
  @exclusivity(unchecked) var firstLate: Connection?
  /// Whether the last poll may have left events of connections for later ones.
  @exclusivity(unchecked) package private(set) var hasLeftInput = false
  /// Rules for the ports that restrict access: see ``restrict(_:to:)``.
  @exclusivity(unchecked) var rules: [PortKind: AddressRules] = [:]
  /// Contexts for the ports with TLS: see ``secure(_:accepted:opened:)``.
  @exclusivity(unchecked) var contexts: [PortKind: PortContexts] = [:]
  @exclusivity(unchecked) var handshakeCount = 0
  @exclusivity(unchecked) var handshakes = Timeouts()
  @exclusivity(unchecked) var refusals: [String] = []
  @exclusivity(unchecked) var failedHandshakes: [String] = []
  @exclusivity(unchecked) var connecting = Timeouts()
  @exclusivity(unchecked) var closing = Timeouts()
  @exclusivity(unchecked) private var signals: [Int32] = []

  /// Ends the process if the system has no descriptor left, because nothing can work then.
  ///
  /// - Parameter resolve: returns the IP addresses of a host name. It is called in separate
  ///   threads, and may block.
  package init(
    limits: LoopLimits = LoopLimits(),
    resolve: @escaping @Sendable (String) throws(LoopError) -> [String] = Loop.addresses(of:)
  ) {
    self.limits = limits
    names = HostNames(resolve)
    epoll = epoll_create1(Int32(EPOLL_CLOEXEC))
    if epoll < 0 { fatalError("epoll_create1: \(systemError())") }
    events = .allocate(capacity: LoopLimits.eventsMax)
    readBuffer = .allocate(byteCount: LoopLimits.readBytesMax, alignment: 16)
    _ = register(names.answers.wakeup.descriptor, EPOLLIN.rawValue, .names)
  }

  deinit {
    for slot in slots {
      switch slot.use {
      case .free, .wakeup, .names: break
      case .connection(let connection):
        connection.output.removeAll(pool: pool)
        close(connection.descriptor)
      case .listener(let listener): close(listener.descriptor)
      case .signals(let descriptor): close(descriptor)
      }
    }
    close(epoll)
    events.deallocate()
    readBuffer.deallocate()
  }

  /// Waits for an event or until `deadline` (nanoseconds of the monotonic clock in ``now()``;
  /// `nil`: forever), and appends the events. If the deadline has passed, it does not wait.
  package func poll(until deadline: UInt64?, into inputs: inout [LinkInput]) {
    let count = retrying { epoll_wait(epoll, events, Int32(LoopLimits.eventsMax), wait(deadline)) }
    if count < 0 { fatalError("epoll_wait: \(systemError())") }
    wokeAt = Self.monotonic()
    inputBudget = limits.inputPerTurnMax
    handleEvents(Int(count))
    hasLeftInput = inputBudget <= 0 || count == LoopLimits.eventsMax
    expire()
    if readAheadBytes > 0 { reportBacklogs() }
    if inputs.isEmpty {
      swap(&inputs, &reports)
    } else {
      inputs += reports
      reports.removeAll(keepingCapacity: true)
    }
  }

  /// The connections that may still deliver bytes, including those in a TLS handshake.
  var liveConnections: [Connection] {
    slots.compactMap { slot in
      guard case .connection(let connection) = slot.use else { return nil }
      return connection.phase == .open || connection.phase == .handshake ? connection : nil
    }
  }

  /// Milliseconds until the earliest deadline, rounded up, so that no wait is too short and must be
  /// repeated; -1: forever.
  private func wait(_ deadline: UInt64?) -> Int32 {
    if !reports.isEmpty || readAheadBytes > 0 && hasReadyBacklog { return 0 }
    connecting.skip { $0.phase != .connecting }
    closing.skip { $0.phase == .closed }
    handshakes.skip { $0.phase != .handshake }
    var earliest = deadline ?? .max
    if let first = connecting.first { earliest = min(earliest, first) }
    if let first = handshakes.first { earliest = min(earliest, first) }
    if let first = closing.first { earliest = min(earliest, first) }
    if let first = stalls.first { earliest = min(earliest, first) }
    if let acceptAgainAt { earliest = min(earliest, acceptAgainAt) }
    if earliest == .max { return -1 }
    let now = Self.monotonic()
    if earliest <= now { return 0 }
    let milliseconds = (earliest - now - 1) / nanosecondsPerMillisecond + 1
    return Int32(clamping: milliseconds)
  }

  /// Epoll reports connections in the same order each time, so the one that had to wait comes first
  /// now. Otherwise a few connections that always send could prevent the others from being read.
  private func handleEvents(_ count: Int) {
    var first = 0
    if let late = firstLate {
      first = (0..<count).first { events[$0].data.u64 & 0xFFFF_FFFF == UInt64(late.slot) } ?? 0
      firstLate = nil
    }
    for index in first..<count { handle(events[index]) }
    for index in 0..<first { handle(events[index]) }
  }

  private func handle(_ event: epoll_event) {
    let index = Int(event.data.u64 & 0xFFFF_FFFF)
    let generation = UInt32(event.data.u64 >> 32)
    guard index < slots.count, slots[index].generation == generation else { return }
    switch slots[index].use {
    case .free: break
    case .connection(let connection): handle(connection, event.events)
    case .listener(let listener): accept(from: listener)
    case .wakeup(let wakeup): wakeup.drain()
    case .signals(let descriptor): readSignals(descriptor)
    case .names:
      names.answers.wakeup.drain()
      takeNames()
    }
  }

  private func expire() {
    if connecting.first == nil, handshakes.first == nil, closing.first == nil, stalls.first == nil,
      acceptAgainAt == nil
    {
      return
    }
    let now = Self.monotonic()
    expireHandshakes(now: now)
    expireStalls(now: now)
    while let connection = connecting.popDue(now: now) {
      // An earlier deadline was that of a previous address.
      if connection.phase == .connecting, connection.connectDeadline <= now {
        let isNameless = connection.address == nil
        tryNextAddress(
          connection,
          after: isNameless
            ? "its host name has not resolved yet" : "no answer in time")
      }
    }
    while let connection = closing.popDue(now: now) { endClosing(connection) }
    if let again = acceptAgainAt, again <= now {
      acceptAgainAt = nil
      for listener in listeners { update(listener.slot, listener.descriptor, EPOLLIN.rawValue) }
    }
  }

  /// Connections that this side opens at this port relay the bytes of others, so both directions
  /// matter. The end of the input is reported as ``LinkInput/finished(_:)`` and leaves the other
  /// direction open, and ``LinkInput/congested(_:_:)`` reports when the other side does not read.
  /// Call this before opening the first one.
  package func relay(at portKind: PortKind) { relays.insert(portKind) }

  /// Watches a wake-up, whose signals end a wait. It must exist for as long as the loop uses it.
  package func watch(_ wakeup: Wakeup) {
    _ = register(wakeup.descriptor, EPOLLIN.rawValue, .wakeup(wakeup))
  }

  /// From now on these signals end a wait instead of the process, and ``takeSignals()`` returns
  /// them. Call this before other threads are started, because they inherit it.
  package func catchSignals(_ numbers: [Int32]) {
    var set = sigset_t()
    sigemptyset(&set)
    for number in numbers { sigaddset(&set, number) }
    pthread_sigmask(SIG_BLOCK, &set, nil)
    let descriptor = signalfd(
      -1, &set, Int32(SFD_CLOEXEC) | Int32(SFD_NONBLOCK))
    if descriptor < 0 { fatalError("signalfd: \(systemError())") }
    _ = register(descriptor, EPOLLIN.rawValue, .signals(descriptor))
  }

  /// Returns the signals since the last call.
  package func takeSignals() -> [Int32] {
    defer { signals.removeAll() }
    return signals
  }

  private func readSignals(_ descriptor: Int32) {
    var info = signalfd_siginfo()
    let size = MemoryLayout<signalfd_siginfo>.size
    while retrying({ read(descriptor, &info, size) }) == size {
      signals.append(Int32(bitPattern: info.ssi_signo))
    }
  }

  func register(_ connection: Connection) -> Bool {
    connection.interest = connection.wantedInterest
    guard
      let slot = register(connection.descriptor, connection.interest, .connection(connection))
    else { return false }
    connection.slot = slot
    return true
  }

  func register(_ listener: Listener) -> Bool {
    guard let slot = register(listener.descriptor, EPOLLIN.rawValue, .listener(listener)) else {
      return false
    }
    listener.slot = slot
    return true
  }

  private func register(_ descriptor: Int32, _ interest: UInt32, _ use: Use) -> Int? {
    let index: Int
    if let free = freeSlots.popLast() {
      index = free
    } else {
      index = slots.count
      slots.append(Slot())
    }
    slots[index].use = use
    if control(EPOLL_CTL_ADD, index, descriptor, interest) { return index }
    forget(index)
    return nil
  }

  /// Changes the events that are watched for a registered descriptor.
  func update(_ slot: Int, _ descriptor: Int32, _ interest: UInt32) {
    if !control(EPOLL_CTL_MOD, slot, descriptor, interest) {
      fatalError("epoll_ctl: \(systemError())")
    }
  }

  /// Stops watching a descriptor that another process may also have, so that closing it would not
  /// be enough.
  func unwatch(_ index: Int, _ descriptor: Int32) {
    _ = control(EPOLL_CTL_DEL, index, descriptor, 0)
    forget(index)
  }

  /// Frees the slot for another descriptor. Remaining events of the old one are ignored.
  func forget(_ index: Int) {
    slots[index].use = .free
    slots[index].generation &+= 1
    freeSlots.append(index)
  }

  private func control(
    _ operation: Int32, _ slot: Int, _ descriptor: Int32, _ interest: UInt32
  ) -> Bool {
    var event = epoll_event()
    event.events = interest
    event.data.u64 = UInt64(slots[slot].generation) << 32 | UInt64(slot)
    return epoll_ctl(epoll, operation, descriptor, &event) == 0
  }
}
