import KVBasics
import KVLinks
import KVPorts
import KVRedisCommands
import KVShardMap

/// Clients that wait in a blocking command, in the order in which they began to wait.
package struct BlockedClients: Sendable {
  package struct Wait: Sendable {
    package let client: Requester
    package let command: KeyedCommand
    /// Higher for clients that began later; unique.
    package let order: UInt64
    /// In monotonic nanoseconds.
    let until: UInt64
    /// When to try again without being woken, in monotonic nanoseconds.
    fileprivate(set) var retryAt: UInt64
    /// Whether the client takes out what it gets, so that it can be served together with the write
    /// that brings it.
    let takesElements: Bool
    /// Set if another group has one of the keys, so that this node does not see it change.
    let subject: ForeignWait.Subject?
    /// Whether ``retryAt`` counts only if the other groups do not answer.
    var isAsking = false
    package var isForeign: Bool { subject != nil }
    private let streams: [[UInt8]: StreamDemand]
    let keys: [[UInt8]]

    package init(
      _ client: Requester, _ command: KeyedCommand, order: UInt64, until: UInt64,
      retryAt: UInt64 = .max, isForeign: Bool = false, takesElements: Bool = false
    ) {
      self.client = client
      self.command = command
      self.order = order
      self.until = until
      self.retryAt = retryAt
      subject = isForeign ? ForeignWait.Subject(command) : nil
      self.takesElements = takesElements
      streams = StreamDemand.all(of: command)
      var keys: [[UInt8]] = []
      for key in command.awaitedKeys where !keys.contains(key) { keys.append(key) }
      self.keys = keys
    }

    /// When something must be done for the client.
    fileprivate var dueAt: UInt64 { min(until, retryAt) }
    /// The consumer group, whose clients share what a stream has for them.
    var group: [UInt8]? { streams.first?.value.group }

    fileprivate func demand(for key: [UInt8]) -> Demand {
      Demand(
        kind: command.description.group, takesElements: takesElements, isForeign: isForeign,
        stream: streams[key])
    }
  }

  /// The clients that wait for a key.
  private struct Line: Sendable {
    /// Their places in the order, lowest first.
    var orders: [UInt64] = []
    /// How many of them have each demand; never 0.
    var demands: [Demand: Int] = [:]
  }

  /// The clients that wait for a subject in other groups.
  private struct ForeignLine: Sendable {
    var orders: [UInt64] = []
    /// Those that were woken, and whose attempts are under way.
    var woken: Set<UInt64> = []
    /// Until when the latest answer makes their retries needless, in monotonic nanoseconds.
    var trustedUntil: UInt64 = 0
  }

  private let anchor = Anchor()
  private var waits: [UInt64: Wait] = [:]
  private var lines: [[UInt8]: Line] = [:]
  private var foreignLines: [ForeignWait.Subject: ForeignLine] = [:]
  private var nextOrder: UInt64 = 1
  /// Has a timer for each wait that is due at some time, and some that no longer matter.
  private var timers = TimerHeap<UInt64>()

  package init() {}

  package var count: Int { waits.count }
  package var isEmpty: Bool { waits.isEmpty }
  /// For how many keys clients wait.
  var keyCount: Int { lines.count }
  /// When the next client must be looked at, in monotonic nanoseconds.
  package var deadline: UInt64 { timers.first?.at ?? .max }

  /// So that the deadline is that of a client who still waits.
  private mutating func dropSpentTimers() {
    while let timer = timers.first, waits[timer.kind]?.dueAt != timer.at { _ = timers.popFirst() }
  }

  package mutating func makeOrder() -> UInt64 {
    defer { nextOrder += 1 }
    return nextOrder
  }

  /// A client that has tried again keeps its place.
  package mutating func add(_ wait: Wait) {
    waits[wait.order] = wait
    setTimer(wait)
    for key in wait.keys {
      var line = lines.removeValue(forKey: key) ?? Line()
      line.orders.insert(wait.order, at: Self.place(of: wait.order, in: line.orders))
      line.demands[wait.demand(for: key), default: 0] += 1
      lines[key] = line
    }
    guard let subject = wait.subject else { return }
    var line = foreignLines.removeValue(forKey: subject) ?? ForeignLine()
    line.orders.insert(wait.order, at: Self.place(of: wait.order, in: line.orders))
    line.woken.remove(wait.order)
    foreignLines[subject] = line
  }

  private mutating func setTimer(_ wait: Wait) {
    guard wait.dueAt < .max else { return }
    timers.push(wait.order, at: wait.dueAt)
    if timers.count > 1_024 + 4 * waits.count {
      let waits = waits
      timers.keep { waits[$0.kind]?.dueAt == $0.at }
    }
  }

  /// Where an order is, or would be.
  private static func place(of order: UInt64, in orders: [UInt64]) -> Int {
    // Most clients are the last ones.
    guard let last = orders.last, last >= order else { return orders.count }
    var (low, high) = (0, orders.count)
    while low < high {
      let middle = (low + high) / 2
      if orders[middle] < order { low = middle + 1 } else { high = middle }
    }
    return low
  }

  /// - Returns: how the client waited; `nil`: it did not.
  @discardableResult
  mutating func remove(_ order: UInt64) -> Wait? {
    guard let wait = waits.removeValue(forKey: order) else { return nil }
    for key in wait.keys {
      guard var line = lines.removeValue(forKey: key) else { continue }
      Self.remove(order, from: &line.orders)
      let demand = wait.demand(for: key)
      line.demands[demand] = line.demands[demand].flatMap { $0 > 1 ? $0 - 1 : nil }
      if !line.orders.isEmpty { lines[key] = line }
    }
    if let subject = wait.subject, var line = foreignLines.removeValue(forKey: subject) {
      Self.remove(order, from: &line.orders)
      if !line.orders.isEmpty { foreignLines[subject] = line }
    }
    dropSpentTimers()
    return wait
  }

  private static func remove(_ order: UInt64, from orders: inout [UInt64]) {
    let place = place(of: order, in: orders)
    if place < orders.count, orders[place] == order { orders.remove(at: place) }
  }

  package func isAwaited(_ key: [UInt8]) -> Bool { lines[key] != nil }

  /// The keys for which clients wait, sorted.
  package var keys: [[UInt8]] { lines.keys.sorted { $0.lexicographicallyPrecedes($1) } }

  /// The clients that wait, in their order.
  var connections: [ConnectionID] {
    waits.values.sorted { $0.order < $1.order }.map(\.client.connection)
  }

  /// Whether a client waits to take elements of this key.
  private func hasTakers(of key: [UInt8]) -> Bool {
    lines[key]?.demands.keys.contains(where: \.takesElements) ?? false
  }

  /// Whether the command may bring elements for which clients wait.
  func mayBeServed(by command: KeyedCommand) -> Bool {
    !isEmpty && command.growsData && Self.targets(of: command).contains(where: hasTakers)
  }

  /// The keys that may get elements. The source of a BLMOVE does not, and the clients that still
  /// wait for it must not overtake those who were woken together with this one.
  static func targets(of command: KeyedCommand) -> [[UInt8]] {
    let source = command.isBlocking ? command.keys.first : nil
    return command.keys.filter { $0 != source }
  }

  /// What decides how much a key has for a client.
  fileprivate struct Demand: Hashable {
    let kind: CommandDescription.Group
    let takesElements: Bool
    let isForeign: Bool
    let stream: StreamDemand?
  }

  /// Takes out the first clients that wait for a key, as many as `supply` says; of each consumer
  /// group by itself. Clients that were woken for the same subject count as taken.
  package mutating func take(waitingFor key: [UInt8], _ supply: (Wait) -> Int) -> [Wait] {
    guard let line = lines[key] else { return [] }
    var taken: [[UInt8]?: Int] = [:]
    var known: [Demand: Int] = [:]
    var found: [Wait] = []
    for order in line.orders {
      guard let wait = waits[order] else { continue }
      let (before, demand) = (taken[wait.group, default: 0], wait.demand(for: key))
      let most = known[demand] ?? supply(wait) - (wait.subject.map(wokenCount) ?? 0)
      known[demand] = most
      guard before < most else {
        // Thousands of workers may wait behind those that get something.
        if known.count == line.demands.count,
          known.allSatisfy({ $0.value <= taken[$0.key.stream?.group, default: 0] })
        {
          break
        }
        continue
      }
      taken[wait.group] = before + 1
      found.append(wait)
    }
    for wait in found { remove(wait.order) }
    return found
  }

  /// Takes out what one connection waits for.
  package mutating func take(waitingFor subject: ForeignWait.Subject, on connection: ConnectionID)
    -> [Wait]
  {
    let all = (foreignLines[subject]?.orders ?? []).compactMap { waits[$0] }
    let found = all.filter { $0.client.connection == connection }
    for wait in found { remove(wait.order) }
    return found
  }

  /// The first client that waits for a subject.
  func first(waitingFor subject: ForeignWait.Subject) -> Wait? {
    foreignLines[subject].flatMap { waits[$0.orders[0]] }
  }

  /// How many clients were woken for a subject, and will take what there is.
  func wokenCount(of subject: ForeignWait.Subject) -> Int {
    foreignLines[subject]?.woken.count ?? 0
  }

  /// The attempt of a client that was woken for a subject begins or ends.
  mutating func noteAttempt(_ order: UInt64, for subject: ForeignWait.Subject, isUnderWay: Bool) {
    if isUnderWay {
      foreignLines[subject]?.woken.insert(order)
    } else {
      foreignLines[subject]?.woken.remove(order)
    }
  }

  /// Another group has answered, so those who wait for the subject need no retry before this time.
  mutating func trust(_ subject: ForeignWait.Subject, until time: UInt64) {
    foreignLines[subject]?.trustedUntil = time
  }

  /// A group has not answered. Those who wait for the subject try again, whatever others answer.
  mutating func distrust(_ subject: ForeignWait.Subject) {
    for order in foreignLines[subject]?.orders ?? [] { waits[order]?.isAsking = false }
  }

  /// Lets a client try again at another time.
  private mutating func reschedule(_ order: UInt64, to time: UInt64) {
    waits[order]?.retryAt = time
    if let wait = waits[order] { setTimer(wait) }
    dropSpentTimers()
  }

  /// Lets the clients try again for which this is true.
  mutating func retry(at time: UInt64, where isMeant: (Wait) -> Bool) {
    for order in waits.keys.sorted() where waits[order].map(isMeant) ?? false {
      waits[order]?.isAsking = false
      reschedule(order, to: time)
    }
  }

  /// Takes out the clients whose time is over, or that must try again.
  package mutating func takeDue(now: UInt64) -> [Wait] {
    var due: [Wait] = []
    while let timer = timers.first, timer.at <= now {
      _ = timers.popFirst()
      if let wait = waits[timer.kind], wait.isAsking, wait.until > now,
        let time = wait.subject.flatMap({ foreignLines[$0]?.trustedUntil }), time > now
      {
        reschedule(wait.order, to: time)
      } else if let wait = remove(timer.kind) {
        due.append(wait)
      }
    }
    return due.sorted { $0.order < $1.order }
  }
}
