import KVBasics
import KVLinks
import KVPorts
import KVRedisCommands
import KVRedisPort
import KVShardMap
import KVStoreRequests
import ShardKV

/// The order in which the clients of all nodes have begun to wait for a leader's keys. The first
/// ones have their *turn* as far as there are elements for them, and their attempts enter the log
/// in that order. Clients still take elements by their own attempts, so those of a dead node take
/// none. Times are monotonic nanoseconds.
struct WaitingLines: Sendable {
  typealias Waiter = WaitingLine.Waiter
  private typealias Place = WaitingLine.Place

  private struct Record: Sendable {
    let place: Place
    let command: KeyedCommand
    let subject: ForeignWait.Subject
    /// Its attempt that was admitted last.
    var attempt: Attempt?

    var demand: Int { ElementSource.demand(of: command) }
    var claim: Int { attempt == nil ? 0 : demand }
  }

  private struct Node: Sendable {
    var nextReport: UInt64 = 0
    var waiters: Set<UInt64> = []
    /// The latest waiter, and since when it counts as waiting.
    var last = (number: UInt64(0), since: UInt64(0))
    var ignoredUntil: UInt64 = 0
    /// Whether one of its clients has missed its turn since its last report.
    var isSuspect = false
  }

  private struct Attempt: Hashable, Sendable {
    let connection: ConnectionID
    let request: UInt64

    init(_ requester: Requester) {
      (connection, request) = (requester.connection, requester.request)
    }
  }

  /// How long elements wait for the client whose turn it is. This allows for two distant regions.
  static let turnTime = 250 * nanosecondsPerMillisecond
  /// How long a node gets no places after one of its clients has missed its turn.
  private static let penalty = 5_000 * nanosecondsPerMillisecond
  /// Further clients get no place, and are served after all that have one.
  private static let bytesMax = 64 << 20
  private static let placeBytes = 256

  private var lines: [[UInt8]: [WaitingLine]] = [:]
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
  /// Keys to check with the next change, because their first client waits for a turn elsewhere.
  var postponedKeys: [[UInt8]] = []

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
      note(nil, of: Waiter(node: nil, number: number))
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
    nodes[node]?.isSuspect = false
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
    let record = Record(place: place, command: command, subject: .init(command))
    records[waiter] = record
    bytes += Self.bytes(of: command)
    if let node = waiter.node {
      nodes[node]?.waiters.insert(waiter.number)
      remoteCount += 1
    }
    for source in ElementSource.all(of: command) {
      change(source, of: waiter.node, demand: record.demand) {
        $0.insert(place, at: $0.partitionPoint { $0 < place })
      }
    }
  }

  private mutating func remove(_ waiter: Waiter) {
    guard let record = records.removeValue(forKey: waiter) else { return }
    if let attempt = record.attempt { attempts[attempt] = nil }
    for source in ElementSource.all(of: record.command) {
      change(source, of: waiter.node, demand: -record.demand, claimed: -record.claim) {
        $0.remove(at: $0.partitionPoint { $0 < record.place })
      }
    }
    bytes -= Self.bytes(of: record.command)
    guard let node = waiter.node else { return }
    nodes[node]?.waiters.remove(waiter.number)
    remoteCount -= 1
  }

  private static func bytes(of command: KeyedCommand) -> Int {
    command.arguments.argumentBytes + placeBytes * command.keys.count
  }

  /// Changes the places of a node in one line, and adds to the line's sums.
  private mutating func change(
    _ source: ElementSource, of node: ConnectionID?, demand: Int = 0, claimed: Int = 0,
    _ body: (inout [Place]) -> Void
  ) {
    // Taken out, so that nothing is copied.
    var all = lines.removeValue(forKey: source.key) ?? []
    let index = all.firstIndex { $0.source == source } ?? all.count
    if index == all.count { all.append(WaitingLine(source: source)) }
    body(&all[index].nodes[node, default: []])
    all[index].demand += demand
    all[index].claimed += claimed
    if all[index].hasRemote, changedKeys.last != source.key { changedKeys.append(source.key) }
    if all[index].nodes[node]?.isEmpty == true { all[index].nodes[node] = nil }
    if all[index].nodes.isEmpty { all.remove(at: index) }
    if !all.isEmpty { lines[source.key] = all }
  }

  mutating func takeChangedKeys() -> [[UInt8]] {
    var seen: Set<[UInt8]> = []
    return (exchange(&changedKeys, with: []) + exchange(&postponedKeys, with: [])).filter {
      seen.insert($0).inserted
    }
  }

  // Turns.

  /// The line in which a command competes for a key; `nil` unless other nodes have places in it.
  private func line(of key: [UInt8], for command: KeyedCommand) -> WaitingLine? {
    guard hasRemote else { return nil }
    return lines[key]?.first { $0.hasRemote && $0.source.isWanted(by: command) }
  }

  /// Whether a command could time out while its elements wait for clients that have left, and so
  /// report empty keys that never were. It must then wait for these turns before its time begins.
  static func endsBeforeTurns(_ command: KeyedCommand) -> Bool {
    BlockingTimeout(of: command)?.end(after: 0) ?? .max < 4 * turnTime
  }

  func hasPlace(_ waiter: Waiter) -> Bool { records[waiter] != nil }

  /// Whether the attempt of a blocking command takes nothing that belongs to others. A client
  /// without a place comes after all that have one.
  func allows(_ command: KeyedCommand, of waiter: Waiter, _ machine: ShardGroupMachine) -> Bool {
    for source in ElementSource.all(of: command) {
      let supply = machine.supply(of: source.key, for: command)
      guard supply > 0 else { continue }
      guard let line = line(of: source.key, for: command) else { return true }
      guard let record = records[waiter] else {
        return line.demand + ElementSource.demand(of: command) <= supply
      }
      if line.isLoose(supply: supply) { return line.count(before: record.place) < supply }
      let isNext = firstAwaited(in: line, besides: waiter.node).map { record.place < $0 } ?? true
      return record.attempt != nil || isNext && line.claimed < supply
    }
    return true
  }

  /// The first place whose attempt has not come yet. A node keeps the order of its own clients.
  private func firstAwaited(in line: WaitingLine, besides node: ConnectionID?) -> Place? {
    line.nodes.filter { $0.key != node }.values.compactMap { places in
      places.dropFirst(places.partitionPoint { records[$0.waiter]?.attempt != nil }).first
    }.min()
  }

  /// How many of the leader's own clients have their turn, from this one on.
  func ownTurns(of key: [UInt8], from wait: BlockedClients.Wait, supply: Int) -> Int {
    guard let line = line(of: key, for: wait.command) else { return supply }
    if line.isLoose(supply: supply),
      let place = records[Waiter(node: nil, number: wait.order)]?.place
    {
      let places = line.nodes[nil] ?? []
      return places.partitionPoint { line.count(before: $0) < supply }
        - places.partitionPoint { $0 < place }
    }
    let rival = firstAwaited(in: line, besides: nil)
    return min(
      supply - line.claimed, ownPlaces(in: line, from: wait, before: rival) ?? supply - line.demand)
  }

  /// How many of them, from this one on, have waited longer than all clients of other nodes. Each
  /// of its keys counts, because a command takes from the first one that has something.
  func ownLead(from wait: BlockedClients.Wait) -> Int {
    guard hasRemote else { return .max }
    return wait.command.awaitedKeys.compactMap { line(of: $0, for: wait.command) }.map { line in
      let rival = line.nodes.compactMap { $0.key == nil ? nil : $0.value.first }.min()
      return ownPlaces(in: line, from: wait, before: rival) ?? 0
    }.min() ?? .max
  }

  /// `nil`: the client has no place.
  private func ownPlaces(in line: WaitingLine, from wait: BlockedClients.Wait, before rival: Place?)
    -> Int?
  {
    guard let place = records[Waiter(node: nil, number: wait.order)]?.place else { return nil }
    let places = line.nodes[nil] ?? []
    let end = rival.map { rival in places.partitionPoint { $0 < rival } } ?? places.count
    return max(0, end - places.partitionPoint { $0 < place })
  }

  /// How many clients of a node that wait for the same as this command have their turn.
  func turns(of key: [UInt8], for command: KeyedCommand, at node: ConnectionID, supply: Int) -> Int
  {
    guard let line = line(of: key, for: command) else { return 0 }
    let subject = ForeignWait.Subject(command)
    return line.turns(of: node, supply: supply).count { records[$0.waiter]?.subject == subject }
  }

  /// For how many more clients there are elements than for those with places.
  func spare(of key: [UInt8], for command: KeyedCommand, supply: Int) -> Int {
    max(0, supply - (line(of: key, for: command)?.demand ?? 0))
  }

  /// The clients of other nodes that have their turn, and have not come yet.
  func remoteTurns(of key: [UInt8], _ machine: ShardGroupMachine)
    -> [(node: ConnectionID, subject: ForeignWait.Subject)]
  {
    var places: [Place] = []
    for line in lines[key] ?? [] {
      guard let command = line.first.flatMap({ records[$0.waiter]?.command }) else { continue }
      let supply = machine.supply(of: key, for: command)
      for case let node? in line.nodes.keys { places += line.turns(of: node, supply: supply) }
    }
    return places.sorted().compactMap { place in
      guard let node = place.waiter.node, let record = records[place.waiter], record.attempt == nil
      else { return nil }
      return (node, record.subject)
    }
  }

  /// The attempt of a client is proposed. Its place ends when that is applied, which is a round
  /// trip before another node could say so.
  mutating func noteAttempt(of waiter: Waiter, as requester: Requester) {
    note(Attempt(requester), of: waiter)
  }

  private mutating func note(_ attempt: Attempt?, of waiter: Waiter) {
    guard var record = records[waiter], record.attempt != attempt else { return }
    let before = record.claim
    if let old = exchange(&record.attempt, with: attempt) { attempts[old] = nil }
    if let attempt { attempts[attempt] = waiter }
    records[waiter] = record
    for source in ElementSource.all(of: record.command) {
      change(source, of: waiter.node, claimed: record.claim - before) { _ in }
    }
  }

  mutating func noteApplied(_ requester: Requester) {
    if let waiter = attempts[Attempt(requester)] { remove(waiter) }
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
      guard let record = records[waiter] else { continue }
      remove(waiter)
      guard let node = waiter.node, record.attempt == nil else { continue }
      // Nor is it for one client that may wait for another group.
      if nodes[node]?.isSuspect == false,
        machine.standing(of: Array(record.command.keys)) != .served
      {
        nodes[node]?.isSuspect = true
        continue
      }
      forget(node)
      nodes[node] = Node(ignoredUntil: now + Self.penalty)
    }
  }
}
