import KVBasics
import KVLinks
import KVPorts
import KVRedisCommands
import KVRedisPort
import KVShardMap
import KVStoreRequests
import ShardKV

/// The order in which the clients of all nodes have begun to wait for a leader's keys. The first
/// ones have their *turn*, one for each element, and blocking commands of others must leave those
/// elements alone. Clients still take elements by their own attempts, so those of a dead node take
/// none. Times are monotonic nanoseconds.
struct WaitingLines: Sendable {
  struct Waiter: Hashable, Sendable {
    /// `nil`: a client of the leader itself.
    let node: ConnectionID?
    let number: UInt64
  }

  private struct Place: Comparable, Sendable {
    let since: UInt64
    /// Unique among all places.
    let serial: UInt64
    let waiter: Waiter

    static func < (one: Place, other: Place) -> Bool {
      (one.since, one.serial) < (other.since, other.serial)
    }
  }

  /// The places for one source, in ascending order for each node.
  private struct Line: Sendable {
    let source: ElementSource
    var nodes: [ConnectionID?: [Place]] = [:]
    /// The first waiter when the time for its turn began to run.
    var timed: Waiter?

    var count: Int { nodes.values.reduce(0) { $0 + $1.count } }
    var first: Place? { nodes.values.compactMap(\.first).min() }
    var hasRemote: Bool { nodes.keys.contains { $0 != nil } }

    func count(before place: Place) -> Int {
      nodes.values.reduce(0) { $0 + $1.partitionPoint { $0 < place } }
    }

    /// How many of a node's places are among the first `supply`.
    func turns(of node: ConnectionID?, supply: Int) -> Int {
      nodes[node]?.partitionPoint { count(before: $0) < supply } ?? 0
    }
  }

  private struct Record: Sendable {
    let place: Place
    let command: KeyedCommand
    /// The request of its attempt that was admitted last.
    var attempt: UInt64?
  }

  private struct Node: Sendable {
    var nextReport: UInt64 = 0
    var waiters: Set<UInt64> = []
    /// The latest waiter, and since when it counts as waiting.
    var last = (number: UInt64(0), since: UInt64(0))
    var ignoredUntil: UInt64 = 0
  }

  private struct Attempt: Hashable, Sendable {
    let node: ConnectionID?
    let request: UInt64
  }

  /// How long elements wait for the client whose turn it is. This allows for two distant regions.
  static let turnTime = 250 * nanosecondsPerMillisecond
  /// How long a node gets no places after one of its clients has missed its turn.
  private static let penalty = 5_000 * nanosecondsPerMillisecond
  /// Further clients get no place, and are served after all that have one.
  private static let bytesMax = 64 << 20
  private static let placeBytes = 256

  private var lines: [[UInt8]: [Line]] = [:]
  private var records: [Waiter: Record] = [:]
  private var nodes: [ConnectionID: Node] = [:]
  private var attempts: [Attempt: Waiter] = [:]
  private var turnEnds = Queue<(source: ElementSource, waiter: Waiter, at: UInt64)>()
  private var configuration = ConfigNumber.zero
  private var nextSerial: UInt64 = 0
  private var bytes = 0
  private var remoteCount = 0
  /// The keys for which other clients may have their turn now.
  private(set) var changedKeys: [[UInt8]] = []

  /// Whether clients of other nodes have places. Otherwise the leader's port keeps the order alone.
  @inline(__always)
  var hasRemote: Bool { remoteCount > 0 }
  @inline(__always)
  var hasAttempts: Bool { !attempts.isEmpty }
  /// When ``endOverdueTurns(_:now:)`` has something to do.
  @inline(__always)
  var deadline: UInt64 { turnEnds.first?.at ?? .max }

  // Places.

  /// Takes a change of the leader's own clients.
  mutating func take(_ change: WaitChange) {
    switch change {
    case .waits(let number, let command, let since):
      add(Waiter(node: nil, number: number), command, since: since)
    case .ended(let number): remove(Waiter(node: nil, number: number))
    }
  }

  /// - Returns: `false` if the node must begin again with all its waiting clients.
  mutating func take(_ report: WaitReport, from node: ConnectionID, now: UInt64) -> Bool {
    guard now >= nodes[node]?.ignoredUntil ?? 0 else { return false }
    if report.number != nodes[node]?.nextReport { forget(node) }
    guard report.number == nodes[node]?.nextReport ?? 0 else { return false }
    nodes[node, default: Node()].nextReport += 1
    for number in report.ended { remove(Waiter(node: node, number: number)) }
    for wait in report.begun {
      guard let command = KeyedCommand(wait.command), let last = nodes[node]?.last else { continue }
      var since = now - min(now, wait.age)
      // Reports take different times, which must not change the order within a node.
      if wait.waiter > last.number {
        since = max(since, last.since)
        nodes[node]?.last = (wait.waiter, since)
      }
      add(Waiter(node: node, number: wait.waiter), command, since: since)
    }
    return true
  }

  /// Removes the places of a node's clients.
  mutating func forget(_ node: ConnectionID) {
    // From the end, so that no place must be shifted.
    for number in nodes.removeValue(forKey: node)?.waiters.sorted(by: >) ?? [] {
      remove(Waiter(node: node, number: number))
    }
  }

  /// With a new configuration, other nodes report their clients again, to the new owners.
  mutating func follow(_ number: ConfigNumber) {
    guard exchange(&configuration, with: number) != number else { return }
    for node in nodes.keys.sorted() { forget(node) }
  }

  private mutating func add(_ waiter: Waiter, _ command: KeyedCommand, since: UInt64) {
    guard records[waiter] == nil, bytes < Self.bytesMax else { return }
    let place = Place(since: since, serial: nextSerial, waiter: waiter)
    nextSerial += 1
    records[waiter] = Record(place: place, command: command)
    bytes += Self.bytes(of: command)
    if let node = waiter.node {
      nodes[node]?.waiters.insert(waiter.number)
      remoteCount += 1
    }
    for source in ElementSource.all(of: command) {
      change(source, of: waiter.node) { $0.insert(place, at: $0.partitionPoint { $0 < place }) }
    }
  }

  private mutating func remove(_ waiter: Waiter) {
    guard let record = records.removeValue(forKey: waiter) else { return }
    if let request = record.attempt { attempts[Attempt(node: waiter.node, request: request)] = nil }
    for source in ElementSource.all(of: record.command) {
      change(source, of: waiter.node) { $0.remove(at: $0.partitionPoint { $0 < record.place }) }
    }
    bytes -= Self.bytes(of: record.command)
    guard let node = waiter.node else { return }
    nodes[node]?.waiters.remove(waiter.number)
    remoteCount -= 1
  }

  private static func bytes(of command: KeyedCommand) -> Int {
    command.arguments.argumentBytes + placeBytes * command.keys.count
  }

  /// Changes the places of a node in one line.
  private mutating func change(
    _ source: ElementSource, of node: ConnectionID?, _ body: (inout [Place]) -> Void
  ) {
    // Taken out, so that nothing is copied.
    var all = lines.removeValue(forKey: source.key) ?? []
    let index = all.firstIndex { $0.source == source } ?? all.count
    if index == all.count { all.append(Line(source: source)) }
    body(&all[index].nodes[node, default: []])
    if all[index].hasRemote, changedKeys.last != source.key { changedKeys.append(source.key) }
    if all[index].nodes[node]?.isEmpty == true { all[index].nodes[node] = nil }
    if all[index].nodes.isEmpty { all.remove(at: index) }
    if !all.isEmpty { lines[source.key] = all }
  }

  mutating func takeChangedKeys() -> [[UInt8]] {
    var seen: Set<[UInt8]> = []
    return exchange(&changedKeys, with: []).filter { seen.insert($0).inserted }
  }

  // Turns.

  /// The line in which a command competes for a key; `nil` unless other nodes have places in it.
  private func line(of key: [UInt8], for command: KeyedCommand) -> Line? {
    guard hasRemote else { return nil }
    return lines[key]?.first { $0.hasRemote && $0.source.isWanted(by: command) }
  }

  func hasPlace(_ waiter: Waiter) -> Bool { records[waiter] != nil }

  /// Whether the attempt of a blocking command takes nothing that belongs to others. A client
  /// without a place comes after all that have one.
  func allows(_ command: KeyedCommand, of waiter: Waiter, _ machine: ShardGroupMachine) -> Bool {
    for source in ElementSource.all(of: command) {
      let supply = machine.supply(of: source.key, for: command)
      guard supply > 0 else { continue }
      guard let line = line(of: source.key, for: command) else { return true }
      return records[waiter].map { line.count(before: $0.place) } ?? line.count < supply
    }
    return true
  }

  /// How many of the leader's own clients have their turn, from this one on.
  func ownTurns(of key: [UInt8], from wait: BlockedClients.Wait, supply: Int) -> Int {
    guard let line = line(of: key, for: wait.command) else { return supply }
    guard let place = records[Waiter(node: nil, number: wait.order)]?.place else {
      return max(0, supply - line.count)
    }
    let earlier = line.nodes[nil]?.partitionPoint { $0 < place } ?? 0
    return max(0, line.turns(of: nil, supply: supply) - earlier)
  }

  /// How many of them, from this one on, have waited longer than all clients of other nodes.
  func ownLead(of key: [UInt8], from wait: BlockedClients.Wait) -> Int {
    guard let line = line(of: key, for: wait.command),
      let rival = line.nodes.compactMap({ $0.key == nil ? nil : $0.value.first }).min()
    else { return .max }
    return ownTurns(of: key, from: wait, supply: line.count(before: rival))
  }

  /// How many clients of a node have their turn, and for how many more there are elements.
  func turns(of key: [UInt8], for command: KeyedCommand, at node: ConnectionID, supply: Int)
    -> (own: Int, spare: Int)
  {
    guard let line = line(of: key, for: command) else { return (0, supply) }
    return (line.turns(of: node, supply: supply), max(0, supply - line.count))
  }

  /// The attempt of a remote client is proposed. Its place ends when that is applied, which is a
  /// round trip before its node could say so.
  mutating func noteAttempt(of waiter: Waiter, request: UInt64) {
    guard let record = records[waiter] else { return }
    if let old = record.attempt { attempts[Attempt(node: waiter.node, request: old)] = nil }
    records[waiter]?.attempt = request
    attempts[Attempt(node: waiter.node, request: request)] = waiter
  }

  mutating func noteApplied(_ requester: Requester) {
    let attempt = Attempt(node: requester.connection, request: requester.request)
    if let waiter = attempts[attempt] { remove(waiter) }
  }

  /// Lets the time run for the first clients of a key that has something for them.
  mutating func timeTurns(of key: [UInt8], _ machine: ShardGroupMachine, now: UInt64) {
    for (index, line) in (lines[key] ?? []).enumerated() where line.hasRemote {
      let first = line.first.flatMap { hasSupply($0.waiter, key, machine) ? $0.waiter : nil }
      guard first != line.timed else { continue }
      lines[key]?[index].timed = first
      if let first { turnEnds.append((line.source, first, now + Self.turnTime)) }
    }
  }

  private func hasSupply(_ waiter: Waiter, _ key: [UInt8], _ machine: ShardGroupMachine) -> Bool {
    records[waiter].map { machine.supply(of: key, for: $0.command) > 0 } ?? false
  }

  /// Removes the clients that have not come for their elements, with all others of their nodes.
  mutating func endOverdueTurns(_ machine: ShardGroupMachine, now: UInt64) {
    while deadline <= now, let (source, waiter, _) = turnEnds.popFirst() {
      guard let index = lines[source.key]?.firstIndex(where: { $0.source == source }),
        lines[source.key]?[index].timed == waiter
      else { continue }
      lines[source.key]?[index].timed = nil
      guard hasSupply(waiter, source.key, machine) else { continue }
      // A node is not to blame for an attempt that waits for this group.
      let hasCome = records[waiter]?.attempt != nil
      remove(waiter)
      guard let node = waiter.node, !hasCome else { continue }
      forget(node)
      nodes[node] = Node(ignoredUntil: now + Self.penalty)
    }
  }
}

extension Array {
  /// The number of elements for which `isBefore` is true; they must precede all others.
  fileprivate func partitionPoint(_ isBefore: (Element) -> Bool) -> Int {
    var (low, high) = (0, count)
    while low < high {
      let middle = (low + high) / 2
      if isBefore(self[middle]) { low = middle + 1 } else { high = middle }
    }
    return low
  }
}
