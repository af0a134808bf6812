import KVBasics
import KVDataCommands
import KVPorts
import KVRESP
import KVRedisCommands
import KVShardCommands
import KVShardMap
import KVStoreRequests
import KVWire
import ShardKV

/// One attempt to commit a batch of jobs: it locks their keys and tries their commands in rounds,
/// until all replies and writes are known.
struct TransactionAttempt: Sendable {
  enum Step {
    case prepare([(GroupID, Preparation)])
    case run(ScriptContinuation)
    case commit(LockStep)
    /// Answer the only job without an entry of the log, and unlock.
    case finish(StoreResult)
    case abort(TransactionFailure)
  }

  let owner: LockOwner
  let jobs: [TransactionJob]
  let configuration: Configuration
  /// When it began, in monotonic nanoseconds.
  let begunAt: UInt64
  private let commands: KeyedCommands
  /// When it began, in milliseconds since 1970. All groups run its commands at this time.
  private let time: UInt64
  /// The groups that get no ``Preparation/terms``; `nil`: none gets them.
  private let groupsWithoutTerms: Set<GroupID>?
  /// When the locked keys exist as the groups have found them.
  private(set) var validity = Prepared.Validity()
  /// How many bytes of commands each group has agreed to, and whether it is being asked for that.
  private var announced = (bytes: [GroupID: Int](), isOpen: false)
  /// The groups that it has needed so far.
  private(set) var groups: Set<GroupID>
  private let bugs: PlantedBugs
  private var planner: TransactionPlanner
  private var scriptTimes: ScriptTimes
  private var rounds = 0
  /// The groups that may have locks, with their serial numbers; 0: not known.
  private(set) var serials: [GroupID: UInt64] = [:]
  /// `nil`: the coordinator's own keys are locked like all others.
  private var ownTrials: OwnTrials?
  private var holds = true
  private var shown: [[UInt8]: FoundKey] = [:]
  private(set) var messages: [ChannelMessage] = []
  private var failure: TransactionFailure?
  /// Whether a step that may not be needed has made it fail.
  private(set) var hasOverreached = false
  /// How many answers it waits for.
  var awaited = 0
  /// Whether the commit was proposed, and whether the jobs are answered or waiting again.
  var isProposed = false
  var isOver = false

  init(
    _ jobs: [TransactionJob], owner: LockOwner, _ configuration: Configuration, time: UInt64,
    scriptTime: UInt64, groupsWithoutTerms: Set<GroupID>?, silent: Set<GroupID>,
    _ context: TransactionContext
  ) {
    self.jobs = jobs
    self.owner = owner
    self.configuration = configuration
    self.time = time
    self.groupsWithoutTerms = groupsWithoutTerms
    (bugs, begunAt) = (context.bugs, context.now.monotonic)
    groups = jobs[0].groups(in: configuration)
    if jobs[0].transaction.commands.runsScript {
      for job in jobs.dropFirst() { groups.formUnion(job.groups(in: configuration)) }
    }
    commands = jobs.commands
    scriptTimes = ScriptTimes(
      time: time, after: scriptTime, asks: commands.runsScript && context.level.ordersScriptTimes)
    // The first pop asks for all lengths, so guesses would find no further steps.
    let speculates = jobs.allSatisfy(\.speculates) && !jobs.shareQueues
    planner = TransactionPlanner(
      configuration, speculates: speculates, time: time, avoiding: silent)
    planner.bugs = bugs
    // A queue with many workers gets new elements all the time.
    let isBusyQueue = jobs.count > 1 && jobs[0].mayWait
    if context.level.allowsOptimisticCommits, !isBusyQueue, jobs.allSatisfy(\.mayCommitUnlocked),
      commands.argumentBytes <= OwnTrials.bytesMax, takesTerms(owner.id.coordinator)
    {
      ownTrials = OwnTrials()
    }
  }

  /// Whether it relies on keys that are not locked. Then only its commit gives a final result.
  var isOptimistic: Bool { ownTrials?.isEmpty == false }

  /// The groups that its next attempt will need, too.
  var certainGroups: Set<GroupID> { planner.certainGroups }

  /// What to do when all answers are there.
  mutating func next() -> Step {
    let step = decide()
    guard case .abort(let failure) = step, ownTrials != nil else { return step }
    switch failure {
    case .error, .tooLong: return .abort(.busy)
    case .conflict, .busy, .noRoom, .needsUpgrade, .withdrawn: return step
    }
  }

  private mutating func decide() -> Step {
    if let failure { return .abort(failure) }
    if let scopes = jobs[0].flushScopes(in: configuration) { return flush(scopes) }
    announced.isOpen = false
    // One group may have removed a key whose deadline another one has not reached. The next attempt
    // has a later time.
    if validity.isEmpty { return .abort(.conflict) }
    let job = jobs[0]
    guard holds else {
      guard let native = job.numbered else { return .finish(.multiExec(.result(.changed))) }
      if bugs.contains(.refusalsForgotten) { return .finish(.nativeTransaction(.refused(found))) }
      return commit([], LockStep.SessionNote(native, .refused))
    }
    let needsThread = commands.runsScript
    if !needsThread, !planner.hasMissing { planner.advance(commands, mayWait: job.isOfCommands) }
    if let error = planner.error { return .abort(.error(error)) }
    let missing = planner.missing
    if missing.isEmpty, planner.replies.count < commands.count {
      // The values are large, so the result would probably be too large for a commit without locks.
      if isOptimistic, commands.isWrite { return .abort(.busy) }
      return .run(
        ScriptContinuation(
          commands, planner, time: time, clock: scriptTimes.clock, seed: owner.id.number))
    }
    if rounds == 0 || !missing.isEmpty { return prepare(missing) }
    if case .versions = job.request { return .finish(results[0]) }
    if bugs.contains(.readsAsOldLeader), !job.request.isWrite, jobs.count == 1 {
      return .finish(results[0])
    }
    return commit()
  }

  /// A flush has one round and no commands: its locks say what it deletes.
  private mutating func flush(_ scopes: [GroupID: FlushScope]) -> Step {
    let members = scopes.keys.sorted()
    guard rounds == 0 else { return commit(members.compactMap { writes([], of: $0) }, nil) }
    rounds = 1
    for group in members { serials[group] = 0 }
    return .prepare(
      members.map { group in
        var part = Preparation(owner: owner)
        part.scope = scopes[group]
        return (group, part)
      })
  }

  /// What each group must lock, check and try in the next round.
  private func parts(with missing: [GroupID: KeyedCommands]) -> [GroupID: Preparation] {
    var (parts, keys) = ([GroupID: Preparation](), KeysToLock(configuration))
    let (blank, writes, job) = (Preparation(owner: owner), planner.relevantWrites, jobs[0])
    for (group, commands) in missing.sorted(by: { $0.key < $1.key }) {
      parts[group, default: blank].commands = commands
      parts[group]?.writes = writes[group] ?? []
      keys.add(commands)
    }
    if rounds == 0 {
      keys.add(commands)
      for condition in job.transaction.conditions {
        parts[planner.owner(of: condition.key), default: blank].conditions.append(condition)
      }
      for key in job.shown { parts[planner.owner(of: key), default: blank].shown.append(key) }
      let lax = bugs.contains(.readKeysUnlocked) ? keys.shares.map(\.group) : []
      let read = job.transaction.conditions.map(\.key) + job.shown
      keys.add(read.filter { !lax.contains(planner.owner(of: $0)) })
    }
    for share in keys.shares { parts[share.group, default: blank].keys = share.keys }
    return parts
  }

  private mutating func prepare(_ missing: [GroupID: KeyedCommands]) -> Step {
    let replyBytesMax =
      jobs.allSatisfy(\.isPipeline)
      ? min(jobs.count * GroupRead.runReplyBytesMax, GroupRead.replyBytesMax)
      : Limits.commandBytesMax
    var list = parts(with: missing).sorted { $0.key < $1.key }
    for (place, (group, part)) in list.enumerated() {
      guard configuration.groups[group] != nil else { return .abort(.conflict) }
      guard Self.fit(part.writes, part.commands) else {
        refuse(.tooLong)
        return decide()
      }
      if isUnlocked(group), part.bytes > OwnTrials.bytesMax { return .abort(.busy) }
      list[place].value.isUnlocked = isUnlocked(group)
      list[place].value.showsValues = jobs[0].showsValues
      scriptTimes.ask(by: &list[place].value)
      if takesTerms(group) {
        list[place].value.terms = Preparation.Terms(time: time, replyBytesMax: replyBytesMax)
      }
      if part.keys.contains(where: { $0.count > Limits.keyBytesMax }) {
        return .abort(.error(.keyTooLong))
      }
    }
    let announcements = list.compactMap { announcement(of: $0.value, to: $0.key) }
    announced.isOpen = !announcements.isEmpty
    if !announced.isOpen { rounds += 1 }
    let requests = announced.isOpen ? announcements : list.map { ($0.key, $0.value) }
    for (group, _) in requests where serials[group] == nil {
      if !isUnlocked(group) { serials[group] = 0 }
      groups.insert(group)
    }
    return requests.isEmpty ? commit() : .prepare(requests)
  }

  private func isUnlocked(_ group: GroupID) -> Bool {
    ownTrials != nil && group == owner.id.coordinator
  }

  func takesTerms(_ group: GroupID) -> Bool { groupsWithoutTerms?.contains(group) == false }

  /// The request that must come before a large one. A group without the memory for that would not
  /// read it, so it could not even refuse.
  private mutating func announcement(
    of part: Preparation, to group: GroupID
  ) -> (GroupID, Preparation)? {
    guard part.terms != nil,
      part.bytes > max(LargeRequests.certainBytes, announced.bytes[group] ?? 0)
    else { return nil }
    announced.bytes[group] = part.bytes
    var announcement = Preparation(owner: owner)
    announcement.keys = part.keys
    announcement.terms = Preparation.Terms(time: time, announcedBytes: part.bytes)
    return (group, announcement)
  }

  private func commit() -> Step {
    guard repliesFit else {
      return .abort(.error(ReplyBudget.transactionExcess(Limits.commandBytesMax)))
    }
    var note: LockStep.SessionNote?
    if let native = jobs[0].numbered {
      // None of its commands may fail.
      if error != nil { return commit([], LockStep.SessionNote(native, .failed)) }
      note = LockStep.SessionNote(native, native.answersVersion ? .version : .revision)
    }
    let all = planner.writes.sorted { $0.key < $1.key }.compactMap { writes($0.value, of: $0.key) }
    let bytes = all.reduce(0) { $0 + $1.commands.argumentBytes }
    return bytes <= Limits.commandBytesMax ? commit(all, note) : .abort(.tooLong)
  }

  private func commit(_ writes: [GroupWrites], _ note: LockStep.SessionNote?) -> Step {
    guard let ownTrials, isOptimistic else { return .commit(.commit(owner.id, writes, note)) }
    return .commit(ownTrials.commit(owner.id, writes, note, time: time))
  }

  private func writes(_ commands: KeyedCommands, of group: GroupID) -> GroupWrites? {
    configuration.groups[group].map {
      GroupWrites(
        group: group, record: $0.forPeers, serial: serials[group] ?? 0,
        commands: scriptTimes.stamped(commands, for: group))
    }
  }

  /// Each group has checked only its own replies.
  private var repliesFit: Bool {
    jobs[0].numbered != nil
      || planner.replies.reduce(0) { $0 + ReplyBudget.bytes(of: $1) } <= Limits.commandBytesMax
  }

  private static func fit(_ one: KeyedCommands, _ other: KeyedCommands) -> Bool {
    one.argumentBytes + other.argumentBytes <= Limits.commandBytesMax
  }

  // Answers.

  mutating func take(_ answer: TransactionAnswer, from group: GroupID) {
    switch answer {
    case .result(.prepared(.locked(let trial))):
      // With another number the group has lost the locks of earlier rounds.
      let isSame = serials[group] ?? 0 == 0 || serials[group] == trial.serial
      if let found = trial.conditions {
        if ownTrials?.add(found) != true { fail(.busy) }
      } else {
        serials[group] = trial.serial
      }
      holds = holds && trial.holds
      scriptTimes.handle(trial, from: group, isFirstRound: rounds == 1)
      for key in trial.shown { shown[key.key] = key }
      if let found = trial.validity { validity.formIntersection(found) }
      let hasReplies = trial.holds && !announced.isOpen
      if !isSame || hasReplies && !planner.learn(trial.replies, from: group) { fail(.conflict) }
    case .result(.prepared(.tooLong)): refuse(.tooLong)
    case .result(.prepared(let refusal)):
      if serials[group] == 0 { serials[group] = nil }
      fail(refusal == .busy ? .busy : .conflict)
    case .refused(.noRoom): refuse(.noRoom)
    case .refused(let refusal) where refusal.isAnswerOfOlderProgram:
      serials[group] = nil
      if takesTerms(group) { fail(.conflict) } else { refuse(.needsUpgrade) }
    case .result, .refused, .unanswered, .resumed: fail(.conflict)
    }
  }

  /// Takes the answer of the thread for scripts.
  mutating func take(_ answer: TransactionAnswer) {
    let place = planner.replies.count
    switch answer {
    case .resumed(let script):
      (planner, scriptTimes.clock) = (script.planner, script.clock)
      messages += script.messages
      if let (error, place) = script.failure { fail(.error(error, command: place)) }
    case .result(let result):
      guard case .error(let text, _)? = result.replies.first else { return fail(.conflict) }
      fail(.error(CommandError(text: text), command: place))
    case .refused, .unanswered: fail(.conflict)
    }
  }

  mutating func fail(_ failure: TransactionFailure) {
    if self.failure == nil || self.failure == .busy || self.failure == .conflict && failure != .busy
    {
      self.failure = failure
    }
  }

  /// Whether it has a script that has not finished.
  var runsScript: Bool { !isOver && commands.runsScript && planner.replies.count < commands.count }

  /// SCRIPT KILL.
  mutating func kill() { fail(.error(.scriptKilled, command: planner.replies.count)) }

  /// A round cannot be tried. That is final only if all its steps are needed.
  private mutating func refuse(_ failure: TransactionFailure) {
    hasOverreached = planner.isSpeculating
    fail(hasOverreached ? .busy : failure)
  }

  /// The position of the job to which a command belongs.
  func job(ofCommand place: Int) -> Int? {
    var end = 0
    return jobs.firstIndex { job in
      end += job.transaction.commands.count
      return place < end
    }
  }

  private var found: [FoundKey] { jobs[0].shown.compactMap { shown[$0] } }

  private var error: [UInt8]? {
    for case .error(let text, _) in planner.replies { return text }
    return nil
  }

  /// The results of the jobs, unless the only one is that of a native client.
  private var results: [StoreResult] { jobs.results(planner.replies, found) }

  /// The results of the jobs when the entry with the commit has this answer.
  func results(after answer: TransactAnswer) -> [StoreResult] {
    guard jobs[0].numbered != nil else { return results }
    return switch answer {
    case .applied: [.nativeTransaction(answer)]
    case .refused: [.nativeTransaction(.refused(found))]
    case .failed(let text): [.nativeTransaction(.failed(error ?? text))]
    }
  }
}

extension Refusal {
  /// Whether a participant answers like a program, or a group, that does not know the request.
  var isAnswerOfOlderProgram: Bool {
    switch self {
    case .invalid, .wrongGroup: true
    default: false
    }
  }
}

extension GroupRecord {
  /// The record without the addresses for clients, which each replica would read with each entry.
  var forPeers: GroupRecord {
    GroupRecord(
      identity: identity, membershipIndex: membershipIndex,
      replicas: replicas.map { ReplicaAddress(id: $0.id, peer: $0.peer) })
  }
}
