import KVBasics
import KVClerk
import KVMigration
import KVShardMap
import KVWire
import ShardCtrler

/// Configurations that groups know and the controllers do not. This happens when the controllers
/// were recovered from one of them, were restored from copies, or replace lost ones. They decide
/// nothing until they have taken these configurations back from the groups.
struct LostConfigurations: Sendable {
  /// How long to wait for a group that does not answer.
  private static let timeout = 5_000 * nanosecondsPerMillisecond
  /// The most attempts, so that a command that changes nothing is not proposed forever.
  private static let triesMax = 2 * Limits.groupsMax
  /// A leader that was replaced without knowing it, and lacks configurations for that reason, has
  /// noticed it after this time.
  private static let doubtNanoseconds = 1_500 * nanosecondsPerMillisecond

  /// Whether the controllers have not decided yet how to continue.
  var isBehind = false
  var origin: Origin = .initialized
  var findings: [GroupFinding] = []

  /// How the controllers' folders were created.
  enum Origin: Sendable {
    /// By an operator, for a new cluster.
    case initialized
    /// By `run --create`, which does the same for a new cluster and after all folders were lost.
    case automatic
    /// By an operator, to replace lost ones.
    case rebuilt

    /// How long to wait for the first group, in nanoseconds. Until then the controllers do not say
    /// that there is none. It is short if it may delay the start of a new cluster.
    fileprivate var firstGroupTime: UInt64 {
      (self == .rebuilt ? 10_000 : 2_000) * nanosecondsPerMillisecond
    }
  }

  /// Whether the controllers may learn everything from the groups.
  private var mayReplaceOthers: Bool { origin != .initialized }
  /// When this leader began to wait for a group.
  private var awaitedSince: UInt64?
  private var hasWaited = false

  /// The configurations in which groups say that they are, if the controllers do not know them.
  private var ahead: [GroupID: ConfigNumber] = [:]
  /// The groups that have said so since the last check; groups ask all the time.
  private var reported: Set<GroupID> = []
  /// When the first of these reports came, in monotonic nanoseconds.
  private var aheadSince: UInt64?
  /// Whether the groups' configurations contradict each other or the ones known here. The groups
  /// are asked again after a while, because an operator may have stopped the wrong ones.
  private var isContradicted = false
  private static let contradictionNanoseconds = 10_000 * nanosecondsPerMillisecond
  /// Whether this leader itself noticed that configurations are missing.
  private var isByReports = false

  /// The configurations by the group that knows them.
  private var known: [GroupID: Configuration] = [:]
  private var heard: Set<GroupID> = []
  /// When to stop waiting, in monotonic nanoseconds; `nil`: the groups were not asked yet.
  private var until: UInt64?
  private var before: ConfigNumber?
  private var tries = 0

  // Noticing missing configurations.

  /// A group asked for configuration `wanted`, so it uses the one before.
  mutating func hear(_ wanted: ConfigNumber?, from group: GroupID, _ machine: ControllerMachine) {
    guard let wanted, wanted > machine.current.number.next else {
      ahead[group] = nil
      return
    }
    guard ahead.count < Limits.groupsMax || ahead[group] != nil else { return }
    ahead[group] = ConfigNumber(wanted.rawValue - 1)
    reported.insert(group)
  }

  /// Why the controllers cannot decide anything at the moment; `nil`: they can.
  func obstacle(_ machine: ControllerMachine) -> Reply.Body? {
    let current = machine.current.number
    guard let group = ahead.keys.sorted().first(where: { ahead[$0] ?? .zero > current }) else {
      return nil
    }
    if canLearn(machine) { return .refused(.notReady) }
    return .refused(
      .invalid(
        Reason(
          "group \(group) uses configuration \(ahead[group] ?? .zero), but these controllers know "
            + (current == .zero ? "none" : "none after \(current)")
            + ". They are not the controllers that the group knows, so they make no decisions. If "
            + "all controllers were lost, create new ones, which take the configurations from the "
            + "groups: with 'shardkv-server recover' on a machine, or 'shardkv-server init "
            + "--rebuild' in a cluster made by hand")))
  }

  /// Whether a group knows later configurations that the controllers are about to take back.
  func isAboutToLearn(_ machine: ControllerMachine) -> Bool {
    canLearn(machine) && ahead.values.contains { $0 > machine.current.number }
  }

  /// Controllers without any configuration may belong to another cluster with the same name.
  private func canLearn(_ machine: ControllerMachine) -> Bool {
    !isContradicted && (mayReplaceOthers || machine.current.number > .zero)
  }

  /// Whether these controllers may replace lost ones, and may not know yet what groups there are.
  func isLearning(_ machine: ControllerMachine) -> Bool {
    let awaitsGroups: Bool = !hasWaited || !ahead.isEmpty && !isContradicted
    return mayReplaceOthers && (isBehind || awaitsGroups && machine.current.number == .zero)
  }

  private mutating func awaitFirstGroup(now: UInt64) {
    guard mayReplaceOthers, !hasWaited else { return }
    let since = awaitedSince ?? now
    awaitedSince = since
    hasWaited = now >= since + origin.firstGroupTime
  }

  /// When to check whether to begin, in monotonic nanoseconds.
  var nextLook: UInt64 {
    let begin = ahead.isEmpty ? .max : aheadSince.map { $0 + pause } ?? 1
    guard mayReplaceOthers, !hasWaited else { return begin }
    return min(begin, awaitedSince.map { $0 + origin.firstGroupTime } ?? 1)
  }

  private var pause: UInt64 {
    isContradicted ? Self.contradictionNanoseconds : Self.doubtNanoseconds
  }

  private mutating func look(_ machine: ControllerMachine, now: UInt64) {
    ahead = ahead.filter { $0.value > machine.current.number }
    guard !ahead.isEmpty else {
      aheadSince = nil
      return
    }
    let since = aheadSince ?? now
    aheadSince = since
    guard now >= since + pause else { return }
    isContradicted = false
    guard canLearn(machine) else {
      // A group that is gone may have belonged to another cluster, and was stopped for that reason.
      ahead = ahead.filter { reported.contains($0.key) }
      (reported, aheadSince) = ([], now)
      return
    }
    isBehind = true
    isByReports = true
  }

  /// This replica no longer leads, so the next leader must notice missing configurations itself.
  mutating func endLeading() {
    if isBehind, !isByReports { return }
    self = LostConfigurations(origin: origin, findings: findings)
  }

  // Taking missing configurations back.

  mutating func backgroundRequests(_ machine: ControllerMachine, _ leader: LeaderContext)
    -> [BackgroundRequest]
  {
    awaitFirstGroup(now: leader.now.monotonic)
    if !isBehind { look(machine, now: leader.now.monotonic) }
    guard isBehind else { return [] }
    if until == nil { until = leader.now.monotonic + Self.timeout }
    return silent(machine).map { group, record in
      BackgroundRequest(
        key: .newest(group), operation: .toGroup(group, record, .query(nil)), term: leader.term)
    }
  }

  private func silent(_ machine: ControllerMachine) -> [(group: GroupID, record: GroupRecord)] {
    machine.registeredGroups.filter { !heard.contains($0.group) }
  }

  mutating func finished(_ request: BackgroundRequest, _ outcome: ClerkOutcome) {
    guard case .newest(let group) = request.key, case .reply(let reply) = outcome else { return }
    switch reply {
    case .configuration(let configuration, _, _):
      heard.insert(group)
      known[group] = configuration
    // The group's program is too old to understand this request.
    case .refused(.invalid): heard.insert(group)
    default: break
    }
  }

  /// The next command to propose; `nil`: none at the moment.
  /// - Parameter found: a configuration of a group that may not be registered, or may not answer.
  mutating func command(
    _ machine: ControllerMachine, _ leader: LeaderContext, level: FeatureLevel,
    found: Configuration?
  ) -> ControllerMachine.Command? {
    guard isBehind, let until else { return nil }
    let silent = silent(machine)
    // If no group is registered, the registered ones may be among what is missing, and will contact
    // the controllers.
    let isComplete = silent.isEmpty && !heard.isEmpty
    guard isComplete || leader.now.monotonic >= until else { return nil }
    if before == nil {
      before = machine.current.number
      // The configuration from which one controller was recovered is final, whatever the groups
      // know.
      if isByReports, let contradiction = contradiction(machine) {
        self = LostConfigurations(origin: origin, findings: findings, ahead: ahead)
        isContradicted = true
        aheadSince = leader.now.monotonic
        findings.append(.warning(contradiction))
        return nil
      }
    }
    if let found, found.number > machine.current.number,
      known.values.allSatisfy({ $0.number < found.number })
    {
      known[.none] = found
    }
    tries += 1
    if tries <= Self.triesMax,
      let command = machine.restoring(known, level: level, nonce: leader.nonce)
    {
      switch command {
      case .change, .restore: tries = 0
      // Nobody waits for a group that has left and has not reported.
      case .register(let group, _) where known.values.allSatisfy({ $0.groups[group] == nil }):
        heard.insert(group)
      default: break
      }
      return command
    }
    end(machine, silent.map(\.group))
    return nil
  }

  /// Why the groups' configurations and the controllers' own do not belong to the same history;
  /// `nil`: they may.
  private func contradiction(_ machine: ControllerMachine) -> String? {
    var last = (name: "these controllers", configuration: machine.current)
    let later = known.filter { $0.value.number > machine.current.number }
    for (group, next) in later.sorted(by: { ($0.value.number, $0.key) < ($1.value.number, $1.key) })
    {
      let (here, there) = (last.configuration.layout.shardCount, next.layout.shardCount)
      if here != there {
        return "group \(group) has \(there) shards, but \(last.name) \(here). Create the "
          + "controllers with 'shardkv-server init --rebuild --shards N', where N is the groups' "
          + "number of shards"
      }
      guard last.configuration.isPast(of: next) else {
        return "configuration \(next.number) of group \(group) does not follow configuration "
          + "\(last.configuration.number) of \(last.name), so they belong to different "
          + "controllers. Stop the groups that are not part of this cluster"
      }
      last = ("group \(group)", next)
    }
    return nil
  }

  private mutating func end(_ machine: ControllerMachine, _ silent: [GroupID]) {
    let (first, last) = (before ?? .zero, machine.current.number)
    findings.append(
      .warning(
        first == last
          ? "no group knows a configuration after \(first)"
          : "restored configurations \(first.next) to \(last) from the groups"))
    let caches: Set<Int> = first == .zero ? Set(known.values.flatMap(\.goal.eviction.keys)) : []
    for database in caches.sorted() where machine.current.goal.eviction[database] == nil {
      findings.append(
        .warning(
          "database \(database) keeps all keys, because only some groups have reported the same "
            + "eviction policy. If it is a cache, set the policy with 'shardkv-cli eviction'"))
    }
    if !silent.isEmpty {
      let names = silent.map { "\($0)" }.joined(separator: ", ")
      findings.append(
        .warning(
          "no answer in time from group \(names). If it knows later configurations than \(last), "
            + "it cannot follow the next ones"))
    }
    self = LostConfigurations(origin: origin, findings: findings)
  }

  init(
    origin: Origin = .initialized, findings: [GroupFinding] = [],
    ahead: [GroupID: ConfigNumber] = [:]
  ) {
    self.origin = origin
    self.findings = findings
    self.ahead = ahead
  }
}
