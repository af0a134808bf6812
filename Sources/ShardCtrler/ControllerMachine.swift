import KVBasics
import KVSessions
import KVShardMap

/// The state machine of the controllers: numbered configurations, one for each change by an
/// operator.
///
/// The leader decides: ``plan(_:_:)`` computes the whole next configuration, which is written into
/// the log as data. ``apply(stamp:payload:)`` only checks that it still fits and stores it. So
/// replicas with different versions of the program cannot place shards differently.
package struct ControllerMachine: Sendable {
  /// The newest configuration, with the latest registered addresses of the groups.
  package private(set) var current: Configuration
  /// The replicated clock in milliseconds since 1970: the highest stamp that was applied.
  package private(set) var clock: UInt64 = 0
  private(set) var sessions = SessionTable()
  private(set) var directory = GroupDirectory()
  private(set) var history: ConfigurationHistory
  private(set) var finished = FinishedMoves()
  package private(set) var machines = MachineDocument()

  /// Creates a machine with configuration 0.
  package init(layout: ShardLayout) {
    current = Configuration(layout: layout)
    history = ConfigurationHistory(layout: layout)
  }

  /// Takes the content of a snapshot, which ``Restorer`` has checked.
  init(
    clock: UInt64, sessions: SessionTable, directory: GroupDirectory,
    history: ConfigurationHistory, newest: Configuration, finished: FinishedMoves,
    machines: MachineDocument
  ) {
    self.clock = clock
    self.sessions = sessions
    self.directory = directory
    self.history = history
    (self.finished, self.machines) = (finished, machines)
    current = newest
    current = withAddresses(newest)
  }

  /// Applies a committed command.
  package mutating func apply(stamp: UInt64, payload: [UInt8]) -> Output {
    let command: Command
    do { command = try Self.decode(payload) } catch { return .unreadable("\(error)") }
    advanceClock(to: stamp)
    switch command {
    case .register(let group, let record):
      if let reason = refusal(register: group, record) { return .refused(reason) }
      if isNews(group, record) { register(group, record) }
    case .change(let id, let next):
      return once(id) { machine in
        guard let complete = machine.checked(next) else { return nil }
        machine.store(complete)
        return complete.number
      }
    case .unchanged(let id, let number):
      return once(id) { machine in machine.current.number == number ? number : nil }
    case .settings(let id, let number, let balancesLoad, let moveRate):
      return once(id) { machine in
        guard machine.current.number == number else { return nil }
        machine.current.goal.balancesLoad = balancesLoad
        machine.current.goal.moveRate = moveRate
        return number
      }
    case .eviction(let id, let number, let database, let policy, let isDated):
      return once(id) { machine in
        guard machine.current.number == number else { return nil }
        machine.current.goal.eviction[database] = policy
        let last: UInt64 = machine.current.goal.evictionChangedAt
        if isDated { machine.current.goal.evictionChangedAt = max(machine.clock, last &+ 1) }
        return number
      }
    case .machines(let document):
      guard document.version == machines.version + 1 else { return .stale }
      machines = document
    case .limitEviction(let known):
      current.goal.datedEviction = current.goal.datedEviction.limited(by: known)
    case .rebalance(let next):
      guard let complete = checked(next) else { return .stale }
      store(complete)
    case .arrival(let shard, let group, let since):
      guard current.goal.targets[shard] == group, current.shards[shard.index].since == since,
        let complete = checked(current.arrival(of: shard, at: group))
      else { return .stale }
      store(complete)
    case .level(let group, let identity, let level):
      directory.update(group, identity) { $0.level = level }
    case .finished(let moves):
      for move in moves where move.number <= current.number { finished.add(move) }
    case .giveUp(let id, let next, let groups):
      return once(id) { machine in
        guard let complete = machine.checked(next) else { return nil }
        for group in groups {
          guard let record = machine.current.record(of: group) else { continue }
          machine.directory.update(group, record.identity) { $0.isGivenUp = true }
        }
        machine.store(complete)
        return complete.number
      }
    case .served(let group, let identity):
      directory.update(group, identity) { $0.hasServed = true }
    case .restore(let id, let next):
      return once(id) { machine in
        guard var complete = machine.checked(next) else { return nil }
        complete.madeAt = max(next.madeAt, machine.current.madeAt)
        machine.store(complete)
        return complete.number
      }
    }
    return .done(current.number)
  }

  /// Advances the replicated clock for an entry without a command.
  package mutating func advanceClock(to stamp: UInt64) { clock = max(clock, stamp) }

  /// The configuration with this number. For `nil` or a future number the result is the newest one,
  /// and for a number older than all in the ``ConfigurationHistory`` the oldest one. Groups have
  /// their latest registered addresses.
  package func configuration(_ number: ConfigNumber?) -> Configuration {
    var result = current
    if let number, number < current.number {
      guard let old = history.configuration(max(number, history.oldest)) else {
        fatalError("configuration \(number) is missing between \(history.oldest) and the newest")
      }
      result = withAddresses(old)
    }
    result.move = finished[result.number]
    result.givenUp = directory.givenUp
    return result
  }

  /// A new session for control commands.
  package func issueSession(nonce: UInt64) -> SessionID {
    sessions.issue(nonce: nonce, clock: clock)
  }

  /// The latest registration of a group with this number, whether it is a member or not.
  package func registered(_ group: GroupID) -> GroupRecord? { directory.newest(group) }

  /// The number of registered groups, members or not.
  package var registeredCount: Int { directory.newestCount }

  /// A hash that is equal on replicas that have applied the same commands.
  package func stateHash() -> UInt64 {
    var hash = StableHash(continuing: history.digest)
    var writer = ByteWriter()
    writer.varint(clock)
    writer.configuration(current)
    sessions.encode(into: &writer)
    for known in directory.known { writer.known(known) }
    if current.goal != PlacementGoal() { writer.goal(current.goal) }
    for move in finished.all { writer.finishedMove(move) }
    if machines.version > 0 { writer.machineDocument(machines) }
    hash.add(writer.bytes)
    return hash.value
  }

  /// Flips a bit of the newest configuration, as bad memory does; false if there is no such bit.
  /// For tests: nothing else changes a state in this way.
  package mutating func flipBit(_ bit: Int) -> Bool {
    guard 0..<UInt64.bitWidth ~= bit else { return false }
    current.madeAt ^= 1 << UInt64(bit)
    return true
  }

  func verdict(for id: WriteID) -> SessionVerdict { sessions.verdict(for: id) }

  /// Whether this registration contains anything new.
  func isNews(_ group: GroupID, _ record: GroupRecord) -> Bool {
    guard let known = directory.newest(group), known.identity == record.identity else {
      return true
    }
    return record.membershipIndex > known.membershipIndex
  }

  /// Applies a command that was not applied before. If `apply` returns `nil`, the command does not
  /// fit any more. It is not recorded then, so that the leader can propose it again.
  private mutating func once(
    _ id: WriteID, _ change: (inout ControllerMachine) -> ConfigNumber?
  ) -> Output {
    switch sessions.admit(id, clock: clock) {
    case .expired: return .expired
    case .repeated(let number): return .done(ConfigNumber(number))
    case .new:
      guard let number = change(&self) else { return .stale }
      sessions.record(id, answer: number.rawValue, clock: clock)
      return .done(number)
    }
  }

  /// The configuration with the latest addresses; `nil`: it does not follow the newest one, or
  /// names groups that are not registered here.
  private func checked(_ next: Configuration) -> Configuration? {
    guard next.number == current.number.next, next.layout == current.layout,
      next.isGoalPossible
    else { return nil }
    guard
      next.groups.allSatisfy({ directory.newest($0)?.identity == $1.identity }),
      next.departed.keys.allSatisfy({ next.groups[$0] == nil }), directory.hasAll(next.departed)
    else { return nil }
    for assignment in next.shards {
      guard assignment.owner == .none || next.groups[assignment.owner] != nil,
        assignment.source == .none || next.record(of: assignment.source) != nil,
        assignment.since <= next.number, assignment.left <= next.number
      else { return nil }
    }
    var complete = withAddresses(next)
    complete.madeAt = max(clock, current.madeAt)
    complete.goal.balancesLoad = current.goal.balancesLoad
    complete.goal.moveRate = current.goal.moveRate
    complete.goal.datedEviction = current.goal.datedEviction
    return complete
  }

  private mutating func store(_ next: Configuration) {
    history.append(next, after: current)
    current = next
    directory.name(current.groups, in: current.number)
    directory.name(current.departed, in: current.number)
    directory.forget(before: history.oldest)
  }

  private mutating func register(_ group: GroupID, _ record: GroupRecord) {
    directory.register(group, record)
    current = withAddresses(current)
  }

  /// The directory keeps all incarnations of groups that a kept configuration names.
  private func withAddresses(_ configuration: Configuration) -> Configuration {
    var result = configuration
    result.groups = withAddresses(configuration.groups)
    result.departed = withAddresses(configuration.departed)
    return result
  }

  private func withAddresses(_ records: [GroupID: GroupRecord]) -> [GroupID: GroupRecord] {
    var result = records
    for group in records.keys.sorted() {
      guard let identity = records[group]?.identity else { continue }
      if let latest = directory.record(group, identity) { result[group] = latest }
    }
    return result
  }
}
